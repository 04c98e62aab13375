"""Errors of an open connection."""


class ConnectionClosed(Exception):
    """The connection ended before the reply came."""


class SourceBusy(ConnectionClosed):
    """The peer gives no further block at the moment."""
