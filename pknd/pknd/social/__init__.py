"""People and their rights.

`people` changes trust, names and circles. `trust` derives distances, audiences and keys from them.
Read `trust/view.py` first.
"""
