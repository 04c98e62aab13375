"""Admission to the web interface. Only the user's own browser and our own forms pass."""

from __future__ import annotations

import hmac
from base64 import urlsafe_b64encode
from collections.abc import Callable
from hashlib import blake2b

from cachetools import FIFOCache

HOST = "127.0.0.1"
SECRET_BYTES = 32
INVITATION_SECONDS = 600.0
"""A browser that is slow to start still gets in."""
_MAX_INVITATIONS = 16
_TOKEN_BYTES = 16


class Gate:
    """Invitations, cookies and form tokens of one web interface.

    An invitation opens once. The cookie that it gives is derived from `secret`, so that it stays good after a
    restart, and ends when the secret is changed.
    """

    def __init__(
        self, secret: bytes, *, random_bytes: Callable[[int], bytes], monotonic: Callable[[], float]
    ) -> None:
        self._secret = secret
        self._random = random_bytes
        self._monotonic = monotonic
        self._invitations: FIFOCache[str, tuple[float, str]] = FIFOCache(_MAX_INVITATIONS)

    def invite(self, target: str = "/") -> str:
        """Make an invitation: the last part of an address that opens once, and leads to `target`."""
        token = _text(self._random(_TOKEN_BYTES))
        self._invitations[token] = self._monotonic() + INVITATION_SECONDS, target
        return token

    def enter(self, token: str) -> tuple[str, str] | None:
        """Take an invitation; the cookie and the target, None where it is not good (any more)."""
        until, target = self._invitations.pop(token, (None, ""))
        if until is None or until < self._monotonic():
            return None
        name = _text(self._random(_TOKEN_BYTES))
        return f"{name}.{self._signed(name, 'cookie')}", target

    def knows(self, cookie: str) -> bool:
        """Tell whether this gate issued a cookie."""
        name, _, signature = cookie.partition(".")
        return hmac.compare_digest(signature.encode(), self._signed(name, "cookie").encode())

    def form_token(self, cookie: str) -> str:
        """The token that each form carries: another site cannot read it, and so cannot send the form."""
        return self._signed(cookie, "form")

    def _signed(self, value: str, purpose: str) -> str:
        person = f"pkn page {purpose}".encode()
        return _text(blake2b(value.encode(), key=self._secret, person=person, digest_size=24).digest())


def _text(data: bytes) -> str:
    return urlsafe_b64encode(data).decode().rstrip("=")
