"""Guard that keeps the internet from leading a fetch into a private network or to this machine."""

from __future__ import annotations

import socket
from collections.abc import Callable

from aiohttp import AddrInfoType
from yarl import URL

from pknd.base.places import Place, place_of_host
from pknd.formats.http_client.failures import TOO_NEAR, FetchError


class Guard:
    """Guard of one fetch. It checks each IP address just before the connection."""

    def __init__(self, place_of: Callable[[str], Place], found_in: Place, intranet: tuple[str, ...]) -> None:
        self._place_of = place_of
        self._intranet = intranet
        self._nearest_allowed = self._source = found_in
        self._host = ""
        self.is_private = False
        self.used: list[Place] = []
        self.refusal: FetchError | None = None

    def expect(self, url: URL) -> None:
        """Begin a request. After the internet nothing nearer may follow."""
        self._host, self.refusal = url.host or "", None
        self._nearest_allowed = self._source = min([self._source, *self.used])
        if place_of_host(self._host, self._intranet) is Place.INTERNET:
            # A public name's owner can point it at any machine. Only a certificate proves that it is theirs.
            most = Place.PRIVATE_NETWORK if url.scheme == "https" else Place.INTERNET
            self._nearest_allowed = min(self._source, most)

    def enter(self, place: Place) -> None:
        """Note the network of the request's server.

        Raises:
            FetchError: it is too near.
        """
        self.is_private |= place is not Place.INTERNET
        if place > self._nearest_allowed:
            where = "this machine" if place is Place.THIS_MACHINE else "a private network"
            hint = f"if it is a server of your own, add {self._host} to the setting intranet"
            raise FetchError(
                TOO_NEAR,
                f"{self._host} leads to an address of {where}, so it is not fetched",
                hint if place <= self._source else "if you trust that address, give it yourself",
            )
        self.used.append(place)

    def open(self, info: AddrInfoType) -> socket.socket:
        """Make the socket for an address that is about to be connected to."""
        family, kind, protocol, _, address = info
        try:
            self.enter(self._place_of(address[0]))
        except FetchError as error:
            self.refusal = error
            # aiohttp then tries the name's other addresses.
            raise OSError(error.message) from error
        return socket.socket(family, kind, protocol)
