"""The state of an item, as its versions, drops and `place` records make it (SPEC, Pages)."""
