"""The user's unpublished texts: keeping, listing and ending them, also across erasures and moves."""
