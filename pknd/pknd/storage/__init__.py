"""Storage of the home, the daemon's data folder on disk.

`store` holds records and blocks, `keys` the secrets, and `config` the settings. `backup` and `repair` restore
a lost or damaged home. Read `store/store.py` first.
"""
