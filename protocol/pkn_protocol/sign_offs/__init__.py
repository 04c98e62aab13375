"""Requests to read, signatures and approvals, and the file that proves them (SPEC, Sign-offs)."""
