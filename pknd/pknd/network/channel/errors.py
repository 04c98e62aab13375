"""Errors of an open connection."""


class ConnectionClosed(Exception):
    """The connection ended before the reply arrived."""


class SourceBusy(ConnectionClosed):
    """The peer refuses to send another block at the moment."""
