"""Parsing of files and texts into the content of items, with their fields and audience."""
