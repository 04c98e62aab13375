"""Parcels at helpers: keeping them for others, leaving the user's, and fetching hers."""
