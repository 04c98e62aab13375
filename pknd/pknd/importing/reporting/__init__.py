"""The report of an import, and its warnings."""
