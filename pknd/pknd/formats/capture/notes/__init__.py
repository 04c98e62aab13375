"""Parsing of notes in Markdown and other markup into title, fields and text."""
