"""The text of an invitation, and the proof of its secret."""
