"""Exports that are imported again, above all pkn's own."""
