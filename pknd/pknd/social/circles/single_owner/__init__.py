"""Circles with one owner, who signs the whole member list."""
