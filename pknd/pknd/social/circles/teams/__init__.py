"""Circles with several admins: their log of changes, sections and takeovers."""
