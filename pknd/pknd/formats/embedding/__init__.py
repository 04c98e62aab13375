"""Sentence models and the reranker, and the process that runs one of them."""
