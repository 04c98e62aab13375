"""The inbox, watches and saved searches."""
