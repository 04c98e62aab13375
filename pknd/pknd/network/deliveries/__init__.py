"""Whether the user's writing has reached another person: receipts from peers, and reports for the faces."""
