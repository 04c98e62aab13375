"""Builds the manual as a site with a search, from the Markdown that GitHub shows."""
