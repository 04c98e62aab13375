"""Search by meaning (embeddings), for the user's own queries.

While the feature is switched off, only the modules `service` and `offer` of this package are imported.
"""
