"""Contents of items: splitting them into blocks, reading them back, and removing hidden comments."""
