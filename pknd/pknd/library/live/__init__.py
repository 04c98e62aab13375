"""Real-time collaborative editing: shared drafts, their browser tabs and peers, and their publication."""
