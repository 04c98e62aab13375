"""Bringing items back from any trash. They return as the same items, unless they are withdrawn."""

import sqlite3
from collections import Counter
from collections.abc import AsyncGenerator, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.amounts import count
from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.readers import ReadersRequest, Restored, RestoreRequest
from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.work import Progress
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.batches import BATCH_BYTES
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.places import Placement
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.items.audience_changes.service import AudienceChanger
from pknd.items.audience_changes.wording import audience_with_members, describe_restored_readers
from pknd.items.links.companion_files import trashed_transcripts
from pknd.items.publishing.attachments import narrow_audience, trashed_attachments
from pknd.items.publishing.trashed_parts import narrowed_by_trashing, parts_to_restore, trashed_parts
from pknd.items.reading.folders import Folders
from pknd.items.references import find_item, find_with_state, resolve_trashed_title
from pknd.items.service import Items
from pknd.items.sources.renamed_tags import TagRenaming, tag_renamings
from pknd.items.tagging import Tagger
from pknd.items.versions.editors import check_not_ended
from pknd.social.circles.members.read_only import check_writer
from pknd.social.trust.audiences import check_widening, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.states import state_of


class Restorer:
    """Service that restores items, with their attachments."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        items: Items,
        folders: Folders,
        changer: AudienceChanger,
        tagger: Tagger,
    ) -> None:
        self._env = env
        self._people = people
        self._items = items
        self._folders = folders
        self._changer = changer
        self._tagger = tagger

    async def restore(self, ref: str, request: RestoreRequest) -> Restored:
        """Bring one item back, by its reference or title. A recording brings its transcripts."""
        store = self._env.store
        _, state = await store.read(lambda db: find_with_state(db, resolve_trashed_title(db, ref)))
        transcripts = await store.read(partial(trashed_transcripts, recording=state))
        restored = await self._restore_one(state, request)
        for transcript in () if request.dry_run else transcripts:
            await self._restore_one(transcript, request)
        # A plan has lines only if somebody gets to read the item anew.
        lines = (
            f'its transcript "{file.text_merge.title}" goes along' for file in transcripts if restored.plan
        )
        return replace(restored, plan=(*restored.plan, *lines))

    async def _restore_one(self, state: ItemState, request: RestoreRequest) -> Restored:
        store = self._env.store
        title = repr(state.text_merge.title)
        if not state.is_trashed:
            raise DomainError(ErrorCode.CONFLICT, f"{title} is not in the trash")
        self.check(state, request)
        if _needs_copy(state, request):
            return await self._restore_as_copy(state, _audience_after(state, request), request)
        plan = await store.read(partial(self._describe, state=state))
        if request.dry_run:
            return Restored(plan)
        if state.is_hidden_from_readers:
            audience = state.audience or PUBLIC
            check_widening(self._people.view, title, PRIVATE, audience, confirmed=request.confirmed)
        async for step in self._restore_in_place([state], batch=None):
            if isinstance(step, UnmovedItem):
                raise DomainError(ErrorCode.CONFLICT, f"{step.title!r} is not restored: {step.reason}")
        head = await store.read(lambda db: find_item(db, cid_text(state.item)))
        return Restored(plan, await self._items.build_publish_reply(head.record, ()))

    def check(self, state: ItemState, request: RestoreRequest) -> None:
        """Raise DomainError unless the user may restore a trashed item as she asks."""
        view = self._people.view
        check_not_ended(state)
        check_writer(view, state.circle)
        if state.circle is None and state.owner != view.me:
            raise DomainError(ErrorCode.NOT_YOURS, "only its author can restore it")
        if request.private and not state.is_in_own_trash and state.audience != PRIVATE:
            problem = f"{state.text_merge.title!r} has kept its readers in the trash"
            raise DomainError(ErrorCode.CONFLICT, problem, "restore it, and then change them")

    async def restore_many(
        self, items: Sequence[Cid], request: RestoreRequest
    ) -> AsyncGenerator[Progress | UnmovedItem]:
        """Restore items in one act that the user has confirmed. Yield progress, and each item that stays."""
        states = await self._env.store.read(partial(_with_transcripts, items=items))
        copied = [state for state in states if _needs_copy(state, request)]
        same = [state for state in states if not _needs_copy(state, request)]
        async for step in self._restore_in_place(same, batch=self._env.random_bytes(BATCH_BYTES)):
            if isinstance(step, Progress):
                # Its total has the attachments too.
                yield Progress(step.done * len(same) // (step.total or 1), len(states))
            else:
                yield step
        for number, state in enumerate(copied, len(same)):
            yield Progress(number, len(states))
            try:
                await self._restore_as_copy(state, _audience_after(state, request), request)
            except DomainError as error:
                yield UnmovedItem(cid_text(state.item), state.text_merge.title, error.message)

    async def restore_files_of(self, items: Sequence[Cid]) -> None:
        """Restore the trashed files that current notes show, for no other readers than these have."""

        def find_files(db: sqlite3.Connection, item: Cid) -> tuple[ItemState, list[ItemState]]:
            return state_of(db, item), trashed_attachments(db, [item])

        for item in dict.fromkeys(items):
            note, files = await self._env.store.read(partial(find_files, item=item))
            for file in files:
                try:
                    await self._restore_file_for(note, file)
                except DomainError as error:
                    log.event(
                        "trash.not_restored", LogLevel.WARNING, item=cid_text(file.item), code=error.code
                    )

    async def _restore_file_for(self, note: ItemState, file: ItemState) -> None:
        request = RestoreRequest(confirmed=True)
        if not file.is_hidden_from_readers or file.audience == note.audience:
            await self.restore(cid_text(file.item), request)
            return
        note_audience = note.audience or PUBLIC
        has_new_readers = widens_audience(file.audience or PUBLIC, note_audience, self._people.view)
        await self._restore_as_copy(file, PRIVATE if has_new_readers else note_audience, request)

    async def describe_readers(self, items: Sequence[Cid]) -> tuple[str, ...]:
        """Say who would get to read these items again."""
        states = await self._read_states(items)
        counts = Counter(state.audience or PUBLIC for state in states if state.is_hidden_from_readers)
        view = self._people.view
        return tuple(
            f"{count(number, 'item')} will be for {audience_with_members(view, audience)}"
            for audience, number in sorted(counts.items())
        )

    def describe_copies(self, states: Sequence[ItemState], request: RestoreRequest) -> tuple[str, ...]:
        copies = count(number := sum(_needs_copy(state, request) for state in states), "item")
        text = f"{copies} will get a new reference, and former readers lose the old one with its comments"
        return (text,) if number else ()

    async def _read_states(self, items: Sequence[Cid]) -> list[ItemState]:
        return await self._env.store.read(lambda db: [state_of(db, item) for item in items])

    def _describe(self, db: sqlite3.Connection, state: ItemState) -> tuple[str, ...]:
        if not state.is_hidden_from_readers:
            return ()
        narrowed = (file for file, _ in narrowed_by_trashing(db, state))
        files = {part.item: part for part in (*trashed_parts(db, state), *narrowed) if part.heads}
        return tuple(describe_restored_readers(self._people.view, state, list(files.values())))

    async def _restore_in_place(
        self, states: Sequence[ItemState], *, batch: bytes | None
    ) -> AsyncGenerator[Progress | UnmovedItem]:
        """Restore items that keep their ids. Their parts come first, so that no note lacks its pictures."""
        store = self._env.store
        all_parts = await store.read(lambda db: [parts_to_restore(db, state) for state in states])
        same = [*(part for parts in all_parts for part in parts.same), *states]
        placements = dict.fromkeys((state.item for state in same), Placement(trash=(), batch=batch))
        async for step in self._folders.write_placements(placements):
            yield step
        narrowed = await store.read(lambda db: [list(narrowed_by_trashing(db, state)) for state in states])
        renamings = await store.read(tag_renamings)
        for note, parts, files in zip(states, all_parts, narrowed, strict=True):
            try:
                for file in parts.copied:
                    await self._give_file_to(note, file.item, file.audience or PUBLIC)
                for file, former_audience in files:
                    await self._give_file_to(note, file.item, former_audience)
                await self._rename_tags(note, note.item, renamings)
            except DomainError as error:
                reason = f"it is back, but its files or tags are not as they were: {error.message}"
                yield UnmovedItem(cid_text(note.item), note.text_merge.title, reason)

    async def _give_file_to(self, note: ItemState, item: Cid, former_audience: str) -> None:
        """Let a restored note's readers have a copy of its file, if they had the file before."""
        view = self._people.view
        file = await self._env.store.read(lambda db: state_of(db, current_item_id(db, item)))
        present_audience = PRIVATE if file.is_trashed else file.audience or PUBLIC
        audience = narrow_audience(former_audience, {note.audience or PUBLIC, present_audience}, view)
        if file.is_hidden_from_readers:
            await self._restore_as_copy(file, audience, RestoreRequest(confirmed=True))
        elif file.heads and widens_audience(present_audience, audience, view):
            request = ReadersRequest(audience, confirmed=True)
            await self._changer.change(cid_text(file.item), request, is_attached=file.is_attached)

    async def _restore_as_copy(self, state: ItemState, audience: str, request: RestoreRequest) -> Restored:
        """Restore an item under a new id. Its former readers are to delete the old one."""
        if request.dry_run and not state.is_withdrawn:
            return Restored()
        if not request.dry_run:
            await self._items.retracting.withdraw([state])
        restored = await self._changer.restore(state.item, audience, request)
        if restored.published is not None:
            renamings = await self._env.store.read(tag_renamings)
            await self._rename_tags(state, parse_cid(restored.published.item), renamings)
        return restored

    async def _rename_tags(self, trashed: ItemState, item: Cid, renamings: Sequence[TagRenaming]) -> None:
        """Let a restored item take the renamings of tags that it missed in the trash."""
        for time, old, new in renamings:
            if time > trashed.trash.time:
                try:
                    await self._tagger.rename(item, old, new)
                except DomainError as error:
                    if error.code != ErrorCode.NOT_YOURS:  # A colleague's tag was not hers to rename.
                        raise


def _with_transcripts(db: sqlite3.Connection, items: Sequence[Cid]) -> list[ItemState]:
    states = [state_of(db, item) for item in items]
    states += [file for state in states for file in trashed_transcripts(db, state)]
    return list({state.item: state for state in states}.values())


def _needs_copy(state: ItemState, request: RestoreRequest) -> bool:
    return state.is_withdrawn or (state.is_hidden_from_readers and request.private)


def _audience_after(state: ItemState, request: RestoreRequest) -> str:
    return PRIVATE if request.private else state.audience or PUBLIC
