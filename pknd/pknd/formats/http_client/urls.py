"""Parsing of web addresses without changing their percent-encoding.

A URL that carries a signature is valid only exactly as it was written.
"""

import re
from urllib.parse import quote, urlsplit

from yarl import URL

from pkn_protocol.control.errors import ErrorCode
from pknd.base.errors import DomainError
from pknd.formats.http_client.failures import FetchError

_LONE_PERCENT = re.compile(r"%(?![0-9A-Fa-f]{2})")
HIDDEN_PASSWORD = ":***@"  # noqa: S105
_LOGIN = re.compile(r"^((?:[^:]*://)*)([^:]*):(?!//).*@", re.DOTALL)
"""Pattern for a user and password. It ends at the last `@`, since a password may have an `@` and a `/`."""
_HOST_AND_PATH = re.compile(r"\s*(\w+://)?(\[[^@/]*\]|[^:@/]*)(:\d+)?/(?!/)")


def hide_password(address: str, *, may_have_path: bool = True) -> str:
    """Return an address in the form that may be shown, even if it is mistyped.

    In `host:8080/@ada` nothing is a password, unless the address cannot have a path.
    """
    if may_have_path and _HOST_AND_PATH.match(address):
        return address
    return _LOGIN.sub(rf"\1\2{HIDDEN_PASSWORD}", address)


def without_credentials(address: str) -> str:
    """Take the user name and password out of an address, even a mistyped one. A folder's path stays."""
    return _LOGIN.sub(r"\1", address) if "://" in address else address


def hidden_password_error(shown: str) -> DomainError:
    """Refuse an address that was copied in its shown form."""
    problem = f"{shown!r} has *** in place of its password"
    return DomainError(ErrorCode.BAD_VALUE, problem, "give the address with the password")


def parse_web_address(address: str) -> URL:
    """Parse an http or https address.

    Raises:
        FetchError: `address` is not a valid http or https address.
    """
    if (url := _resolve_url(URL(), address)) is None:
        raise FetchError(
            ErrorCode.BAD_REQUEST,
            f'"{hide_password(address)}" is not a web address',
            "begin the address with https://",
        )
    return url


def redirect_target(url: URL, location: str) -> URL:
    """Resolve the `Location` header of a redirect from `url`.

    Raises:
        FetchError: the redirect does not lead to an http or https address.
    """
    if (target := _resolve_url(url, location)) is None:
        raise FetchError(
            ErrorCode.UNREACHABLE, f"{url.host} redirects to something that is not a web address"
        )
    return target


def with_login(url: URL, source: str | None) -> URL:
    """Return `url` with the user name and password that the address `source` contains.

    They are added only if both addresses have the same scheme, host and port.
    """
    source_url = parse_web_address(source) if source else url
    login, at_sign, _ = source_url.raw_authority.rpartition("@")
    if (
        not at_sign
        or "@" in url.raw_authority
        or (url.scheme, url.host, url.port) != (source_url.scheme, source_url.host, source_url.port)
    ):
        return url
    return URL(str(url).replace("://", f"://{login}@", 1), encoded=True)


def _resolve_url(base: URL, reference: str) -> URL | None:
    try:
        normalised = URL(reference)
        parts = urlsplit(reference)
        has_dot_segments = normalised.absolute and not {".", ".."}.isdisjoint(parts.path.split("/"))
        url_as_written = URL.build(
            scheme=normalised.scheme,
            authority=normalised.raw_authority,
            path=normalised.raw_path if has_dot_segments else _escape_part(parts.path),
            query_string=_escape_part(parts.query),
            fragment=normalised.raw_fragment,
            encoded=True,
        )
        url = base.join(url_as_written)
        return url if url.scheme in ("http", "https") and url.host else None
    except ValueError:
        return None


def _escape_part(part: str) -> str:
    return quote(_LONE_PERCENT.sub("%25", part), safe="%/:?@!$&'()*+,;=[]", errors="surrogateescape")
