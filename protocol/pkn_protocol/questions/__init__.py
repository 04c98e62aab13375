"""Rules that derive a question's state, its thread and the duties of its go-betweens from its records."""
