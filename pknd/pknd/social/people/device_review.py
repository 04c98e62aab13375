"""The user's review of the writing that a removed device signed, and that its removal does not list."""

import asyncio
import sqlite3
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import replace
from functools import partial
from itertools import accumulate, islice

from pkn_protocol.alerts import AlertKind
from pkn_protocol.amounts import count, size
from pkn_protocol.control.device_removal import DeviceReview, ReviewRequest, WithheldChange
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.rules import is_move_notice
from pkn_protocol.records.device_removal import answer_records
from pkn_protocol.records.drops import is_ancestry_record
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import read_insertions
from pkn_protocol.records.ids import Cid, DeviceId, cid_text
from pkn_protocol.records.model import Comment, Item, Rating, Record, Share, Tagging
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.records.places import read_placement
from pkn_protocol.records.properties import part_text
from pkn_protocol.records.recognised import is_recognised_part
from pkn_protocol.records.relayed import KIND as RELAYED
from pkn_protocol.records.relayed import open_relayed
from pkn_protocol.records.saved_pages import decode_saved_page
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.search.believed import is_text
from pkn_protocol.text.differences import unified_diff
from pkn_protocol.text.matching import TooDifferent
from pknd.base.errors import DomainError
from pknd.social.people.devices import Devices, find_device
from pknd.social.people.removal_plan import is_deletion, title_of
from pknd.social.people.service import People
from pknd.social.trust.audiences import audience_label
from pknd.storage.backup.words_state import unlock_author_key
from pknd.storage.environment import Environment
from pknd.storage.own_records import OwnRecords
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.admission.pending import (
    asked_rows,
    count_asked,
    find_pending,
    has_room_for_pending,
    parts_of,
    read_writing,
)
from pknd.storage.store.records.admission.removed_devices import removed_at
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid, get_record
from pknd.storage.store.records.sync.past import queue_for_ancestry_records
from pknd.storage.store.social.recovery import take_pending_keys

_MAX_TEXT_BYTES = 1024 * 1024
_MAX_SHOWN_BYTES = 8 * _MAX_TEXT_BYTES
"""Limit on the texts of one reply, since a thief may have written thousands."""
_FETCH_SECONDS = 5.0
_PREVIEWED_CHANGES = 10
_TOO_MUCH_TEXT = "too much text at once: answer the others first"
_ID_PREFIX = "bafyrei"
_MIN_REF_CHARS = 6
_WORDS_BY_KIND = {
    "retraction": "deletion",
    "drop": "erasure",
    "tagging": "tags",
    RELAYED: "passed-on comment",
    "recovery": "backup of keys",
    HIDDEN: "private part",
}


class Reviews:
    """Service that lists a removed device's pending changes, and signs the user's answers."""

    def __init__(
        self,
        env: Environment,
        people: People,
        devices: Devices,
        *,
        fetch: Callable[[StoredRecord, float], Awaitable[bool]],
        reconnect: Callable[[], None],
    ) -> None:
        self._env = env
        self._people = people
        self._devices = devices
        self._fetch = fetch
        self._reconnect = reconnect

    async def review(self, ref: str, request: ReviewRequest) -> DeviceReview:
        """Sign the user's answers, if there are any, and list the changes that still wait.

        Raises:
            DomainError: there is no such device or change, or the recovery words are missing or wrong.
        """
        env = self._env
        own_device = find_device((await self._devices.devices()).devices, ref)
        device = DeviceId(bytes.fromhex(own_device.id))
        if request.mine or request.not_mine:
            # A mistyped id should not cost the typing of 24 words.
            await env.store.read(lambda db: self._find_answered(db, device, request))
            key = await unlock_author_key(env, request.words)
            written = await env.store.write(lambda db: self._write_answer(db, key, device, request))
            await self._people.on_circles_changed(written)
            # Peers leave out what they have refused for as long as the connection lasts.
            self._reconnect()
        waiting = await env.store.read(partial(self._read_waiting, device=device))
        named_ids = _find_ids(waiting, request.show, device)
        named = [stored for cid, stored in waiting.items() if cid in named_ids]
        sizes = accumulate(_text_bytes(stored.record) or 0 for stored in named)
        shown = {
            stored.record.id: stored
            for stored, total in zip(named, sizes, strict=True)
            if total <= _MAX_SHOWN_BYTES
        }
        await asyncio.gather(
            *(self._fetch(stored, _FETCH_SECONDS) for stored in shown.values() if _text_bytes(stored.record))
        )

        def describe(db: sqlite3.Connection, stored: StoredRecord) -> WithheldChange:
            change = self._describe(db, stored)
            if stored.record.id in shown:
                return self._with_text(db, change, stored.record)
            if stored.record.id in named_ids:
                return replace(change, remark=_TOO_MUCH_TEXT, unreadable=True)
            return change

        changes = await env.store.read(lambda db: tuple(describe(db, stored) for stored in waiting.values()))
        return DeviceReview(own_device.id, own_device.name, changes)

    async def preview(self, ref: str) -> DeviceReview:
        """Describe the first few changes that wait."""
        own_device = find_device((await self._devices.devices()).devices, ref)

        def describe(db: sqlite3.Connection) -> tuple[WithheldChange, ...]:
            waiting = self._read_waiting(db, DeviceId(bytes.fromhex(own_device.id)), _PREVIEWED_CHANGES)
            return tuple(self._describe(db, stored) for stored in waiting.values())

        return DeviceReview(own_device.id, own_device.name, await self._env.store.read(describe))

    async def count_waiting(self) -> dict[str, int]:
        """Count the changes that wait for the user's answer, by the id of their device."""
        counts = await self._env.store.read(count_asked)
        me = self._env.keys.author
        return {device.hex(): number for (author, device), number in counts.items() if author == me}

    async def alerts(self) -> list[Alert]:
        """Ask the user about her own pending changes, and tell her of those that she holds for others."""
        view = self._people.view
        alerts = []
        for (author, device), number in (await self._env.store.read(count_asked)).items():
            changes = count(number, "change")
            has_room = await self._env.store.read(partial(has_room_for_pending, author=author))
            ending = "" if has_room else "; there is no room for further ones until then"
            if author == view.me:
                name = find_device((await self._devices.devices()).devices, device.hex()).name
                text = f"{changes} from your removed computer {name!r} turned up, hidden until you answer"
                alerts.append(AlertKind.UNCONFIRMED.fault(text + ending, device=device.hex()[:16]))
            elif author in view.friends_and_colleagues:
                name = view.label(author)
                text = f"you hold {changes} from a removed computer of {name}, hidden until {name} answers"
                alerts.append(AlertKind.HOLDS_UNCONFIRMED.note(text + ending))
        return alerts

    def _read_waiting(
        self, db: sqlite3.Connection, device: DeviceId, limit: int | None = None
    ) -> dict[Cid, StoredRecord]:
        rows = islice(asked_rows(db, self._env.keys.author, device).items(), limit)
        return {cid: stored for cid, rowid in rows if (stored := get_by_rowid(db, rowid))}

    def _find_answered(
        self, db: sqlite3.Connection, device: DeviceId, request: ReviewRequest
    ) -> tuple[set[Cid], set[Cid]]:
        waiting = asked_rows(db, self._env.keys.author, device)
        mine = _find_ids(waiting, request.mine, device)
        not_mine = _find_ids(waiting, request.not_mine, device)
        if mine & not_mine:
            raise DomainError(ErrorCode.BAD_REQUEST, "a change has both answers", "give it one of them")
        return mine, not_mine

    def _write_answer(
        self, db: sqlite3.Connection, key: Ed25519Key, device: DeviceId, request: ReviewRequest
    ) -> list[Record]:
        me = self._env.keys.author
        mine, not_mine = self._find_answered(db, device, request)
        not_mine |= {part.id for part in parts_of(db, me, device, not_mine)}
        rows = asked_rows(db, me, device)
        kept = [read_writing(db, rows[cid]) for cid in mine - not_mine]
        # She cannot judge an ancestry record, so this device writes those that her versions need anew.
        ancestry_records = [
            part for part in parts_of(db, me, device, mine - not_mine) if is_ancestry_record(part)
        ]
        for ancestry_record in ancestry_records:
            queue_for_ancestry_records(db, ancestry_record.item_id)
        own_records = OwnRecords(db, self._env)
        for record in answer_records(
            key,
            device,
            mine=[record.id for writing in kept for record in (writing.record, *writing.seals)],
            not_mine=[*not_mine, *(ancestry_record.id for ancestry_record in ancestry_records)],
            # The time tells the parts of one answer from those of another.
            time=max(self._env.now(), (removed_at(db, me, device) or 0) + 1),
        ):
            own_records.store(record)
        take_pending_keys(db, me, [key])
        return own_records.to_announce

    def _describe(self, db: sqlite3.Connection, stored: StoredRecord) -> WithheldChange:
        record = stored.record
        subject = record if record.is_item else _find_subject(db, record)
        return WithheldChange(
            id=cid_text(record.id),
            what=_describe_act(record),
            title=title_of(subject or record) or read_placement(record).folder or "",
            readers=audience_label(self._people.view, record.audience or "public"),
            time=record.time,
            received=stored.received,
            deletes=is_deletion(record),
            unreadable=not _is_readable(db, stored),
        )

    def _with_text(self, db: sqlite3.Connection, change: WithheldChange, record: Record) -> WithheldChange:
        read = partial(read_text, db, self._env.store.files, max_bytes=_MAX_TEXT_BYTES)
        body = record.body
        if not isinstance(body, Item):
            text = _inline_text(record)
            return replace(change, text=text) if text else replace(change, remark="it has no text to show")
        if body.tags:
            change = replace(change, remark=_describe_tags(body.tags))
        if body.payload is None:
            return replace(change, text=body.url or body.title)
        if _text_bytes(record) is None:
            return replace(change, remark=f"a file of {size(body.payload.size)}")
        text = read(record)
        if text is None:
            return replace(change, remark="no connected computer has its text", unreadable=True)
        base = next((base for cid in record.replaces if (base := _find_record(db, cid))), None)
        before = read(base) if base else None
        try:
            diff = None if before is None else unified_diff(before, text, ("before", "after"))
        except TooDifferent:
            diff = None
        return replace(change, diff=diff) if diff else replace(change, text=text)


def _find_ids(waiting: Mapping[Cid, object], refs: Iterable[str], device: DeviceId) -> set[Cid]:
    """Resolve whole ids, and the beginnings that lists show."""
    ids_by_text = {cid_text(cid): cid for cid in waiting}
    found = set()
    for ref in refs:
        matches = [ids_by_text[ref]] if ref in ids_by_text else _match_beginning(ids_by_text, ref)
        if len(matches) != 1:
            raise DomainError(
                ErrorCode.NO_SUCH_ITEM,
                f"{ref[:80]!r} names no single change that waits for your answer",
                NextStep(Step.REVIEW_DEVICE, {"device": device.hex()[:16]}),
            )
        found.add(matches[0])
    return found


def _match_beginning(ids_by_text: Mapping[str, Cid], ref: str) -> list[Cid]:
    beginning = _ID_PREFIX + ref.removeprefix(_ID_PREFIX)
    is_long_enough = len(beginning) >= len(_ID_PREFIX) + _MIN_REF_CHARS
    return [cid for text, cid in ids_by_text.items() if is_long_enough and text.startswith(beginning)]


def _text_bytes(record: Record) -> int | None:
    """Return the size of a version's text, or None if it has none that can be shown."""
    payload = record.body.payload if isinstance(record.body, Item) else None
    return payload.size if payload and is_text(payload) and payload.size <= _MAX_TEXT_BYTES else None


def _inline_text(record: Record) -> str | None:
    """Put into words what a record other than a version contains, or return None if pkn cannot."""
    match record.body:
        case Comment(text=text):
            return text
        case Rating(value=value):
            return f"{value} of 5"
        case Tagging(tags=tags):
            return _describe_tags(tags)
        case Share(note=note):
            return note or "shared without a note"
    if record.kind == RELAYED:
        relayed = open_relayed(record)
        return _inline_text(relayed.remark) if relayed else None
    if record.kind == PLACE:
        placement = read_placement(record)
        settings = {"folder": placement.path, "title": placement.title, "position": placement.rank}
        return "\n".join(f"{name}: {value}" for name, value in settings.items() if value is not None)
    if record.kind == HIDDEN:
        page = decode_saved_page([record.extra])
        comments = b"\n".join(text for _, text in read_insertions([record])).decode(errors="replace")
        return "\n".join(filter(None, (part_text(record), page.text if page else None, comments))) or None
    return None


def _describe_tags(tags: Iterable[str]) -> str:
    return f"tags: {', '.join(tags) or 'none'}"


def _is_readable(db: sqlite3.Connection, stored: StoredRecord) -> bool:
    body = stored.record.body
    if not isinstance(body, Item):
        return is_deletion(stored.record) or _inline_text(stored.record) is not None
    if body.payload is None:
        return True
    return _text_bytes(stored.record) is not None and read_writing(db, stored.rowid).is_complete


def _find_record(db: sqlite3.Connection, cid: Cid) -> Record | None:
    stored = get_record(db, cid)
    return stored.record if stored else find_pending(db, cid)


def _find_subject(db: sqlite3.Connection, record: Record) -> Record | None:
    """Find the item or comment that a record is about."""
    if record.item is None:
        return None
    version = current_version(db, record.item)
    return version.record if version else _find_record(db, record.item)


def _describe_act(record: Record) -> str:
    if is_move_notice(record):
        return "move to other readers"
    if record.is_item:
        return "edit" if record.item else f"new {record.kind}"
    if is_recognised_part(record):
        return "recognised words"
    if is_ancestry_record(record):
        return "link between versions"
    if record.kind != PLACE:
        return _WORDS_BY_KIND.get(record.kind, record.kind)
    trash = read_placement(record).trash
    if trash is None:
        return "move"
    return "move to the trash" if trash else "return from the trash"
