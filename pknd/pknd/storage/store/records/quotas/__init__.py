"""The disk space that other people's records may take, and eviction."""
