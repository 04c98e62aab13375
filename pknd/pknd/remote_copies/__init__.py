"""Cached copies of public items that sync does not bring, fetched through a go-between.

`service` asks the peers that `suppliers` chooses, and `storing` keeps their replies. On the peer's side,
`go_between` answers with the records that `serving` selects.
"""
