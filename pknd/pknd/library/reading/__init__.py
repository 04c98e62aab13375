"""Read-only views of items: details, summaries, bookmark lists and folder trees."""
