"""Background work that brings texts and comments into the index."""
