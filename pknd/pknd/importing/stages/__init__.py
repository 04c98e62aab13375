"""The stages of an import: read, match, decide, apply, report. Each takes the results of those before it."""
