"""Results as users see them: groups, passages and hints."""
