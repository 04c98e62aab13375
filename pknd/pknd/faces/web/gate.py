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
        self._random_bytes = random_bytes
        self._monotonic = monotonic
        self._invitations: FIFOCache[str, tuple[float, str]] = FIFOCache(_MAX_INVITATIONS)

    def invite(self, target: str = "/") -> str:
        """Make an invitation: the last part of an address that opens once, and leads to `target`."""
        token = _encode_base64(self._random_bytes(_TOKEN_BYTES))
        self._invitations[token] = self._monotonic() + INVITATION_SECONDS, target
        return token

    def redeem_invitation(self, token: str) -> tuple[str, str] | None:
        """Take an invitation; the cookie and the target, None where it is not good (any more)."""
        expires_at, target = self._invitations.pop(token, (None, ""))
        if expires_at is None or expires_at < self._monotonic():
            return None
        session_id = _encode_base64(self._random_bytes(_TOKEN_BYTES))
        return f"{session_id}.{self._sign(session_id, 'cookie')}", target

    def is_valid_cookie(self, cookie: str) -> bool:
        """Tell whether this gate issued a cookie."""
        session_id, _, signature = cookie.partition(".")
        return hmac.compare_digest(signature.encode(), self._sign(session_id, "cookie").encode())

    def form_token(self, cookie: str) -> str:
        """The token that each form carries: another site cannot read it, and so cannot send the form."""
        return self._sign(cookie, "form")

    def _sign(self, value: str, purpose: str) -> str:
        personalisation = f"pkn page {purpose}".encode()
        return _encode_base64(
            blake2b(value.encode(), key=self._secret, person=personalisation, digest_size=24).digest()
        )


def _encode_base64(data: bytes) -> str:
    return urlsafe_b64encode(data).decode().rstrip("=")
