"""Storage of payloads (the contents of items), which are split into blocks.

A block is stored in the database, or as a file of its own, or is read from the user's original file.
"""
