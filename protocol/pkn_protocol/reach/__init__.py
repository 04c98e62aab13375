"""Which addresses that others name are dialled, hashes for introductions, and onion names."""
