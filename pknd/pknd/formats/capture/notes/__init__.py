"""Notes in Markdown and other markup, read into title, fields and text."""
