"""Reading and writing of packs, which carry sealed records and small payloads."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from pkn_protocol.mailbox.bodies import Pack, read_pack, write_pack
from pkn_protocol.mailbox.catalogue import CatalogueEntry, Contents
from pkn_protocol.mailbox.files import Cover, FileKind, SealedFile, seal_file
from pkn_protocol.mailbox.parts import part_names
from pkn_protocol.mailbox.reading import cover_secrets, may_take, pack_basis
from pkn_protocol.mailbox.shelf import MailboxLocalState
from pkn_protocol.mailbox.writing import PACK_BYTES, PackPlan
from pkn_protocol.records.circles import EpochKey, open_sealed
from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.fields import TooNew
from pkn_protocol.records.ids import AuthorId, Cid, dag_cbor_cid, raw_cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.payload import SEALED_CHUNK_BYTES, stored_size
from pkn_protocol.teams.team import Team
from pknd.network.mailbox.local_state import epoch_secrets, payload_of, read_membership
from pknd.network.mailbox.places.place import Failure, PlaceError
from pknd.network.mailbox.state import MailboxDependencies
from pknd.network.mailbox.storage import Storage
from pknd.storage.store.contents.blocks import get_block, put_payloads
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.records.ingest import scope_of
from pknd.storage.store.records.lookup import get
from pknd.storage.store.records.refusals import retracted
from pknd.storage.store.rows import parts, select_found
from pknd.storage.store.social.teams import team_of

_AT_ONCE = 4
"""Packs that are read side by side, to hide a server's delay and to use a second core."""


class Unread(NamedTuple):
    """Only a new item has a `title`: that of a held one may be erased."""

    author: AuthorId
    kind: str
    item: Cid
    title: str


class _Opened(NamedTuple):
    here: MailboxLocalState
    cover: Cover
    key: EpochKey
    records: Mapping[Cid, tuple[bytes, bytes]]
    gone: Mapping[Cid, Cid]


class Packs:
    """The packs of a team and its sections during one round."""

    def __init__(
        self, db: sqlite3.Connection, around: MailboxDependencies, storage: Storage, teams: Iterable[Team]
    ) -> None:
        self._around, self._store, self._storage = around, around.env.store, storage
        heres = [read_membership(db, around, team) for team in teams]
        self._covers = {
            one: here for here in heres for one in cover_secrets([here.team]) if one in here.team.log
        }
        self._secrets = {here.team.id: epoch_secrets(db, here.team) for here in heres}

    async def read_new(self) -> None:
        keys = [secret for some in self._secrets.values() for secret in some.values()]
        await self.read(await self._storage.find_unopened([FileKind.PACK], self._covers, keys))

    async def read(self, entries: Sequence[CatalogueEntry]) -> None:
        small, large = (
            [one for one in entries if (one.size > PACK_BYTES // 2) is kind] for kind in (False, True)
        )
        for some in (*parts(small, _AT_ONCE), *parts(large, 1)):
            for result in await asyncio.gather(*map(self._read, some), return_exceptions=True):
                if result is not None:
                    raise result

    async def take_unread(self, entry: CatalogueEntry, authors: Collection[AuthorId]) -> None:
        """Take the records of some former members from a void pack. Raises PlaceError."""
        if not (found := await self._storage.open(entry, self._open)):
            raise PlaceError(
                Failure.UNREACHABLE, f"the mailbox's file {entry.name} cannot be read", "try again later"
            )
        await self._take(found[1], authors)

    async def list_unread(self, entry: CatalogueEntry) -> dict[Cid, Unread] | None:
        """Describe the records of a pack that are not held; None if it cannot be fetched now."""
        if not (found := await self._storage.open(entry, self._open)):
            return None
        _, _, absent = await self._store.read(partial(_sift, pack=found[1]))
        return {
            outer.id: Unread(
                one.author,
                one.kind,
                one.item_id,
                one.body.title if isinstance(one.body, Item) and not one.item else "",
            )
            for outer, one in absent
        }

    async def write(self, here: MailboxLocalState, plan: PackPlan, unreadable: set[Cid]) -> None:
        """Write a pack, unless one that it replaces cannot be fetched now."""
        storage, wanted = self._storage, set(plan.records)
        old = [storage.catalogue.entries[name] for name in plan.replaces]
        # A replacement gains no payload, so it cannot outgrow the packs that it replaces.
        filled = {cid for one in old for cid in one.contents.filled}
        filled.update(one for one in wanted if not old and here.held[one].is_here)
        # A replaced pack could name a record of another epoch.
        held = [one for one in plan.records if one in here.held and here.held[one].epoch == plan.epoch]
        records = await self._store.read(lambda db: self._collect(db, held, filled, unreadable))
        for entry in old:
            empty = {cid for cid, (_, content) in records.items() if not content}
            if lacking := (entry.contents.records & wanted).difference(records) | (
                entry.contents.filled & empty
            ):
                if not (found := await storage.open(entry, self._open)):
                    return
                records |= {cid: found[1].records[cid] for cid in lacking}
        team, secrets = await self._store.read(
            lambda db: (team_of(db, here.team.id), epoch_secrets(db, here.team))
        )
        # A removal may have come during a long round.
        if team is None or (tag := team.writing_tag) != here.team.writing_tag or tag is None:
            return
        cover, body = here.make_cover(plan.replaces), write_pack(Pack(list(records.values()), plan.gone))
        seal = partial(seal_file, FileKind.PACK, cover, body, secrets=(secrets[plan.epoch], secrets[tag]))
        entry = await storage.write(FileKind.PACK, cover, seal)
        storage.catalogue.put(replace(entry, contents=_contents(plan.epoch, records, plan.gone)))

    def _open(self, envelope: SealedFile, entry: CatalogueEntry) -> tuple[CatalogueEntry, _Opened | None]:
        if (secret := envelope.lock.cover_secret(self._covers)) is None:
            return replace(entry, cover=None), None
        here, cover = self._covers[secret], envelope.open_cover(secret)
        entry = replace(entry, cover=cover)
        if (secrets := envelope.lock.body_secrets(self._secrets[here.team.id].values())) is None:
            return entry, None
        pack = read_pack(envelope.open_body(cover, secrets))
        records = {dag_cbor_cid(one[0]): one for one in pack.records}
        return entry, _Opened(here, cover, EpochKey(secrets[0]), records, pack.gone)

    async def _read(self, entry: CatalogueEntry) -> None:
        if not (found := await self._storage.open(entry, self._open)):
            return
        entry, pack = found
        if may_take(pack.here, pack.cover):
            await self._take(pack, pack.here.team.people | pack.here.team.former)
        elif pack.here.is_member and pack.here.takes_part:
            await self._take_payloads(pack)
        records, lacking, absent = await self._store.read(partial(_sift, pack=pack))
        contents = _contents(pack.key.tag, records, pack.gone)
        if absent:
            erased = await self._store.write(partial(_find_erased, team=pack.here.team, records=absent))
            payloads = [
                payload for outer, inner in absent if outer.id in erased and (payload := payload_of(inner))
            ]
            names = tuple(name for one in payloads for name in part_names(pack.here.team.id, one))
            contents = replace(contents, erased=erased, erased_parts=names)
        basis = pack_basis(pack.here, pack.cover, lacking)
        self._storage.catalogue.put(replace(entry, contents=contents, basis=basis))

    async def _take(self, pack: _Opened, authors: Collection[AuthorId]) -> None:
        def belongs(outer: Record, inner: Record | None) -> bool:
            return inner is not None and (scope_of(outer), inner.audience) == (
                pack.key.tag,
                pack.here.team.id,
            )

        await self._around.sync.take_posted([block for block, _ in pack.records.values()], authors, belongs)
        await self._take_payloads(pack)

    async def _take_payloads(self, pack: _Opened) -> None:
        found = await self._store.read(partial(_missing_payloads, pack=pack))
        if found and not await self._around.room.has_room(sum(len(block) for _, _, block in found)):
            found = [one for one in found if one[1] == pack.here.me]
        if payloads := {cid: block for cid, _, block in found}:
            await self._store.write(lambda db: put_payloads(db, self._store.files, payloads), large=True)

    def _collect(
        self, db: sqlite3.Connection, ids: Sequence[Cid], filled: Collection[Cid], unreadable: set[Cid]
    ) -> dict[Cid, tuple[bytes, bytes]]:
        rows = select_found(
            db,
            "SELECT id, block, iif(complete AND size <= ?, cid, NULL)"
            " FROM found CROSS JOIN record ON id = column1"
            " LEFT JOIN payload ON payload.record = record.inner",
            [(one,) for one in ids],
            SEALED_CHUNK_BYTES,
        )
        records = {}
        for cid, block, payload in rows:
            content = None
            if payload and cid in filled:
                with suppress(OriginalChanged):
                    content = get_block(db, self._store.files, payload)
                if not content:
                    unreadable.add(cid)
            records[cid] = block, content or b""
        return records


def _contents(epoch: bytes, records: Mapping[Cid, tuple[bytes, bytes]], gone: Mapping[Cid, Cid]) -> Contents:
    return Contents(epoch, frozenset(records), frozenset(cid for cid, one in records.items() if one[1]), gone)


def _missing_payloads(db: sqlite3.Connection, pack: _Opened) -> list[tuple[Cid, AuthorId, bytes]]:
    rows = select_found(
        db,
        "SELECT sealed.id, record.id, record.author, cid, size FROM found CROSS JOIN record AS sealed"
        " ON sealed.id = column1 CROSS JOIN payload ON payload.record = sealed.inner"
        " CROSS JOIN record ON record.rowid = sealed.inner WHERE NOT +complete AND size <= ?",
        [(one,) for one in pack.records],
        SEALED_CHUNK_BYTES,
    )
    return [
        (inner, author, block)
        for outer, inner, author, cid, size in rows
        if raw_cid(block := pack.records[outer][1]) == cid and len(block) == stored_size(size, sealed=True)
    ]


def _sift(
    db: sqlite3.Connection, pack: _Opened
) -> tuple[dict[Cid, tuple[bytes, bytes]], set[Cid], list[tuple[Record, Record]]]:
    """Return the records to keep, those whose record or payload is not held, and the absent ones opened."""
    rows = select_found(
        db,
        "SELECT id, cid, complete FROM found CROSS JOIN record ON id = column1 LEFT JOIN payload"
        " ON payload.record = record.inner WHERE +scope = ? AND (expires IS NULL OR expires > ?)",
        [(one,) for one in pack.records],
        pack.key.tag,
        pack.here.now,
    )
    records, lacking, absent = {}, set(), []
    for cid, payload, complete in rows:
        block, content = pack.records[cid]
        records[cid] = block, content if raw_cid(content) == payload else b""
        if records[cid][1] and not complete:
            lacking.add(cid)
    for cid in pack.records.keys() - records.keys():
        try:
            outer = decode_record(pack.records[cid][0])
            if outer.expires is not None and outer.expires <= pack.here.now:
                continue
            absent.append((outer, open_sealed(outer, pack.key)))
        except ValueError as error:
            # A later program's record stays for its peers.
            if not isinstance(error, TooNew) and not isinstance(error.__cause__, TooNew):
                continue
        records[cid] = pack.records[cid]
        lacking.add(cid)
    return records, lacking, absent


def _find_erased(
    db: sqlite3.Connection, team: Team, records: Iterable[tuple[Record, Record]]
) -> dict[Cid, Cid]:
    """Ask the store which records it refuses as erased. It learns nothing from them: they may be void."""
    found = {}
    db.execute("SAVEPOINT asking")
    for outer, inner in records:
        if refusal := retracted(db, outer, inner):
            erasure = get(db, refusal.by) if refusal.by else None
            found[outer.id] = team.epochs.get(erasure.scope if erasure else b"", team.log.changes[0].id)
    db.execute("ROLLBACK TO asking")
    db.execute("RELEASE asking")
    return found
