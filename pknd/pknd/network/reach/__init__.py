"""NAT traversal: introductions, hole punching, relays and Tor."""
