"""The web interface for phones: a second listener, with TLS, pairing and fewer routes."""
