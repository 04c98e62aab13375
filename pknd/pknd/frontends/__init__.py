"""The daemon's front ends: the control socket and the web interface.

The package `control` serves programs, and the package `web` serves browsers. The module `status` gives both
the daemon's status.

Read `control/server.py` first.
"""
