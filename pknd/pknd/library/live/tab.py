"""One editor tab in a browser: the events sent to it, and the edits and cursor positions it submits."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import takewhile
from typing import Any

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.live import batches as b
from pkn_protocol.live.tree import StepTree
from pkn_protocol.records.ids import AuthorId, cid_text, did_key
from pknd.base.errors import DomainError
from pknd.base.wakeup import Wakeup
from pknd.library.live.room import Room

Event = dict[str, Any]


def from_hex(text: object, size: int) -> bytes:
    if isinstance(text, str) and len(text) == 2 * size and not text.strip("0123456789abcdef"):
        return bytes.fromhex(text)
    raise DomainError(ErrorCode.BAD_REQUEST, f"{2 * size} hexadecimal digits are expected")


def _checked_text(text: object, most: int) -> str:
    try:
        if isinstance(text, str) and len(text.encode()) <= most:
            return text
    except UnicodeError:
        raise DomainError(ErrorCode.BAD_REQUEST, "the change is no valid text") from None
    raise DomainError(ErrorCode.TOO_LARGE, "the change is too large to share at once")


class Tab:
    def __init__(self, room: Room, tab: bytes) -> None:
        self.room, self.id, self.wakeup = room, tab, Wakeup()
        self._tree: StepTree | None = None
        self._head = b""
        self._loose: tuple[bytes, bytes | None] | None = None
        self._people: Event | None = None
        self._earlier: list[tuple[StepTree, int, list[Event]]] = []

    async def events(self) -> AsyncIterator[Event]:
        """Yield events for what has changed since the last event, once the draft is saved to disk."""
        room = self.room
        while room.ended is None and room.tabs.get(self.id) is self.wakeup:
            if events := list(self._changes()):
                await room.save()
            for event in events:
                yield event
            await self.wakeup.wait()
        if room.ended is not None:
            yield {"type": "ended", "reason": room.ended}

    def offer(self, head: str, batches: Sequence[object]) -> None:
        """Submit the tab's new edits to the shared draft. `head` is the id of the last edit the tab knows.

        Accepted edits come back through `events`. If another tab's edits came first, no error is raised.
        The draft then moves on without the submitted edits.
        """
        if not isinstance(batches, list | tuple) or not 0 < len(batches) <= b.MAX_RUN_BATCHES:
            raise DomainError(ErrorCode.BAD_REQUEST, f"1 to {b.MAX_RUN_BATCHES} batches are expected")
        self._offer(head, [self._batch(one) for one in batches])

    def join(self, key: str, head: str, steps: str) -> None:
        """Merge the older draft with id `key` into the current draft, after the edit with id `head`.

        `steps` are the changes that the browser computed for the merge. They reuse the ids of the older
        draft's last edits, so those edits count as merged.
        """
        known = self.room.known()
        for draft in self.room.earlier():
            if draft.tree.head.hex() == key:
                last = {one.tab: one for one in draft.tree.batches(draft.tree.line) if not one.is_in(known)}
                # The user has seen the difference, so the steps count as hers.
                me = self.room.colleagues.me.author
                gone = {tab for tab in last if self.room.is_discarded(draft.tree, tab)}
                batches = sorted(last.values(), key=lambda one: (one.author != me, one.tab in gone))
                first, *others = (replace(one, steps="") for one in batches[: b.MAX_RUN_BATCHES])
                self._offer(head, [replace(first, steps=_checked_text(steps, b.MAX_STEP_BYTES)), *others])
                return

    def point(self, cursor: str) -> None:
        self.room.session.move_cursor(self.id, _checked_text(cursor, b.MAX_CURSOR_BYTES))
        self.room.advance()

    async def forget(self, key: str) -> None:
        """Delete this machine's copy of the draft with id `key`. Raises DomainError if others use it."""
        room = self.room
        drafts = {one.tree.head.hex(): one for one in room.earlier()}
        if room.current is not None:
            drafts[room.current.tree.key.hex()] = room.current
        if (draft := drafts.get(key)) is None:
            return
        if draft is room.current and room.session.peers:
            raise DomainError(ErrorCode.CONFLICT, "others are writing in this draft, so it stays")
        await room.forget(draft)

    def _offer(self, head: str, batches: Sequence[b.Batch]) -> None:
        room, parent = self.room, from_hex(head, b.NAME_BYTES)
        if room.current is None or room.ended is not None:
            return
        if sum(one.size for one in batches) > b.MAX_RUN_BYTES:
            raise DomainError(ErrorCode.TOO_LARGE, "the change is too large to share at once")
        if not room.current.tree.has_room(batches):
            raise DomainError(ErrorCode.TOO_LARGE, "the shared draft is full", "publish it, then go on")
        room.current.was_open = room.current.has_own = True
        room.session.offer(self.id, parent, batches)
        room.advance()

    def _batch(self, given: object) -> b.Batch:
        fields = given if isinstance(given, dict) else {}
        tab, seq = from_hex(fields.get("tab"), b.TAB_BYTES), fields.get("seq")
        if type(seq) is not int or not 0 < seq <= b.MAX_SEQ:
            raise DomainError(ErrorCode.BAD_REQUEST, "a batch needs a positive number")
        # A batch that is carried over keeps its author.
        tree = self.room.session.tree
        author = (tree and tree.authors.get(tab)) or self.room.colleagues.me.author
        return b.Batch(tab, seq, author, _checked_text(fields.get("steps"), b.MAX_STEP_BYTES))

    def _changes(self) -> Iterator[Event]:
        if (tree := self.room.session.tree) is None:
            return
        if tree is not self._tree:
            self._tree, self._head = tree, b""
            versions, held = list(map(cid_text, tree.start.versions)), [one.hex() for one in self.room.keys]
            yield {"type": "draft", **_start(tree), "versions": versions, "held": held}
        if tree.head != self._head:
            keep = tree.find_fork(self._head)[0]
            self._head = tree.head
            batches = _batches(tree.batches(tree.line[keep:]))
            yield {"type": "batches", "keep": keep, "batches": batches, "head": tree.head.hex()}
        if (loose := (tree.head, tree.find_unmerged_tip())) != self._loose:
            self._loose = loose
            if loose[1] is not None:
                keep, names = tree.find_fork(loose[1])
                yield {"type": "loose", "keep": keep, "batches": _batches(tree.batches(names))}
        if (people := self._company(tree)) != self._people:
            self._people = people
            yield people
        yield from self._earlier_drafts()

    def _company(self, tree: StepTree) -> Event:
        room = self.room
        present = [one.writer for one in room.colleagues.writing(room.item)]
        cursors = (one for one in room.session.cursors.values() if one.place and one.writer in present)
        return {
            "type": "people",
            "behind": room.is_behind,
            "peers": bool(room.session.peers),
            "typists": list(self._typists(tree, {one.author for one in present})),
            "people": [
                {**self._person(one), "own": one == room.colleagues.me.author}
                for one in dict.fromkeys(writer.author for writer in present)
            ],
            "cursors": [
                {"tab": one.tab.hex(), **self._person(one.writer.author), "cursor": one.place}
                for one in cursors
                if one.tab != self.id
            ],
        }

    def _typists(self, tree: StepTree, present: Collection[AuthorId]) -> Iterator[Event]:
        """Describe the tabs with unpublished batches. Those numbered up to `after` are published."""
        room, published = self.room, self.room.page.published
        for tab, seq in tree.clock.items():
            if seq > (after := published.get(tab, 0)) and (author := tree.author_of_tab(tab)) is not None:
                is_own = author == room.colleagues.me.author
                is_absent = not is_own and (author not in present or seq <= room.inherited.get(tab, 0))
                is_discarded = room.is_discarded(tree, tab)
                yield self._person(author) | {
                    "tab": tab.hex(),
                    "after": after,
                    "own": is_own,
                    # The user may have gone on with her own words in another draft, so she is asked.
                    "absent": is_absent or is_discarded,
                    "discarded": is_discarded and not is_own,
                }

    def _person(self, author: AuthorId) -> Event:
        return {"id": did_key(author), "name": self.room.people.view.name(author)[0]}

    def _earlier_drafts(self) -> Iterator[Event]:
        drafts = self.room.earlier()
        known = self.room.known() if drafts else {}
        counts = [(one.tree, _leading(one.tree, known), list(self._typists(one.tree, ()))) for one in drafts]
        if counts != self._earlier:
            self._earlier = counts
            # An earlier draft may have the start of the current one, so its head serves as its key.
            shapes = [
                _start(tree)
                | {"key": tree.head.hex()}
                | {"batches": _batches(tree.batches(tree.line)), "known": count}
                | {"time": one.time, "ask": not one.was_open}
                | {"writers": sorted({by["name"] for by in typists if not (by["own"] or by["discarded"])})}
                | {"discarded": [by for by in typists if by["discarded"]]}
                for one, (tree, count, typists) in zip(drafts, counts, strict=True)
            ]
            yield {"type": "earlier", "drafts": shapes}


def _leading(tree: StepTree, known: b.Clock) -> int:
    return len(list(takewhile(lambda one: one.is_in(known), tree.batches(tree.line))))


def _start(tree: StepTree) -> Event:
    start = tree.start
    return {"key": tree.key.hex(), "title": start.title, "tags": list(start.tags), "text": start.text}


def _batches(batches: Iterable[b.Batch]) -> list[Event]:
    batches = list(batches)
    ids = {author: did_key(author) for author in {one.author for one in batches}}
    return [
        {"tab": one.tab.hex(), "seq": one.seq, "by": ids[one.author], "steps": one.steps} for one in batches
    ]
