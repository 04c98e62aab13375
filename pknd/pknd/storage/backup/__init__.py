"""Backups of a whole home as one encrypted file, and their restoration."""
