"""Named circles with several admins: their changes, and the members that follow (SPEC, Several admins)."""
