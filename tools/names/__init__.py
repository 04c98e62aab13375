"""The check of the names in the Python source."""
