"""The helper's side: keeping parcels that it cannot open (SPEC, Parcels at a helper, The helper)."""

import asyncio
import shutil
import sqlite3
from collections.abc import AsyncIterator, Collection, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from hashlib import sha256
from itertools import batched
from pathlib import Path

from pkn_protocol.channel import messages as m
from pkn_protocol.control.status import LogLevel
from pkn_protocol.invitations.invitation import hash_key
from pkn_protocol.parcels.addresses import address_of
from pkn_protocol.parcels.room import LIFETIME_MS, UNFINISHED_LIFETIME_MS, Usage, has_room, total_room
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.values import dataclass
from pkn_system import system
from pknd.base import log
from pknd.base.tasks import Tasks
from pknd.base.wakeup import Wakeup
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.retention import MIN_FREE_DISK_BYTES
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.social.parcels import (
    StoredParcel,
    add_receipt,
    all_parcels,
    find_parcel,
    labels_of,
    parcel_usage,
    parcels_from,
    receipts_for,
    remove_parcels,
    save_parcel,
    unconfirmed_parcels,
)

FOLDER = "parcels"
_SWEEP_SECONDS = 3600.0
_LABELS_PER_REPLY = 8
"""This many of the largest labels, with their receipts, fit into one `ParcelList`."""


@dataclass(slots=True)
class _Upload:
    parcel: StoredParcel
    label: bytes
    is_resumable: bool
    received_bytes: int = 0
    is_listed: bool = False
    """Whether the store has the unfinished parcel, which then outlives its connection."""


class ParcelKeeper:
    """Service that keeps parcels for the people whom this helper serves.

    No answer to a sender depends on whether her reader is served, or on what others have left for her.
    """

    def __init__(self, env: Environment, config: ConfigFile, people: CurrentView) -> None:
        self._env = env
        self._store = env.store
        self._config = config
        self._people = people
        self._folder = env.home / FOLDER
        self._uploads: dict[Connection, _Upload] = {}
        self._list_changed: dict[Connection, Wakeup] = {}
        self._served: set[Connection] = set()
        """The peers that were last told that they are served."""
        self._lock = asyncio.Lock()
        """Lock for all changes, so that the files, their list and the promised room agree."""

    @property
    def room_bytes(self) -> int:
        return total_room(self._max_disk())

    async def usage(self) -> Usage:
        return await self._store.read(parcel_usage)

    async def run(self) -> None:
        """Delete the parcels that have expired, or whose sender or device is no longer served."""
        wakeup = self._store.changes.wakeup(Topic.PEOPLE, Topic.SETTINGS)
        await self._delete_unlisted_files()
        while True:
            self._announce_rights()
            parcels = await self._store.read(all_parcels)
            await self._drop_dead([parcel for parcel in parcels if not self._is_live(parcel)])
            await wakeup.wait(_SWEEP_SECONDS if self._config.config.helper else None)

    @asynccontextmanager
    async def serving(self, connection: Connection) -> AsyncIterator[None]:
        """Tell a connected peer when its list changes. Its upload ends with the connection."""
        self._list_changed[connection] = Wakeup()
        tasks = Tasks()
        tasks.begin(self._send_notices(connection))
        try:
            yield
        finally:
            await tasks.stop()
            del self._list_changed[connection]
            self._served.discard(connection)
            await self._suspend_upload(connection)

    async def answer(self, connection: Connection, request: m.ParcelRequest) -> AsyncIterator[m.Message]:
        if isinstance(request, m.ListParcels):
            for reply in await self._list(connection):
                yield reply
        elif not self._serves_peer(connection):
            yield m.Done(ok=False)
        elif isinstance(request, m.Collect):
            yield await self._read_piece(connection, request)
        else:
            yield await self._change(connection, request)

    def _serves(self, person: AuthorId) -> bool:
        view = self._people.view
        teams = (people for team, people in view.colleagues.items() if team not in view.introduction_teams)
        is_known = person in view.trusted or any(person in people for people in teams)
        return self._config.config.helper and is_known

    def _serves_peer(self, connection: Connection) -> bool:
        peer = connection.peer
        return (
            self._serves(peer.author) and (peer.author, peer.device) not in self._people.view.removed_devices
        )

    async def _send_notices(self, connection: Connection) -> None:
        list_changed = self._list_changed[connection]
        with suppress(ConnectionClosed):
            while True:
                was_served = connection in self._served
                if is_served := self._serves_peer(connection):
                    self._served.add(connection)
                else:
                    self._served.discard(connection)
                if is_served or was_served:
                    await connection.send(m.Keeps())
                await list_changed.wait()

    def _announce_rights(self) -> None:
        """Tell the connected people who have just begun or ceased to be served."""
        for connection, list_changed in self._list_changed.items():
            if self._serves_peer(connection) != (connection in self._served):
                list_changed.set()

    def _notify(self, people: Collection[AuthorId], cause: Connection | None = None) -> None:
        for connection, list_changed in self._list_changed.items():
            if (
                any(reader in people for reader in _addresses_of(connection.peer.author))
                and connection is not cause
            ):
                list_changed.set()

    async def _list(self, connection: Connection) -> Iterator[m.ParcelList]:
        if not self._serves_peer(connection):
            return iter([m.ParcelList()])
        peer = connection.peer
        left = await self._drop_dead(await self._store.read(partial(parcels_from, sender=peer.author)))
        waiting = await self._store.read(
            lambda db: unconfirmed_parcels(db, _addresses_of(peer.author), peer.device)
        )
        left = [parcel for parcel in left if parcel.is_whole or parcel.device == peer.device]
        entries = await self._store.read(partial(self._describe, parcels=left, sender=peer.author))
        offers = [
            m.WaitingParcel(parcel.name, parcel.size, parcel.sender)
            for parcel in await self._drop_dead(waiting)
        ]
        return _split_list(entries, {parcel.name: parcel for parcel in left}, offers)

    def _describe(
        self, db: sqlite3.Connection, parcels: Sequence[StoredParcel], sender: AuthorId
    ) -> list[m.OwnParcel]:
        removed_devices = self._people.view.removed_devices
        labels = labels_of(db, sender)
        receipts = receipts_for(db, sender)
        entries = []
        for parcel in parcels:
            valid = [
                pair
                for pair in receipts.get(parcel.name, ())
                if (parcel.reader, pair[0]) not in removed_devices
            ]
            if parcel.name in labels:
                entries.append(m.OwnParcel(parcel.name, parcel.size, labels[parcel.name], tuple(valid)))
        return entries

    async def _read_piece(self, connection: Connection, request: m.Collect) -> m.Piece | m.Done:
        parcel = await self._store.read(lambda db: find_parcel(db, request.sender, request.name))
        person = connection.peer.author
        may_fetch = parcel is not None and (person == parcel.sender or _waits_for(parcel, person))
        if parcel is None or not may_fetch or not self._is_live(parcel):
            return m.Done(ok=False)
        try:
            return m.Piece(await asyncio.to_thread(_read_file, self._path_of(parcel), request.offset))
        except FileNotFoundError:
            await self._drop_dead([parcel])
            return m.Done(ok=False)

    async def _change(
        self, connection: Connection, request: m.Leave | m.Piece | m.Confirm | m.Withdraw
    ) -> m.Done:
        async with self._lock:
            try:
                match request:
                    case m.Leave():
                        return await self._begin_upload(connection, request)
                    case m.Piece():
                        return m.Done(await self._continue_upload(connection, request.data))
                    case m.Confirm():
                        return m.Done(await self._keep_receipt(connection, request))
                    case m.Withdraw():
                        return m.Done(await self._withdraw(connection, request.names))
            except (DiskFull, OSError) as error:
                log.event("parcels.not_kept", LogLevel.WARNING, error=str(error))
                await self._suspend_upload(connection)
                return m.Done(ok=False)

    async def _begin_upload(self, connection: Connection, request: m.Leave) -> m.Done:
        await self._suspend_upload(connection)
        peer = connection.peer
        expires = self._env.now() + UNFINISHED_LIFETIME_MS
        parcel = StoredParcel(
            peer.author, request.name, peer.device, request.reader, request.size, expires, is_whole=False
        )
        upload = _Upload(parcel, request.label, request.resumable)
        earlier = await self._store.read(lambda db: find_parcel(db, parcel.sender, parcel.name))
        if earlier is None:
            if not await self._has_room_for(upload):
                return m.Done(ok=False)
        elif request.resumable and earlier._replace(expires=expires) == parcel:
            await self._resume(upload)
        else:
            return m.Done(ok=False)
        self._uploads[connection] = upload
        return m.Done(ok=True, offset=upload.received_bytes)

    async def _has_room_for(self, upload: _Upload) -> bool:
        parcel = upload.parcel
        size = parcel.size + len(upload.label)
        promised_bytes = _with_uploads(Usage(), self._uploads.values()).bytes
        unlisted = [other for other in self._uploads.values() if not other.is_listed]
        own = [other for other in unlisted if other.parcel.sender == parcel.sender]
        for_reader = [other for other in own if other.parcel.reader == parcel.reader]

        def is_acceptable(db: sqlite3.Connection) -> bool:
            if any(other.parcel.name == parcel.name for other in own):
                return False
            if shutil.disk_usage(self._env.home).free < size + promised_bytes + MIN_FREE_DISK_BYTES:
                return False
            return has_room(
                size,
                self._max_disk(),
                total=_with_uploads(parcel_usage(db), unlisted),
                sender=_with_uploads(parcel_usage(db, parcel.sender), own),
                pair=_with_uploads(parcel_usage(db, parcel.sender, parcel.reader), for_reader),
            )

        is_accepted = await self._store.read(is_acceptable)
        if not is_accepted:
            log.event("parcels.no_room", bytes=size)
        return is_accepted

    async def _resume(self, upload: _Upload) -> None:
        # The sender's earlier connection may not have been found dead yet.
        self._end_uploads([upload.parcel])
        stored_bytes = await asyncio.to_thread(self._file_size, upload.parcel)
        # A power cut may have spoilt the last piece, and no other.
        upload.received_bytes = max(0, stored_bytes - m.PIECE_BYTES)
        upload.is_listed = True
        await self._store.write(lambda db: save_parcel(db, upload.parcel, upload.label))

    async def _continue_upload(self, connection: Connection, data: bytes) -> bool:
        upload = self._uploads.get(connection)
        if upload is None:
            return False
        parcel = upload.parcel
        if not data or upload.received_bytes + len(data) > parcel.size:
            await self._delete([parcel])
            return False
        offset = upload.received_bytes
        is_last = offset + len(data) == parcel.size
        is_kept = is_last or upload.is_resumable
        await asyncio.to_thread(_write_file, self._path_of(parcel), offset, data, sync=is_kept)
        upload.received_bytes += len(data)
        if is_last:
            whole = parcel._replace(expires=self._env.now() + LIFETIME_MS, is_whole=True)
            await self._store.write(lambda db: save_parcel(db, whole, upload.label))
            self._uploads.pop(connection, None)
            self._notify([parcel.reader, parcel.sender], connection)
        elif is_kept and not upload.is_listed:
            await self._store.write(lambda db: save_parcel(db, parcel, upload.label))
            upload.is_listed = True
        return True

    async def _suspend_upload(self, connection: Connection) -> None:
        """End a connection's upload, and delete its bytes unless it can be resumed."""
        upload = self._uploads.pop(connection, None)
        if upload is not None and not upload.is_listed:
            await asyncio.to_thread(system.delete, self._path_of(upload.parcel))

    def _end_uploads(self, parcels: Collection[StoredParcel]) -> None:
        keys = {(parcel.sender, parcel.name) for parcel in parcels}
        for connection, upload in list(self._uploads.items()):
            if (upload.parcel.sender, upload.parcel.name) in keys:
                del self._uploads[connection]

    async def _keep_receipt(self, connection: Connection, request: m.Confirm) -> bool:
        parcel = await self._store.read(lambda db: find_parcel(db, request.sender, request.name))
        if parcel is None or not _waits_for(parcel, connection.peer.author):
            return False
        await self._store.write(lambda db: add_receipt(db, parcel, connection.peer.device, request.signature))
        self._notify([parcel.sender])
        return True

    async def _withdraw(self, connection: Connection, names: Collection[bytes]) -> bool:
        parcels = await self._store.read(partial(parcels_from, sender=connection.peer.author))
        await self._delete([parcel for parcel in parcels if parcel.name in names])
        self._notify([connection.peer.author], connection)
        return True

    def _is_live(self, parcel: StoredParcel) -> bool:
        # A whole parcel outlives its device's removal, since it may have the only copy of a record.
        is_abandoned = (
            not parcel.is_whole and (parcel.sender, parcel.device) in self._people.view.removed_devices
        )
        return self._env.now() < parcel.expires and not is_abandoned and self._serves(parcel.sender)

    async def _drop_dead(self, parcels: Sequence[StoredParcel]) -> list[StoredParcel]:
        """Delete those of the parcels that are no longer kept, or whose file is lost. Return the others."""

        def find_dead() -> set[StoredParcel]:
            return {parcel for parcel in parcels if not (self._is_live(parcel) and self._has_file(parcel))}

        dead = await asyncio.to_thread(find_dead) if parcels else set()
        if dead:
            async with self._lock:
                await self._delete(dead)
            self._notify({parcel.sender for parcel in dead})
        return [parcel for parcel in parcels if parcel not in dead]

    def _has_file(self, parcel: StoredParcel) -> bool:
        size = self._file_size(parcel)
        return size == parcel.size if parcel.is_whole else size > 0

    def _file_size(self, parcel: StoredParcel) -> int:
        try:
            return self._path_of(parcel).stat().st_size
        except FileNotFoundError:
            return 0

    async def _delete(self, parcels: Collection[StoredParcel]) -> None:
        """Delete the files first, so that a withdrawal also holds on a full disk."""
        if parcels:
            self._end_uploads(parcels)
            await asyncio.to_thread(self._delete_files, [self._path_of(parcel) for parcel in parcels])
            await self._store.write(partial(remove_parcels, parcels=parcels))

    async def _delete_unlisted_files(self) -> None:
        """Delete what a crash has left of unfinished parcels, and the files that a restored list lacks."""
        async with self._lock:
            parcels = await self._store.read(all_parcels)
            parcels += [upload.parcel for upload in self._uploads.values()]
            listed = set(map(self._path_of, parcels))
            await asyncio.to_thread(lambda: self._delete_files(set(self._folder.glob("*")) - listed))

    def _delete_files(self, paths: Collection[Path]) -> None:
        for path in paths:
            system.delete(path)
        if paths and self._folder.exists():
            system.sync_path(self._folder)

    def _path_of(self, parcel: StoredParcel) -> Path:
        return self._folder / sha256(parcel.sender + parcel.name).hexdigest()[:32]

    def _max_disk(self) -> int:
        return self._config.config.disk_limit(self._env.home)


def _waits_for(parcel: StoredParcel, person: AuthorId) -> bool:
    return parcel.is_whole and parcel.reader in _addresses_of(person)


def _addresses_of(person: AuthorId) -> tuple[AuthorId, AuthorId]:
    """Return the readers that mean a person: her key, and its hash from her invitations."""
    return person, address_of(hash_key(person))


def _split_list(
    own: Sequence[m.OwnParcel], kept: Mapping[bytes, StoredParcel], waiting: Sequence[m.WaitingParcel]
) -> Iterator[m.ParcelList]:
    for entries in batched(own, _LABELS_PER_REPLY):
        left = tuple(entry for entry in entries if kept[entry.name].is_whole)
        unfinished = tuple(entry for entry in entries if not kept[entry.name].is_whole)
        readers = tuple(kept[entry.name].reader for entry in left)
        yield m.ParcelList(left=left, unfinished=unfinished, readers=readers, serves=True, more=True)
    for offers in batched(waiting, m.MAX_LISTED_PARCELS):
        yield m.ParcelList(waiting=offers, serves=True, more=True)
    yield m.ParcelList(serves=True)


def _with_uploads(usage: Usage, uploads: Collection[_Upload]) -> Usage:
    size = sum(upload.parcel.size + len(upload.label) for upload in uploads)
    return Usage(usage.parcels + len(uploads), usage.bytes + size)


def _read_file(path: Path, offset: int) -> bytes:
    with open(path, "rb", opener=system.open_descriptor) as file:
        file.seek(offset)
        return file.read(m.PIECE_BYTES)


def _write_file(path: Path, offset: int, data: bytes, *, sync: bool) -> None:
    path.parent.mkdir(mode=0o700, exist_ok=True)
    with open(path, "r+b" if offset else "wb", opener=system.open_descriptor) as file:
        file.seek(offset)
        file.write(data)
        if sync:
            file.flush()
            system.sync_file(file.fileno())
            system.sync_path(path.parent)
