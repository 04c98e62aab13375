"""The messages between peers, and the handshake (SPEC, Channel)."""
