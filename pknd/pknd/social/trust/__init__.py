"""The current view of all people: their distance, their names, and what they may read."""
