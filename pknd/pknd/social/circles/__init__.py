"""Named circles: their members, keys and admins."""
