"""Detection of keys and passwords in files, texts and web addresses."""
