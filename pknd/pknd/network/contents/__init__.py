"""The contents of items: fetching them from peers, serving them, and keeping a team's copies."""
