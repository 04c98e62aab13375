"""Sync through a team's mailbox, by the rules of `pkn_protocol.mailbox`. Start at `rounds`."""
