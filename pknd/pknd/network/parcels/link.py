"""The requests that this computer sends to one connected helper."""

from collections.abc import Collection
from contextlib import aclosing
from itertools import batched
from typing import NamedTuple

from pkn_protocol.channel import messages as m
from pkn_protocol.mailbox.files import BadFile
from pkn_protocol.parcels.format import LENGTH_BYTES, MAX_FRAME_BYTES
from pkn_protocol.parcels.room import MAX_PARCELS, MAX_PER_SENDER
from pkn_protocol.records.ids import AuthorId
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed

_REPLY_TIMEOUT_SECONDS = 60.0
"""Time for one request. A piece may have to cross a slow line."""


class ParcelGone(Exception):
    """The helper no longer gives a parcel that it has listed."""


class Listing(NamedTuple):
    left: list[m.OwnParcel]
    waiting: list[m.WaitingParcel]
    serves: bool
    unfinished: list[m.OwnParcel]
    readers: dict[bytes, AuthorId]
    """The readers of the parcels in `left`, by name, as far as the helper tells them."""


class HelperLink:
    """A connection to a helper. All requests raise ConnectionClosed and TimeoutError."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self.helper = connection.peer.author
        self.device = connection.peer.device

    async def list_parcels(self) -> Listing:
        """Ask for the user's parcels."""
        left: list[m.OwnParcel] = []
        waiting: list[m.WaitingParcel] = []
        unfinished: list[m.OwnParcel] = []
        readers: dict[bytes, AuthorId] = {}
        serves = False
        stream = self.connection.stream(m.ListParcels(), timeout_s=_REPLY_TIMEOUT_SECONDS)
        async with aclosing(stream) as replies:
            async for reply in replies:
                if not isinstance(reply, m.ParcelList):
                    break
                left += reply.left
                waiting += reply.waiting
                unfinished += reply.unfinished
                readers.update(zip((entry.name for entry in reply.left), reply.readers, strict=False))
                serves = reply.serves
                is_padding = not (reply.left or reply.waiting or reply.unfinished)
                if is_padding or len(left) + len(unfinished) > MAX_PER_SENDER or len(waiting) > MAX_PARCELS:
                    break
        return Listing(left, waiting, serves, unfinished, readers)

    async def leave(self, request: m.Leave) -> int | None:
        """Begin or resume an upload. Return the offset of its next piece, or None after a refusal."""
        reply = await self.connection.request(request, timeout_s=_REPLY_TIMEOUT_SECONDS)
        is_accepted = isinstance(reply, m.Done) and reply.ok and reply.offset < request.size
        return reply.offset if isinstance(reply, m.Done) and is_accepted else None

    async def ask(self, request: m.Piece | m.Confirm | m.Withdraw) -> bool:
        """Send a request, and tell whether the helper has carried it out."""
        reply = await self.connection.request(request, timeout_s=_REPLY_TIMEOUT_SECONDS)
        return isinstance(reply, m.Done) and reply.ok

    async def withdraw(self, names: Collection[bytes]) -> None:
        for batch in batched(sorted(names), m.MAX_LISTED_PARCELS):
            if not await self.ask(m.Withdraw(batch)):
                raise ConnectionClosed("the helper has not withdrawn a parcel")

    async def collect(self, sender: AuthorId, name: bytes, offset: int) -> bytes:
        """Fetch the next bytes of a parcel. Raises ParcelGone."""
        reply = await self.connection.request(
            m.Collect(sender, name, offset), timeout_s=_REPLY_TIMEOUT_SECONDS
        )
        if not isinstance(reply, m.Piece) or not reply.data:
            raise ParcelGone
        return reply.data


class FrameReader:
    """Reader of a parcel's frames. It fetches only as much as is asked for."""

    def __init__(self, link: HelperLink, sender: AuthorId, name: bytes, size: int) -> None:
        self.helper = link.helper
        self._link = link
        self._sender = sender
        self._name = name
        self._size = size
        self._offset = 0
        self._buffer = bytearray()

    @property
    def has_more(self) -> bool:
        return bool(self._buffer) or self._offset < self._size

    async def read_frame(self) -> bytes:
        """Return the content of the next frame. Raises ParcelGone, BadFile."""
        length = int.from_bytes(await self._read(LENGTH_BYTES))
        if length > MAX_FRAME_BYTES:
            raise BadFile("a frame is too large")
        return await self._read(length)

    def skip_frame(self, length: int) -> None:
        """Pass over a frame of `length` bytes in all, without fetching it."""
        self._offset += max(0, length - len(self._buffer))
        del self._buffer[:length]

    async def _read(self, length: int) -> bytes:
        while len(self._buffer) < length:
            if self._offset >= self._size:
                raise BadFile("a frame is cut off")
            piece = await self._link.collect(self._sender, self._name, self._offset)
            self._offset += len(piece)
            self._buffer += piece
        data = bytes(self._buffer[:length])
        del self._buffer[:length]
        return data
