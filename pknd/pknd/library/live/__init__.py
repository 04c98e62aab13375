"""Writing a page at the same time: shared drafts, their tabs and peers, and the versions made of them."""
