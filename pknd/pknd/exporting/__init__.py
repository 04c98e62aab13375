"""Export of items as Markdown, feeds, sites and bundles, and the import of bundles."""
