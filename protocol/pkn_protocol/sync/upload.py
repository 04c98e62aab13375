"""Records for the peer: replies to its requests, and pushes."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from pkn_protocol.channel import messages as m
from pkn_protocol.records.ids import AuthorId, Cid, ShortId, short_id
from pkn_protocol.sync.agreement import Agreement
from pkn_protocol.sync.effects import ReadRecords, RecordsRead, Reply, Send
from pkn_protocol.sync.facts import PUBLIC_SCOPE, ConnectionInfo, RecordFacts
from pkn_protocol.sync.outbox import Outbox


class Upload:
    """One connection's outgoing records, limited to those that the peer may read."""

    def __init__(self, meeting: ConnectionInfo, agreement: Agreement, out: Outbox) -> None:
        self.records = 0
        """Number of records sent."""
        self._pair = meeting.pair
        self._agreement = agreement
        self._out = out
        self._pushes: dict[int, tuple[AuthorId, int]] = {}

    def requested(self, number: int, fetch: m.Fetch) -> None:
        """Read the records that the peer asks for."""
        named = []
        for part in fetch.shorts:
            author = self._agreement.author_of(part.author)
            if author is not None:
                named.append((author, part.shorts))
        self._read(number, fetch.ids, tuple(named), devices=fetch.devices)

    def push_stored(self, author: AuthorId, shorts: tuple[ShortId, ...], hops: int) -> None:
        """Read records of an author and push them."""
        # The peer's own requests have positive numbers.
        number = -self._out.number()
        self._pushes[number] = (author, hops)
        self._read(number, (), ((author, shorts),), devices=False)

    def push(self, records: Iterable[RecordFacts], hops: int) -> None:
        """Push the new records that the peer wants and may read."""
        for hashed, found in self._agreement.wanted_there(records).items():
            ended = self._agreement.ended.intersection(one.scope for one in found)
            self._push(hashed, [one.block for one in found if one.scope not in ended], hops)
            if ended:
                # Only the store knows which of these must not overtake a removal (SPEC, Recognised words).
                shorts = tuple(short_id(one.id) for one in found if one.scope in ended)
                self.push_stored(found[0].author, shorts, hops)

    def records_read(self, number: int, read: RecordsRead) -> None:
        """Send what was read, as a push or as replies."""
        pushed = self._pushes.pop(number, None)
        if pushed is not None:
            author, hops = pushed
            self._push(self._pair.hash(author), read.blocks, hops)
            return
        parts = list(in_parts(read.blocks)) or [()]
        for at, part in enumerate(parts, start=1):
            last = at == len(parts)
            self.records += len(part)
            missing = tuple(read.missing[: m.MAX_FETCHED_RECORDS]) if last else ()
            self._out.put(Reply(self._out.conn, number, m.Records(part, missing, more=not last)))

    def _read(
        self,
        number: int,
        ids: tuple[Cid, ...],
        named: tuple[tuple[AuthorId, tuple[ShortId, ...]], ...],
        *,
        devices: bool,
    ) -> None:
        scopes = self._agreement.proven | {PUBLIC_SCOPE}
        self._out.put(ReadRecords(self._out.conn, number, ids, named, devices, scopes, self._agreement.bare))

    def _push(self, hashed: bytes, blocks: Sequence[bytes], hops: int) -> None:
        for part in in_parts(blocks):
            self.records += len(part)
            self._out.put(Send(self._out.conn, m.Push(hashed, part, hops), droppable=True))


def in_parts(blocks: Sequence[bytes]) -> Iterable[tuple[bytes, ...]]:
    """Divide blocks among messages of bounded size."""
    part: list[bytes] = []
    size = 0
    for block in blocks:
        if part and (size + len(block) > m.MAX_RECORD_BYTES or len(part) >= m.MAX_FETCHED_RECORDS):
            yield tuple(part)
            part, size = [], 0
        part.append(block)
        size += len(block)
    if part:
        yield tuple(part)
