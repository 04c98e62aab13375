"""Sources of items: the files, texts and URLs that they are published from."""
