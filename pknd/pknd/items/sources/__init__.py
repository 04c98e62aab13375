"""The files, texts and URLs from which items are published."""
