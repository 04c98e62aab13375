"""Resolution of links to items, and of mentions to people."""
