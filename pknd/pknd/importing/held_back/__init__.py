"""Files that an import does not share, and their recognition after a copy or a rename."""
