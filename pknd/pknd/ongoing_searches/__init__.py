"""Searches that keep looking while people sleep, and saved searches among the notes of leads."""
