"""Conversion of documents and wiki markup to Markdown pages. Start at `converter`."""
