"""Remarks on items: comments, ratings, tags and verdicts."""
