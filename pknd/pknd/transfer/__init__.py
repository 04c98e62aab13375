"""Items on their way in and out in bulk.

`importing` reads folders and exports, `folders` and `feeds` keep reading, and `exporting` writes files.
Read `importing/import_files.py` first.
"""
