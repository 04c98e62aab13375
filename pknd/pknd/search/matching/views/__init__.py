"""The parts of the index that a query sees, and their statistics."""
