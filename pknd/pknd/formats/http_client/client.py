"""Client that fetches one web address within limits: pages for bookmarks, and feeds.

It keeps no cookies and sends no referrer. Redirects and DNS answers never lead it from the internet into a
private network, nor from there to this machine. That is checked for each IP address just before the
connection.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable, Collection

import aiohttp
from aiohttp import AddrInfoType
from aiohttp.abc import AbstractResolver
from yarl import URL

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.values import value_class
from pknd.base.places import Place, place_of_host, place_of_ip
from pknd.base.sizes import format_size
from pknd.formats.http_client.authorities import verifying_context
from pknd.formats.http_client.body import PACKED, BadBody, Sink, TooLong, read_body, stream_body
from pknd.formats.http_client.failures import TOO_NEAR, FetchError, broken, refused

_REDIRECTS = frozenset({301, 302, 303, 307, 308})
_PERMANENT = frozenset({301, 308})
_CONNECT_SECONDS = 10
_SILENT_SECONDS = 15


@value_class
class Limits:
    """Limits of one fetch: bytes after unpacking, seconds for everything together, and redirects."""

    most_bytes: int = 5 * 1024 * 1024
    seconds: float = 30
    redirects: int = 10


@value_class
class Validators:
    """Marks of the version that an answer had. With them the next fetch gets only what is new."""

    etag: str | None = None
    last_modified: str | None = None


@value_class
class Answer:
    """Answer of a web server.

    `address` is where the redirects led; `moved_to` the address to use from now on, if the server named one.
    `place` is the nearest network that was used. `data` is None where nothing is new since `Validators`.
    `charset` is what the server says; `pknd.formats.capture.encodings.decode_page` copes with a wrong one.
    """

    address: str
    moved_to: str | None
    place: Place
    media_type: str
    charset: str | None
    validators: Validators
    data: bytes | None


_USUAL_LIMITS = Limits()
_NO_VALIDATORS = Validators()


class HttpClient:
    """Fetches web addresses; it has no state, so one serves the whole daemon.

    `resolver` and `place_of` are for tests, which reach nothing but their own machine.
    """

    def __init__(
        self,
        agent: str,
        *,
        resolver: Callable[[], AbstractResolver] = aiohttp.ThreadedResolver,
        place_of: Callable[[str], Place] = place_of_ip,
    ) -> None:
        self._agent = agent
        self._resolver = resolver
        self._place_of = place_of

    async def fetch(
        self,
        address: str,
        *,
        types: Collection[str] | None = None,
        limits: Limits = _USUAL_LIMITS,
        validators: Validators = _NO_VALIDATORS,
        found_in: Place = Place.THIS_MACHINE,
        sink: Sink | None = None,
    ) -> Answer:
        """Fetch an address that the user typed, or one that was found in a page or feed of `found_in`.

        `types`: the media types that are read; None for all. `sink` gets the body in place of the answer.

        Raises:
            FetchError: there is no usable answer.
        """
        url = web_address(address)
        guard = _Guard(self._place_of, found_in)
        tls = await asyncio.to_thread(verifying_context)
        # A connection that is used again would not be checked again.
        connector = aiohttp.TCPConnector(
            resolver=self._resolver(),
            use_dns_cache=False,
            force_close=True,
            socket_factory=guard.open,
            ssl=tls,
        )
        headers = {
            "User-Agent": self._agent,
            "Accept": "*/*" if types is None else ", ".join((*types, "*/*;q=0.1")),
            "Accept-Encoding": PACKED if sink is None else "identity",
        }
        if validators.etag is not None:
            headers["If-None-Match"] = validators.etag
        if validators.last_modified is not None:
            headers["If-Modified-Since"] = validators.last_modified
        try:
            async with (
                asyncio.timeout(limits.seconds),
                aiohttp.ClientSession(
                    connector=connector,
                    cookie_jar=aiohttp.DummyCookieJar(),
                    headers=headers,
                    auto_decompress=False,
                    timeout=aiohttp.ClientTimeout(
                        total=None, sock_connect=_CONNECT_SECONDS, sock_read=_SILENT_SECONDS
                    ),
                ) as session,
            ):
                return await _follow(session, url, guard, types, limits, sink)
        except TimeoutError as error:
            raise FetchError(
                ErrorCode.TIMED_OUT, f"{url.host} did not answer completely within {limits.seconds:.0f} s"
            ) from error


async def _follow(
    session: aiohttp.ClientSession,
    url: URL,
    guard: _Guard,
    types: Collection[str] | None,
    limits: Limits,
    sink: Sink | None,
) -> Answer:
    """Follow redirects to an answer."""
    moved_to: URL | None = None
    is_moved = True
    for _ in range(limits.redirects + 1):
        host = url.host or ""
        guard.expect(host)
        try:
            async with session.get(url, allow_redirects=False) as response:
                if response.status not in _REDIRECTS or "Location" not in response.headers:
                    return await _read(response, guard, types, limits, moved_to, sink)
                url = _target(url, response.headers["Location"])
                is_moved = is_moved and response.status in _PERMANENT
                moved_to = url if is_moved else moved_to
        except (aiohttp.ClientError, ValueError) as error:
            if guard.refused is not None:
                raise _too_near(host, guard.refused) from error
            raise broken(host, error) from error
    raise FetchError(ErrorCode.UNREACHABLE, f"{url.host} redirects too often")


async def _read(
    response: aiohttp.ClientResponse,
    guard: _Guard,
    types: Collection[str] | None,
    limits: Limits,
    moved_to: URL | None,
    sink: Sink | None,
) -> Answer:
    host, headers = response.url.host or "", response.headers
    data = None
    if response.status != 304:
        if response.status != 200:
            raise refused(host, response)
        if types is not None and response.content_type not in types:
            raise FetchError(ErrorCode.NOT_CAPTURED, f"{host} sent {response.content_type}, not a page")
        try:
            if sink is None:
                data = await read_body(response, limits.most_bytes)
            else:
                await stream_body(response, limits.most_bytes, sink)
        except TooLong:
            most = format_size(limits.most_bytes)
            raise FetchError(ErrorCode.TOO_LARGE, f"{host} sent more than {most}") from None
        except BadBody:
            raise FetchError(
                ErrorCode.UNREACHABLE, f"the answer of {host} is packed in a way that cannot be read"
            ) from None
    return Answer(
        address=str(response.url),
        moved_to=None if moved_to is None else str(moved_to),
        place=guard.nearest,
        media_type=response.content_type,
        charset=response.charset,
        validators=Validators(headers.get("ETag"), headers.get("Last-Modified")),
        data=data,
    )


def web_address(address: str) -> URL:
    """Read an address with http or https.

    Raises:
        FetchError: it is none.
    """
    try:
        url = URL(address)
        is_web = url.scheme in ("http", "https") and bool(url.host)
    except ValueError:
        is_web = False
    if not is_web:
        raise FetchError(
            ErrorCode.BAD_REQUEST, f'"{address}" is not a web address', "begin the address with https://"
        )
    return url


def _target(url: URL, location: str) -> URL:
    try:
        target = url.join(URL(location))
    except ValueError:
        target = URL()
    if target.scheme not in ("http", "https") or not target.host:
        raise FetchError(
            ErrorCode.UNREACHABLE, f"{url.host} redirects to something that is not a web address"
        )
    return target


def _too_near(host: str, place: Place) -> FetchError:
    where = "this machine" if place is Place.THIS_MACHINE else "a private network"
    return FetchError(
        TOO_NEAR,
        f"{host} leads to an address of {where}, so it is not fetched",
        "if you mean a machine of your own, give its numeric address",
    )


class _Guard:
    """Guard of one fetch: it opens each socket, or refuses an IP address that is too near."""

    def __init__(self, place_of: Callable[[str], Place], found_in: Place) -> None:
        self._place_of = place_of
        self._nearest_allowed = found_in
        self._used: list[Place] = []
        self.refused: Place | None = None

    @property
    def nearest(self) -> Place:
        """The nearest place that was connected to."""
        return max(self._used, default=Place.INTERNET)

    def expect(self, host: str) -> None:
        """Begin a request to a host. After the internet nothing nearer may follow."""
        self._nearest_allowed = min([self._nearest_allowed, *self._used])
        if place_of_host(host) is Place.INTERNET:
            # The name of a machine at home may lead anywhere, a public name only to the internet.
            self._nearest_allowed = Place.INTERNET

    def open(self, info: AddrInfoType) -> socket.socket:
        """Make the socket for an address that is about to be connected to."""
        family, kind, protocol, _, address = info
        place = self._place_of(address[0])
        if place > self._nearest_allowed:
            self.refused = place
            raise OSError(f"{address[0]} is refused")
        self._used.append(place)
        return socket.socket(family, kind, protocol)
