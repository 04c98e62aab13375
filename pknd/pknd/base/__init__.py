"""Small tools for all wings: the log, errors, threads and files.

Read `errors.py` first.
"""
