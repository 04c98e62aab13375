"""Writing, reading and finding items.

Each subpackage covers one subject, both reading and writing. `items.py` offers their functions to the front
ends. Read `publishing/publisher.py` first.
"""
