"""The meaning of a question's records: its state, its thread, and what a go-between carries."""
