"""Blocks of payloads: in the database, as files, and within the user's own files."""
