"""Search by meaning (embeddings), for the user's own queries. While it is off, only `service` is imported."""
