"""Connections to other machines, and the records and blocks that travel over them.

`peers` and `reach` find machines, `invitations` and `devices` admit them, and `channel` connects them.
`sync` exchanges records and `contents` exchanges blocks. Read `sync/service.py` first.
"""
