"""The user's own computers: adding one, and keeping their shared state in step."""
