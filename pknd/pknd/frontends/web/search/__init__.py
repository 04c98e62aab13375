"""Search results, and suggestions while the user types."""
