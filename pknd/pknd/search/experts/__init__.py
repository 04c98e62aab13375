"""Rules that say who knows a subject, and which notes may answer a question."""
