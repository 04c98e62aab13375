"""Sync of records with connected peers. It carries out the effects of `pkn_protocol.sync`."""
