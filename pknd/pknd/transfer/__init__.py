"""Bulk import and export of items.

`importing` reads folders and exports, `folders` and `feeds` keep reading, and `exporting` writes files.
Read `importing/import_files.py` first.
"""
