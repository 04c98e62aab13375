"""The user's drafts (unpublished texts): saving, listing and deleting them.

This package also updates a draft when its page has text erased, or moves to another audience.
"""
