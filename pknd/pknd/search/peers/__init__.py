"""Asking peers, and answering and forwarding their queries."""
