"""Drafts, and the publisher that signs, seals and stores them."""
