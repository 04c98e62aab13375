"""Search by meaning (embeddings), for the user's own queries.

While the feature is switched off, only the module `service` of this package is imported.
"""
