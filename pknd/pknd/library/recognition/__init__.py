"""Recognising the words of recordings and scans for all their readers, and correcting them."""
