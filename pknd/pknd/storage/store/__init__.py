"""The store: one SQLite database and the block files, with a package for each group of tables."""
