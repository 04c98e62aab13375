"""Requests to read a text, signatures and approvals, and their exports (SPEC, Sign-offs)."""
