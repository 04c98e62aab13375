"""The home view, the inbox, watches and served feeds."""
