"""Versions of an item: the current ones, their merged text, and who may write the next."""
