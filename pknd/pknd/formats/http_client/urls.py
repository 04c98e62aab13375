"""Web addresses, read without changing their escapes: a signed address is valid only as it was written."""

from __future__ import annotations

import re
from urllib.parse import quote, urlsplit

from yarl import URL

from pkn_protocol.control.errors import ErrorCode
from pknd.formats.http_client.failures import FetchError

_LONE_PERCENT = re.compile(r"%(?![0-9A-Fa-f]{2})")


def web_address(address: str) -> URL:
    """Read an address with http or https.

    Raises:
        FetchError: it is none.
    """
    if (url := _resolved(URL(), address)) is None:
        raise FetchError(
            ErrorCode.BAD_REQUEST, f'"{address}" is not a web address', "begin the address with https://"
        )
    return url


def redirect_target(url: URL, location: str) -> URL:
    """Read the `Location` of an answer from `url`.

    Raises:
        FetchError: it is no web address.
    """
    if (target := _resolved(url, location)) is None:
        raise FetchError(
            ErrorCode.UNREACHABLE, f"{url.host} redirects to something that is not a web address"
        )
    return target


def with_login(url: URL, source: str | None) -> URL:
    """Give an address the user name and password in `source`, if scheme, host and port are the same."""
    own = web_address(source) if source else url
    login, at, _ = own.raw_authority.rpartition("@")
    if (
        not at
        or "@" in url.raw_authority
        or (url.scheme, url.host, url.port) != (own.scheme, own.host, own.port)
    ):
        return url
    return URL(str(url).replace("://", f"://{login}@", 1), encoded=True)


def _resolved(base: URL, reference: str) -> URL | None:
    try:
        usual, parts = URL(reference), urlsplit(reference)
        has_dots = usual.absolute and not {".", ".."}.isdisjoint(parts.path.split("/"))
        exact = URL.build(
            scheme=usual.scheme,
            authority=usual.raw_authority,
            path=usual.raw_path if has_dots else _escaped(parts.path),
            query_string=_escaped(parts.query),
            fragment=usual.raw_fragment,
            encoded=True,
        )
        url = base.join(exact)
        return url if url.scheme in ("http", "https") and url.host else None
    except ValueError:
        return None


def _escaped(part: str) -> str:
    return quote(_LONE_PERCENT.sub("%25", part), safe="%/:?@!$&'()*+,;=[]", errors="surrogateescape")
