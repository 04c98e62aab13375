"""The subsystem for people and their rights: trust, names, circles and their keys.

`people` changes trust and names, and `circles` changes members. `trust` derives distances and audiences.
Read `trust/view.py` first.
"""
