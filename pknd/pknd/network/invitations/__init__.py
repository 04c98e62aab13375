"""Invitations: making them, joining by one, and admitting guests."""
