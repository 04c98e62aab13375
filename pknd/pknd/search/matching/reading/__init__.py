"""Reading of stored texts and their vectors, for all steps of a query."""
