"""The server of the control API on the local socket. `bindings` joins routes to services."""
