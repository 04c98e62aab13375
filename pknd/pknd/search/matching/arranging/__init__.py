"""Last step: the hits to show are chosen and ordered. No score changes."""
