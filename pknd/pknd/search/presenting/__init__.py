"""Results as users see them: hits with their summaries and passages, and hints."""
