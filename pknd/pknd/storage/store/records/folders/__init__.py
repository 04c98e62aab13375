"""The tree of folders, with their titles and order."""
