"""Views of teams, their folders, people and invitations."""
