"""Bulk import and export of items.

The package `importing` reads folders and exported files once. The packages `folders` and `feeds` keep
importing from the folders and feeds that the user follows. The package `exporting` writes files.

Read `importing/import_files.py` first.
"""
