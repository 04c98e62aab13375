"""Rules that derive an item's state from its records (SPEC, Pages).

The records are versions, drops (which delete versions) and `place` records (which move or trash the item).
"""
