"""Duplicate items, made when two of the user's machines imported the same file before they synced."""
