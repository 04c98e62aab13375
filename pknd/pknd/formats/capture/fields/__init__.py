"""Parsing of front matter, the fields at the top of a text: audience, dates, language and tags."""
