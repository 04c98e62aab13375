"""Utilities for all subsystems of the daemon: the log, errors, threads and files.

Read `errors.py` first.
"""
