"""Changing who can read an item, and retracting an item (deleting it for all readers)."""
