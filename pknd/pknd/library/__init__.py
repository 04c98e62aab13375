"""Writing, reading and finding items.

Each package holds one subject, whether it reads or writes. `items.py` offers them to the front ends. Read
`publishing/publisher.py` first.
"""
