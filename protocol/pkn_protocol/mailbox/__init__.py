"""A team's mailbox on shared storage: its files, and all decisions of a round (SPEC, Mailbox)."""
