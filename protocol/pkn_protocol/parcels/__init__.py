"""Parcels that a helper keeps for their readers, and cannot open (SPEC, Parcels at a helper)."""
