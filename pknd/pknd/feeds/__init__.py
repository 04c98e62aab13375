"""Followed feeds: their schedule, and the items that their entries become."""
