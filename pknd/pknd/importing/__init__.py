"""Import of files and folders. Read `import_files.py` first."""
