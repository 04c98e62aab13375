"""Sentence models, and the process that turns texts into vectors."""
