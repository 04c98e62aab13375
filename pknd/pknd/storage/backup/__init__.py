"""Backups of a whole home as one encrypted file, and the way back."""
