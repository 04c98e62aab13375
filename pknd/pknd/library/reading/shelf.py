"""Quick-access lists: the user's favourite and recently viewed pages, and a team's pinned pages."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import asdict, field
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.shelf import Marks, Shelved
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.paths import TOP
from pkn_protocol.records.places import Placement
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.base.wakeup import Wakeup
from pknd.library.contents.document_excerpts import excerpt_here
from pknd.library.editing.filing import set_folders
from pknd.library.publishing.publisher import Publisher
from pknd.library.references import find_item
from pknd.social.circles.read_only import check_writer, only_reads
from pknd.social.trust.audiences import audience_label, find_circle
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.environment import Environment
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.records.audience_changes import present_id
from pknd.storage.store.records.folder_settings import setting_of, settings_in
from pknd.storage.store.records.lookup import Filter, filter_clauses, get_row
from pknd.storage.store.records.places import key_path
from pknd.storage.store.records.states import OF_ITEM, state_of
from pknd.storage.store.settings import SHELF

PINS, TEMPLATES = "/.pinned", "/.templates"
"""An item is a pin or template while the folder `<path>/<item id>` has a title (SPEC, Pages, The tree)."""
MAX_FAVOURITES, MAX_VIEWED_PAGES = 100, 50
_MAX_MARKED_PAGES = {PINS: 24, TEMPLATES: 100}
_SAVE_SECONDS = 30.0
"""Delay for saving page views in one batch. Each commit syncs the disk and wakes all open browser tabs."""
_VISIT_MS = 30 * 60_000
"""A longer pause between two views of a circle's home page starts a new visit."""


@dataclass(slots=True)
class _ShelfState:
    """The user's saved favourites, viewed pages and visit times. Holds no titles, which may be erased."""

    favourites: list[Cid] = field(default_factory=list)
    viewed: list[Cid] = field(default_factory=list)
    visits: dict[str, list[int]] = field(default_factory=dict)
    """For each circle: when the previous visit ended, and the time of the last view in the latest visit."""


class Shelf:
    """Service for a circle's pinned pages, and for the user's favourites and recently viewed pages.

    Pins are shared with the circle's members. Favourites and views stay on this machine.
    """

    def __init__(self, env: Environment, publisher: Publisher) -> None:
        self._env = env
        self._publisher = publisher
        self._kept: _ShelfState | None = None
        self._changed = Wakeup()
        self._starring = asyncio.Lock()

    async def run(self) -> None:
        while True:
            await self._changed.wait(gather=_SAVE_SECONDS)
            with suppress(DiskFull):
                await self._save(await self._loaded())

    async def close(self) -> None:
        if self._changed.is_set():
            # A full or damaged store must not hold up the stop.
            with suppress(Exception):
                await self._save(await self._loaded())

    async def favourites(self) -> list[Shelved]:
        return await self.shown((await self._loaded()).favourites)

    async def viewed(self, limit: int = MAX_VIEWED_PAGES) -> list[Shelved]:
        """List the pages that the user opened, the most recent first."""
        return (await self.shown((await self._loaded()).viewed))[:limit]

    async def note_view(self, item: str) -> None:
        kept, cid = await self._loaded(), parse_cid(item)
        kept.viewed = list(dict.fromkeys((cid, *kept.viewed)))[:MAX_VIEWED_PAGES]
        self._changed.set()

    async def visit(self, circle: str, *, is_seen: bool) -> int | None:
        """Return when the user's previous visit to a circle's home page ended, or None if there was none.

        If `is_seen`, also record that the user views that page now.
        """
        kept, now = await self._loaded(), self._env.now()
        audience = find_circle(self._publisher.people, circle).id
        before, latest = kept.visits.get(audience, (0, 0))
        before = latest if now - latest > _VISIT_MS else before
        if is_seen:
            kept.visits[audience] = [before, now]
            self._changed.set()
        return before or None

    async def marks(self, item: str) -> Marks:
        favourites, view, cid = (
            tuple((await self._loaded()).favourites),
            self._publisher.people,
            parse_cid(item),
        )

        def work(db: sqlite3.Connection) -> Marks:
            is_favourite = cid in favourites or any(present_id(db, one) == cid for one in favourites)
            circle = state_of(db, cid).circle
            if circle is None or circle not in view.circles:
                return Marks(item, is_favourite)
            is_pinned = bool(setting_of(db, circle, f"{PINS}/{item}").title)
            is_template = bool(setting_of(db, circle, f"{TEMPLATES}/{item}").title)
            pins_in = None if only_reads(view, circle) else audience_label(view, circle)
            return Marks(item, is_favourite, is_pinned, is_template, pins_in)

        return await self._env.store.read(work)

    async def star(self, ref: str, *, wanted: bool) -> Marks:
        """Add a favourite or remove it. Raises DomainError if there are too many."""
        kept = await self._loaded()
        item = await self._env.store.read(lambda db: find_item(db, ref).record.item_id)

        def work(db: sqlite3.Connection) -> list[Cid]:
            others = [one for one in kept.favourites if present_id(db, one) != item]
            if wanted and len(others) >= MAX_FAVOURITES:
                # Until now they were kept, since a page can come back from the trash.
                others = [one for one in others if self._read(db, [one])]
            if wanted and len(others) >= MAX_FAVOURITES:
                message = f"you already have {MAX_FAVOURITES} favourites, the maximum"
                raise DomainError(ErrorCode.CONFLICT, message, "remove one first")
            return [*others, item] if wanted else others

        async with self._starring:
            kept.favourites = await self._env.store.read(work)
            await self._save(kept)
        return await self.marks(cid_text(item))

    async def pinned(self, circle: str) -> list[Shelved]:
        """List a circle's pinned pages in the order of pinning."""
        audience = find_circle(self._publisher.people, circle).id
        return await self._env.store.read(lambda db: self._pinned(db, audience, PINS))

    async def templates(self, circle: str) -> list[Shelved]:
        """List a circle's templates by title. Those of a section's team follow."""
        found: list[Shelved] = []
        for audience in self.template_sources(circle).values():
            marked = await self._env.store.read(partial(self._pinned, circle=audience, among=TEMPLATES))
            found += sorted(marked, key=lambda one: one.title.casefold())
        return found

    def template_sources(self, circle: str) -> dict[str, str]:
        """Map names to ids for the circles that all members of one can read: itself, and a section's team."""
        view = self._publisher.people
        own = find_circle(view, circle).id
        teams = (team for team in view.circles if any(one.id == own for one in view.sections_of(team)))
        return {audience_label(view, one): one for one in (own, *teams)}

    async def pin(self, ref: str, *, wanted: bool, among: str = PINS) -> Marks:
        """Pin a page for its whole circle, or unpin it if not `wanted`.

        With `among=TEMPLATES`, mark or unmark the page as a template instead.
        """
        view, mark = self._publisher.people, "pin" if among == PINS else "template"

        def work(db: sqlite3.Connection) -> tuple[str, str]:
            state = state_of(db, find_item(db, ref).record.item_id)
            if state.circle is None or state.circle not in view.circles:
                raise DomainError(ErrorCode.BAD_REQUEST, f"only a page of your team can be a {mark}")
            check_writer(view, state.circle)
            if wanted and state.is_trashed:
                raise DomainError(ErrorCode.CONFLICT, "it is in the trash", "restore it first")
            others = [one for one in self._pinned(db, state.circle, among) if one.id != cid_text(state.item)]
            if wanted and len(others) >= _MAX_MARKED_PAGES[among]:
                message = f"the team already has {_MAX_MARKED_PAGES[among]} {mark}s, the maximum"
                raise DomainError(ErrorCode.CONFLICT, message, "remove one first")
            return state.circle, cid_text(state.item)

        circle, item = await self._env.store.read(work)
        path = f"{among}/{item}"
        setting = {(circle, path): Placement(folder=path, title="pinned" if wanted else "")}
        if await set_folders(self._env.store, self._publisher, setting):
            message = f"the {mark} was last changed at a time ahead of this computer's clock"
            raise DomainError(ErrorCode.CONFLICT, message, "try again later")
        return await self.marks(item)

    def _pinned(self, db: sqlite3.Connection, circle: str, among: str) -> list[Shelved]:
        ids = []
        for name, one in sorted(settings_in(db, circle, among).items(), key=lambda pair: pair[1].titled):
            with suppress(ValueError):
                ids += [parse_cid(name)] if one.title else []
        # A page that has been with other readers has a new id, by which its old mark could not be removed.
        label, marked = audience_label(self._publisher.people, circle), set(map(cid_text, ids))
        found = [one for one in self._read(db, ids) if one.audience == label and one.id in marked]
        return found[: _MAX_MARKED_PAGES[among]]

    async def shown(self, items: Iterable[Cid]) -> list[Shelved]:
        ids = tuple(items)
        return await self._env.store.read(lambda db: self._read(db, ids)) if ids else []

    def _read(self, db: sqlite3.Connection, items: Iterable[Cid]) -> list[Shelved]:
        """Load `items`, except any that are deleted, in the trash, or in a circle that the user has left."""
        view, found = self._publisher.people, {}
        clause, values = filter_clauses(Filter(now=self._env.now()))
        columns = "record.item, title, kind, circle, audience, folder, record.rowid"
        query = f"SELECT {columns} FROM {OF_ITEM} AND live AND {clause}"  # noqa: S608
        for cid in items:
            row = db.execute(query, (cid, *values)).fetchone()
            row = row or db.execute(query, (present_id(db, cid), *values)).fetchone()
            if row is not None and (row[3] is None or row[3] in view.circles):
                item, title, kind, _, audience, folder, rowid = row
                label, path = audience_label(view, audience or PUBLIC), key_path(folder or TOP)
                excerpt = excerpt_here(db, held) if (held := get_row(db, rowid)) else ""
                found[item] = Shelved(cid_text(item), title, kind, label, path, excerpt)
        return list(found.values())

    async def _loaded(self) -> _ShelfState:
        if self._kept is None:
            stored = await self._env.store.read(SHELF.get)
            self._kept = self._kept or _ShelfState(**(stored or {}))
        return self._kept

    async def _save(self, kept: _ShelfState) -> None:
        data = asdict(kept)
        await self._env.store.write(lambda db: SHELF.put(db, data), quiet=True)
