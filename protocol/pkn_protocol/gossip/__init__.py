"""Spreading of new records (Plumtree): which neighbour gets a record whole, and which its id."""
