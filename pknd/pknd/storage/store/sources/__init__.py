"""Tables of the origins of own items: files, folders, imports, feeds and web pages."""
