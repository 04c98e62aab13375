"""Links and mentions: the item or person that each one means."""
