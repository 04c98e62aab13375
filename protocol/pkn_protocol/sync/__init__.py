"""The state machine that joins reconciliation and gossip for all connections. Start at `node`."""
