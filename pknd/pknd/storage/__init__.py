"""The home on disk.

`store` holds records and blocks, `keys` secrets, and `config` settings.
`backup` and `repair` bring them back. Read `store/store.py` first.
"""
