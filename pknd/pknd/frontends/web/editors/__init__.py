"""The editor and the views that open it."""
