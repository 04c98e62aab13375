"""Recognition of other programs' exports, and their conversion. Start at `programs`."""
