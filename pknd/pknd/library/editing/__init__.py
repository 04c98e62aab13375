"""Changes of an item's text: edits, merges, suggestions, cuttings and folders."""
