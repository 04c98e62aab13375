"""The HTTP client: its proxies, the addresses that it may reach, and its limits."""
