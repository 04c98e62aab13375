"""The system's certificate authorities, read when the first web address is fetched."""

from __future__ import annotations

import os
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache

_FILE = "SSL_CERT_FILE"


@cache
def verifying_context() -> ssl.SSLContext:
    """Return the TLS settings for web servers. The first call blocks."""
    context = ssl.create_default_context()
    context.set_alpn_protocols(("http/1.1",))
    return context


@contextmanager
def authorities_unread() -> Iterator[None]:
    """Keep OpenSSL from reading the file of authorities; only before threads run.

    aiohttp reads it twice when it is imported, in a tenth of the daemon's start. Peers need no authorities.
    """
    before = os.environ.get(_FILE)
    os.environ[_FILE] = os.devnull
    try:
        yield
    finally:
        if before is None:
            del os.environ[_FILE]
        else:
            os.environ[_FILE] = before
