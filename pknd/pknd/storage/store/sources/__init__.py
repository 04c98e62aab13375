"""Tables of the origins of the user's items: files, folders, imports, feeds and web pages."""
