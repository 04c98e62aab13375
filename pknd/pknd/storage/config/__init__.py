"""The settings: their rules, their file, and the variables that override it."""
