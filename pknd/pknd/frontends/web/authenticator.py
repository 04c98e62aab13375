"""Authentication for the web interface. Only the user's own browser and pkn's own forms are accepted."""

import hmac
from base64 import urlsafe_b64encode
from collections.abc import Callable
from hashlib import blake2b

from cachetools import FIFOCache

HOST = "127.0.0.1"
SECRET_BYTES = 32
INVITATION_SECONDS = 600.0
"""The lifetime of an invitation (a sign-in token). It is long enough for a browser that is slow to start."""
_MAX_SIGN_IN_TOKENS = 16
_TOKEN_BYTES = 16


class Authenticator:
    """Issuer and checker of the web interface's sign-in tokens, session cookies and CSRF tokens.

    A sign-in token is called an invitation here. It can be used once, and gives one browser a cookie. Cookies
    are signed with `secret`. So a cookie stays valid after a restart, and becomes invalid when the secret is
    changed.

    Other accounts of the computer can learn both secrets: a token from the browser's command line, and a
    cookie by serving any port that the browser visits. So a token works only for the user's own account,
    unless it was made for any, and a cookie only for the account that got it. The user's has no name.
    """

    def __init__(
        self, secret: bytes, *, random_bytes: Callable[[int], bytes], monotonic: Callable[[], float]
    ) -> None:
        self._secret = secret
        self._random_bytes = random_bytes
        self._monotonic = monotonic
        self._sign_in_tokens: FIFOCache[str, tuple[float, str, bool]] = FIFOCache(_MAX_SIGN_IN_TOKENS)

    def invite(self, target: str = "/", *, any_account: bool = False) -> str:
        """Create a single-use sign-in token for a URL.

        The browser that uses the token is sent to `target`.
        """
        token = _encode_base64(self._random_bytes(_TOKEN_BYTES))
        self._sign_in_tokens[token] = self._monotonic() + INVITATION_SECONDS, target, any_account
        return token

    def redeem_invitation(self, token: str, account: str = "") -> tuple[str, str] | None:
        """Use up a sign-in token, and return a new cookie and the path to send the browser to.

        Return None if the token is invalid or has expired.
        """
        expires_at, target, any_account = self._sign_in_tokens.get(token, (None, "", False))
        if expires_at is None or expires_at < self._monotonic() or (account and not any_account):
            return None
        del self._sign_in_tokens[token]
        session_id = _encode_base64(self._random_bytes(_TOKEN_BYTES))
        return f"{session_id}.{self._sign_session(session_id, account)}", target

    def is_valid_cookie(self, cookie: str, account: str = "") -> bool:
        """Tell whether this authenticator issued a cookie to an account."""
        session_id, _, signature = cookie.partition(".")
        return hmac.compare_digest(signature.encode(), self._sign_session(session_id, account).encode())

    def form_token(self, cookie: str) -> str:
        """Return the CSRF token for the forms of the browser that has `cookie`.

        Another site cannot read the token, and so cannot forge a form.
        """
        return self._sign(cookie, "form")

    def _sign_session(self, session_id: str, account: str) -> str:
        # No session id has a dot, so none can stand in for another id with an account.
        return self._sign(f"{session_id}.{account}" if account else session_id, "cookie")

    def _sign(self, value: str, purpose: str) -> str:
        hash_domain_label = f"pkn page {purpose}".encode()
        return _encode_base64(
            blake2b(value.encode(), key=self._secret, person=hash_domain_label, digest_size=24).digest()
        )


def _encode_base64(data: bytes) -> str:
    return urlsafe_b64encode(data).decode().rstrip("=")
