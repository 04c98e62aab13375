"""Exports, sites and documents of other programs."""
