"""Retractions and erasures, and the user's own text that outlives them."""
