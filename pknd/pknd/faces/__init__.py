"""The control socket and the page in the browser.

`control` serves programs, `web` serves browsers, and `status` reports to both.
Read `control/server.py` first.
"""
