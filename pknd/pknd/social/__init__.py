"""People and their rights.

`people` changes trust and names, and `circles` changes members. `trust` derives distances and audiences.
Read `trust/view.py` first.
"""
