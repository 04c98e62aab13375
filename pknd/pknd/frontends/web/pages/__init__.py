"""Views of one item: its text, versions, comments, readers, signatures and deletion."""
