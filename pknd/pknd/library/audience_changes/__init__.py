"""Changing who can read an item."""
