"""Remarks on items: comments, ratings, tags, shares, and verdicts such as "out of date"."""
