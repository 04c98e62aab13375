"""Giving a whole folder of the user's own items other readers."""
