"""Second step: sources find candidates in the local index."""
