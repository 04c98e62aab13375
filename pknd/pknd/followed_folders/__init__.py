"""Followed folders, whose changed files are imported again."""
