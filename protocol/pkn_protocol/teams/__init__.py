"""Teams: their log of changes, and the resulting members (SPEC, Several admins)."""
