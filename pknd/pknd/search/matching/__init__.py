"""Matching and ranking on this computer. `matcher.py` is the entry point."""
