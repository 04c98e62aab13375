"""Items as their records define them: state, versions, owner, names and links."""
