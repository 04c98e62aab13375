"""Libraries that serve one feature each. If one does not load, all other features still work."""
