"""Folders of Markdown wikis and site generators: their navigation, links and syntax."""
