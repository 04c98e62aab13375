"""Items whose files are gone: they go into the trash, and return with their files."""

import sqlite3
from collections.abc import Collection, Iterable, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import replace
from functools import partial

from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.readers import RestoreRequest
from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.steps import joined
from pkn_protocol.control.work import FailedFile, GoneFile
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.places import Placement
from pkn_protocol.values import value_class
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import format_path
from pknd.items.deleting.plans import has_other_authors
from pknd.items.publishing.attachments import AttachmentPlan
from pknd.items.publishing.publisher import Publisher
from pknd.items.sources.folder_choices import FolderChoices
from pknd.items.sources.marks import UnmarkedFile
from pknd.items.sources.planning import FilePlan
from pknd.items.trash.adding import Trasher
from pknd.items.trash.restoring import Restorer
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.versions import refresh_item
from pknd.storage.store.records.lookup import stored_versions
from pknd.storage.store.sources.gone_files import select_live, set_fate
from pknd.storage.store.sources.source_files import (
    Fate,
    GoneCause,
    Source,
    move_source,
    path_of,
    put_sources,
    sources_of,
)


@value_class
class Pruned:
    """The files whose items went into the trash, and those whose items stay."""

    trashed: Sequence[Source] = ()
    staying: Sequence[Source] = ()
    failed: Sequence[FailedFile] = ()


def describe_gone(db: sqlite3.Connection, sources: Iterable[Source]) -> tuple[GoneFile, ...]:
    return tuple(
        GoneFile(
            format_path(source.path),
            cid_text(source.item),
            state_of(db, source.item).circle is not None,
            source.cause.label if source.cause else "",
        )
        for source in sources
    )


def split_by_writers(db: sqlite3.Connection, people: PeopleView, sources: Iterable[Source]) -> Pruned:
    """Let the items go into the trash that only the user has written. The others stay."""
    own, shared = list[Source](), list[Source]()
    for source in select_live(db, sources):
        state = state_of(db, source.item)
        writers = {version.record.author for version in stored_versions(db, source.item) if version.shown}
        is_own = writers | {state.creator} == {people.me} and not has_other_authors(db, people, state)
        (own if is_own else shared).append(source)
    return Pruned(own, shared)


def returns_from_trash(db: sqlite3.Connection, source: Source | None) -> bool:
    """Tell whether a file's item has to leave the trash before the file can be imported."""
    if source is None or not source.gone:
        return False
    state = state_of(db, source.item)
    return state.waits_for_file or state.is_in_own_trash


class Pruner:
    """Service that carries out the fates of items whose files are gone. Hold the importer's `write_lock`."""

    def __init__(self, env: Environment, publisher: Publisher, trasher: Trasher, restorer: Restorer) -> None:
        self._env = env
        self._publisher = publisher
        self._trasher = trasher
        self._restorer = restorer

    async def set_fate(self, sources: Iterable[Source], fate: Fate) -> None:
        changing = [source for source in sources if source.fate is not fate]

        def write(db: sqlite3.Connection) -> None:
            set_fate(db, [source.item for source in changing], fate, self._env.now())
            for source in changing:
                if Fate.ASKED in (fate, source.fate):
                    refresh_item(db, source.item)

        if changing:
            await self._env.store.write(write)

    async def trash_own(self, sources: Sequence[Source]) -> Pruned:
        """Trash the items on which nobody else has written."""
        people = self._publisher.people
        planned = await self._env.store.read(lambda db: split_by_writers(db, people, sources))
        done = await self.trash(planned.trashed)
        return replace(done, staying=[*planned.staying, *done.staying])

    async def trash(self, sources: Sequence[Source]) -> Pruned:
        """Put the items of gone files into the trash that each has."""
        if not sources:
            return Pruned()
        store = self._env.store
        states = await store.read(lambda db: [state_of(db, source.item) for source in sources])
        placements = {
            source.item: Placement(state.heads, is_fileless=True, is_barred=source.cause is not None)
            for source, state in zip(sources, states, strict=True)
        }
        hidden_notes = {file.item for file in sources if file.cause in (GoneCause.MARKED, GoneCause.IGNORED)}
        spare = partial(self._spare_attachment, hidden_notes)
        reasons = {}
        problem = ""
        try:
            async for step in self._trasher.trash_items(placements, spare):
                if isinstance(step, UnmovedItem):
                    reasons[step.id] = step.reason
        except DomainError as error:
            problem = error.line()
        staying = await store.read(partial(select_live, sources=sources))
        staying_items = {source.item for source in staying}
        trashed = [source for source in sources if source.item not in staying_items]
        await self.set_fate(trashed, Fate.SETTLED)
        failed = [
            FailedFile(
                format_path(source.path),
                joined("its item stays", reasons.get(cid_text(source.item), problem), ": "),
            )
            for source in staying
        ]
        return Pruned(trashed, staying, failed)

    def _spare_attachment(
        self, hidden_notes: AbstractSet[Cid], db: sqlite3.Connection, plan: AttachmentPlan
    ) -> AttachmentPlan:
        """Keep a picture that has a file of its own, even a missing one, which may only have moved.

        Without its note, the picture has at most its folder's readers. It has none if the note
        is among the `hidden_notes`, whose files are marked or ignored.
        """
        path = path_of(db, plan.stored.record.item_id)
        if plan.new_audience is not None or path is None:
            return plan
        choice = FolderChoices(db).find(path.parent)
        is_wider = widens_audience(
            choice.audience if choice else PRIVATE, plan.audience, self._publisher.people
        )
        is_private = is_wider or not hidden_notes.isdisjoint(plan.deleted_pages)
        return replace(plan, new_audience=PRIVATE if is_private else plan.audience, to_trash=False)

    async def reinstate(self, unmarked: Sequence[UnmarkedFile]) -> None:
        """Give files back the items that their marks took. Their items since then go into the trash."""
        store = self._env.store
        trashed = await store.read(
            lambda db: [item for *_, item in unmarked if state_of(db, item).is_trashed]
        )
        async for step in self._restorer.restore_many(trashed, RestoreRequest(confirmed=True)):
            if isinstance(step, UnmovedItem):
                log.event("trash.not_restored", LogLevel.WARNING, item=step.id)

        def rebind(db: sqlite3.Connection) -> list[Source]:
            replaced = []
            for source, new_file, item in unmarked:
                for marked in select_live(db, sources_of(db, item)):
                    move_source(db, source.path, new_file.path)
                    # Without a digest the file counts as changed, so the item gets its present text.
                    file = replace(new_file, digest=b"", mentions=None)
                    put_sources(db, [Source(file, item, marked.record)])
                    refresh_item(db, item)
                    replaced.append(replace(source, cause=GoneCause.MARKED))
            return replaced

        if unmarked:
            await self.trash(await store.write(rebind))

    async def restore(self, plans: Collection[FilePlan]) -> None:
        """Bring back the items of returning files.

        If a file names other readers now, its item returns as a private one. So neither its former readers
        get it for a moment, nor the new ones its former text.
        """
        for is_private in (False, True):
            items = [plan.source.item for plan in plans if plan.source and bool(plan.left) == is_private]
            states = [await self._env.store.read(partial(state_of, item=item)) for item in items]
            # A note's copy is to link to the copies of its pictures.
            items = [state.item for state in sorted(states, key=lambda state: state.kind != "file")]
            request = RestoreRequest(confirmed=True, private=is_private)
            async for step in self._restorer.restore_many(items, request):
                if isinstance(step, UnmovedItem):
                    log.event("trash.not_restored", LogLevel.WARNING, item=step.id)
