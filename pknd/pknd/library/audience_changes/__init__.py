"""Audience changes, which give an item other readers, and retraction."""
