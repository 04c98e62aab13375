"""Errors of a fetch, with a message for the user and details for the caller."""

import asyncio
import ssl
from collections.abc import Mapping
from email.utils import mktime_tz, parsedate_tz
from http import HTTPStatus

import aiohttp

from pkn_protocol.control.errors import ErrorCode
from pknd.base.errors import DomainError
from pknd.formats.http_client.authorities import UNKNOWN_AUTHORITY_HINT

PRIVATE_ADDRESS_CODE = "private-address"
"""Error code for an internet address that leads into a private network."""
_MAX_RETRY_AFTER_SECONDS = 30 * 24 * 3600
"""Limit on the wait that `Retry-After` can ask for. A longer wait means that the server's date is wrong."""


class FetchError(DomainError):
    """Error for a web address that gave no usable response."""

    def __init__(
        self,
        code: str,
        message: str,
        hint: str = "",
        *,
        status: int | None = None,
        retry_after: int | None = None,
    ) -> None:
        super().__init__(code, message, hint)
        self.is_private = False
        """True if the address led to a server in a private network or on this machine."""
        self.status = status
        """HTTP status, or None if there was no response."""
        self.retry_after = retry_after
        """Number of seconds that the server asks the client to wait before trying again, if it says so."""


class SocksFailed(aiohttp.ClientConnectionError):
    """Failure to connect through a SOCKS proxy. The message continues "the proxy …", and has no password."""

    def __init__(self, message: str, reply_code: int | None = None) -> None:
        super().__init__(message)
        self.reply_code = reply_code
        """The code with which the proxy refused the connection, if it got that far."""


def status_error(host: str, status: int, retry_after: int | None = None) -> FetchError:
    """Build the error for a response with an unsuccessful HTTP status, such as 404."""
    if status == HTTPStatus.PROXY_AUTHENTICATION_REQUIRED:
        return FetchError(
            ErrorCode.UNREACHABLE,
            "the proxy wants a user name and a password",
            "write them into the setting proxy, as in http://ada:password@proxy.example:3128",
        )
    # The server's own words for a status are not shown.
    name = next((f"{known.value} {known.phrase}" for known in HTTPStatus if known == status), str(status))
    return FetchError(
        ErrorCode.UNREACHABLE,
        f'{host} answered "{name}"',
        "check the address" if status in (HTTPStatus.NOT_FOUND, HTTPStatus.GONE) else "",
        status=status,
        retry_after=retry_after,
    )


def connection_error(host: str, error: Exception) -> FetchError:
    """Build the error for a connection that failed."""
    if isinstance(error, aiohttp.ClientConnectorDNSError):
        return FetchError(ErrorCode.UNREACHABLE, f"the name {host} was not found", "check the address")
    if isinstance(error, aiohttp.ClientHttpProxyError):
        return status_error(f"the proxy for {host}", error.status)
    if isinstance(error, SocksFailed):
        return FetchError(ErrorCode.UNREACHABLE, f"the proxy for {host} {error}", "check the setting proxy")
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        error = error.certificate_error
    if isinstance(error, ssl.CertificateError):
        return FetchError(
            ErrorCode.UNREACHABLE,
            f"the certificate of {host} is not valid: {getattr(error, 'verify_message', error)}",
            UNKNOWN_AUTHORITY_HINT,
        )
    if isinstance(error, aiohttp.ClientSSLError | ssl.SSLError):
        return FetchError(ErrorCode.UNREACHABLE, f"no encrypted connection to {host} is possible")
    if isinstance(error, aiohttp.ClientConnectorError):
        return FetchError(ErrorCode.UNREACHABLE, f"{host} does not accept a connection")
    if isinstance(error, asyncio.TimeoutError):
        return FetchError(ErrorCode.TIMED_OUT, f"{host} does not answer")
    return FetchError(ErrorCode.UNREACHABLE, f"{host} broke off its answer or sent a damaged one")


def retry_after_seconds(headers: Mapping[str, str], now_ms: int) -> int | None:
    """Return the number of seconds that a response's `Retry-After` asks to wait, if it has that header.

    A date is measured from the response's `Date`, since the clocks may differ, and else from `now_ms`.
    """
    value = headers.get("Retry-After", "").strip()
    if value.isascii() and value.isdigit():
        return min(int(value[:9]), _MAX_RETRY_AFTER_SECONDS)
    retry_time = _parse_date(value)
    if retry_time is None:
        return None
    response_time = _parse_date(headers.get("Date", "")) or now_ms // 1000
    return min(max(retry_time - response_time, 0), _MAX_RETRY_AFTER_SECONDS)


def _parse_date(text: str) -> int | None:
    """Parse an HTTP date into seconds since 1970. Return None if it is invalid."""
    try:
        parts = parsedate_tz(text)
        return None if parts is None else mktime_tz(parts)
    except ValueError, OverflowError:
        return None
