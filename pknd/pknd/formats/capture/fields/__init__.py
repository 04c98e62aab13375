"""Fields at the beginning of a text: audience, dates, language and tags."""
