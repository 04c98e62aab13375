"""Drafts, and the publisher that signs, encrypts and stores them."""
