"""The library as an assistant uses it: reading within limits, its own notes, and drafts for the user."""
