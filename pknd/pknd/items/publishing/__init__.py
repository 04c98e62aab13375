"""Unsigned records (drafts), and the publisher that signs, encrypts and stores them."""
