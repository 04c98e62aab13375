"""Foreign files and web pages.

`capture` reads notes, `media` parses other formats in a confined process, `html` renders texts,
and `http_client` fetches pages. Read `capture/files.py` first.
"""
