"""Syntax inside a text: code, links, hashtags, headings, HTML and encodings."""
