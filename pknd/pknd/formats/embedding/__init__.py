"""Sentence models: their download, and the process that turns texts into vectors."""
