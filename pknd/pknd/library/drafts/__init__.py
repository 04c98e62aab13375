"""The user's unpublished texts: saving, listing and deleting them, also across erasures and moves."""
