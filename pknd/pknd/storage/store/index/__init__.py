"""The search index: postings of texts, sketches and comments, and embeddings."""
