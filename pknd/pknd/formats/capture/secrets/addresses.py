"""Detection of URLs that are unsafe to share: with a password or token, or on a private network."""

import re
from urllib.parse import urlsplit

from pkn_protocol.patterns import lazy_pattern
from pknd.base.network_scopes import NetworkScope, scope_of_host

IN_PRIVATE_NETWORK = "the address is in a private network"
_PASSWORD_PARAMETER = lazy_pattern(r"(?:^|[?&;])(?:password|passwd|passcode|pwd)=[^&]", re.IGNORECASE)
_TOKEN_PARAMETER = lazy_pattern(
    r"(?:^|[?&;])(?:[\w.-]{0,32}(?:token|secret|key|signature|credential|session|sess(?:ion)?_?id)"
    r"|auth|sig|sid|jwt|code|otp|ticket|invite)=([^&;]{8,})",
    re.IGNORECASE,
)
_TOKEN_CANDIDATE = lazy_pattern(r"[A-Za-z0-9_-]{20,}")
_CASE_OR_DIGIT_TRANSITION = lazy_pattern(r"(?<=[a-z])[A-Z0-9]|(?<=[A-Z])[A-Z0-9](?=[a-z])|(?<=[0-9])[A-Za-z]")
_ACCESS_LINK_PATH = lazy_pattern(
    r"/(?:s|share|invite|reset|token|private|confirm|verify|unsubscribe)[/-](?=[a-z-]*[A-Z0-9])"
    r"([A-Za-z0-9]{15,}|[0-9a-f-]{36})"
)
_HEXADECIMAL_KEY = lazy_pattern(r"[0-9a-f]{8}(?:-?[0-9a-f]{4}){2,}+", re.IGNORECASE)
_FEED_WORD = lazy_pattern(r"(?:^|[/.])(?:feeds?|rss|atom|podcasts?|xml)(?:[/.]|$)", re.IGNORECASE)


def private_url_reason(url: str) -> str | None:
    """Return the reason to keep a URL private, or None for an ordinary URL."""
    try:
        parts = urlsplit(url)
    except ValueError:
        # A bracket in a password does this.
        return "the address is malformed, and may have a password in it"
    if "@" in parts.netloc:
        return "the address has a user name or password in it"
    if scope_of_host(parts.hostname or "") is not NetworkScope.INTERNET:
        return IN_PRIVATE_NETWORK
    searched_text = f"{parts.path}?{parts.query}&{parts.fragment}"
    if (
        _PASSWORD_PARAMETER.search(searched_text)
        or any(not (value.isalpha() and value.islower()) for value in _TOKEN_PARAMETER.findall(searched_text))
        or tokens_in_path(parts.path, is_feed=bool(_FEED_WORD.search(parts.netloc + parts.path)))
        or any(map(_looks_random, _TOKEN_CANDIDATE.findall(parts.fragment)))
    ):
        return "the address seems to have an access token in it"
    return None


def tokens_in_path(path: str, *, is_feed: bool) -> list[str]:
    """List the parts of a URL's path that seem to be access tokens.

    Hexadecimal digits count only for a feed, since those of a web page are mostly a public id.
    """
    tokens = [*_ACCESS_LINK_PATH.findall(path), *filter(_looks_random, _TOKEN_CANDIDATE.findall(path))]
    return [*tokens, *_HEXADECIMAL_KEY.findall(path)] if is_feed else tokens


def _looks_random(candidate: str) -> bool:
    """Tell whether a string looks like a base64 key, rather than words or a hexadecimal id."""
    upper_count = sum(map(str.isupper, candidate))
    lower_count = sum(map(str.islower, candidate))
    return min(upper_count, lower_count, len(_CASE_OR_DIGIT_TRANSITION.findall(candidate))) * 5 >= len(
        candidate
    ) and any(map(str.isdigit, candidate))
