"""Contents of items: making their blocks, reading them, and hidden comments."""
