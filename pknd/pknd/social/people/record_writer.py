"""The part of the publisher that profiles and vouches need."""

import sqlite3
from collections.abc import Callable, Sequence
from typing import Protocol

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Body, Record


class RecordWriter(Protocol):
    async def write_record(
        self,
        kind: str,
        body: Body,
        *,
        replaces: tuple[Cid, ...] = (),
        along: Callable[[sqlite3.Connection], object] | None = None,
    ) -> object: ...

    def announce_wire(self, records: Sequence[Record]) -> None: ...
