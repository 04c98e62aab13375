"""Changes of an item's readers, and retraction."""
