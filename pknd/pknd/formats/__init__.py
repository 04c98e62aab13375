"""Readers of file formats and web pages.

`capture` reads notes, `media` parses other formats in a confined process, `html` renders texts,
and `http_client` fetches web pages. Read `capture/files/reading.py` first.
"""
