"""Audience changes, which give an item other readers by replacing it with a copy."""
