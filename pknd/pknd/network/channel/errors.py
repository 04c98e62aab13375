"""Errors of an open connection."""


class ConnectionClosed(Exception):
    """The connection ended before the reply arrived."""


class SourceBusy(ConnectionClosed):
    """The peer refuses to send another block at the moment."""


class NotAtAddress(ConnectionClosed):
    """No program, or another one than the peer, listens where the peer's blocks were expected."""
