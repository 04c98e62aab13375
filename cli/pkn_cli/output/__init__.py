"""Wording and layout of the daemon's replies, for terminals and pipes."""
