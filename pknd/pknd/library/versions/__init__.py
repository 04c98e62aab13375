"""Versions of an item: the current ones, their joined text, and who may write the next."""
