"""Views of imports, bookmarks, and followed feeds and folders."""
