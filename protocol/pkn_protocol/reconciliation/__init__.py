"""Set reconciliation: what two peers lack of each other's records (SPEC, Reconciliation)."""
