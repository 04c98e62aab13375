"""Teams: their log of changes, sections and takeovers."""
