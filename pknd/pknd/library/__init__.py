"""Writing, reading and finding items.

`authoring` signs items, `items` shows them, `search` finds them, and `news` reports new ones.
Read `authoring/publisher.py` first.
"""
