"""Changes to who can read an item. Such a change replaces the item with a copy for the new readers."""
