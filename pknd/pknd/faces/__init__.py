"""The daemon's front ends: the control socket and the web interface.

`control` serves programs, `web` serves browsers, and `status` reports to both.
Read `control/server.py` first.
"""
