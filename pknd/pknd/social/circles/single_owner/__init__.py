"""Circles whose owner signs the whole member list, as pkn does up to 0.14. These lists are only read."""
