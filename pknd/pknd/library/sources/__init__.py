"""Sources of items: the files, texts and addresses that they are published from."""
