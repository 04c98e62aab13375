"""Pinned models from Hugging Face."""
