"""What all computers agree on, as pure functions and state machines: no I/O, clock or randomness."""
