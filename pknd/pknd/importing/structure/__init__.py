"""Folders, order and links of imported pages."""
