"""The home view, the inbox, watched pages and folders, and the feeds that pkn serves to feed readers."""
