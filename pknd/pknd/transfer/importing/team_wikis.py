"""The order, folder titles, pins and comments of a team's export, applied after its files are stored.

Each step only fills gaps. So a repeated import completes an interrupted one, and undoes nobody's work.
"""

from __future__ import annotations

import asyncio
import re
import sqlite3
from collections.abc import AsyncGenerator, Mapping
from contextlib import aclosing
from functools import partial

from pkn_protocol.control.work import FileNote, Progress
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.limits import TEXT_BYTES
from pkn_protocol.records.model import Comment
from pkn_protocol.records.paths import TOP, trail
from pkn_protocol.records.places import Placement
from pkn_protocol.records.quotes import RESOLVED, THREAD_MARK_TEXTS, quote_prefix
from pknd.base.errors import DomainError
from pknd.formats.capture.exports.conversion import key_of
from pknd.formats.capture.exports.team_index import TeamComment, TeamFile, TeamIndex
from pknd.formats.capture.syntax.comments import without_comments
from pknd.library.editing.filing import FolderChanges
from pknd.library.publishing.gate import UnsignedRecord
from pknd.library.publishing.preconditions import not_ended_or_erased
from pknd.library.publishing.publisher import Publisher
from pknd.library.reading.shelf import PINS_FOLDER, TEMPLATES_FOLDER
from pknd.library.remarks.quotes import to_record_quote
from pknd.library.remarks.service import validate_text
from pknd.storage.environment import Environment
from pknd.storage.store.records.folder_settings import OWN_TREE, folder_setting_of
from pknd.storage.store.records.remarks import first_version_id, remarks_on
from pknd.storage.store.records.states import state_of
from pknd.storage.store.settings import IMPORTED_COMMENT
from pknd.storage.store.sources.source_files import source_at
from pknd.transfer.importing.converted_exports import ConvertedExports, Export
from pknd.transfer.importing.ordering import apply_filing

_Pages = list[tuple[TeamFile, ItemState]]
_ITEM_ID = re.compile(r"bafyrei[a-z2-7]{52}")


async def restore_wikis(
    env: Environment, publisher: Publisher, converted: ConvertedExports, batch: bytes | None
) -> AsyncGenerator[Progress | FileNote, None]:
    for export in converted.exports:
        if (index := export.out.team) is None:
            continue
        pages = await env.store.read(partial(_stored, converted=converted, export=export, index=index))
        filing = await env.store.read(partial(_plan_tree, index=index, pages=pages))
        async with aclosing(apply_filing(env.store, publisher, filing, batch)) as steps:
            async for step in steps:
                yield step
        new_ids = {file.item: cid_text(state.item) for file, state in pages}
        discussed = [page for page in pages if page[0].comments]
        for done, (file, state) in enumerate(discussed, 1):
            for problem in await _write_comments(env, publisher, file, state, new_ids):
                yield FileNote(file.fields.title, problem)
            yield Progress(done, len(discussed), "comments")


def _stored(db: sqlite3.Connection, converted: ConvertedExports, export: Export, index: TeamIndex) -> _Pages:
    found = (
        (file, state_of(db, source.item))
        for name, file in index.files.items()
        if (source := source_at(db, converted.place(export.out.folder / name)))
    )
    # The exported page itself has had all this. Anything that it lacks now was taken away.
    new = ((file, state) for file, state in found if cid_text(state.item) != file.item)
    return [(file, state) for file, state in new if state.heads and not state.is_trashed]


def _plan_tree(db: sqlite3.Connection, index: TeamIndex, pages: _Pages) -> FolderChanges:
    filing = FolderChanges()
    for file, state in pages:
        tree = state.circle or OWN_TREE
        for among, is_marked in ((PINS_FOLDER, file.pinned), (TEMPLATES_FOLDER, file.template)):
            mark = f"{among}/{cid_text(state.item)}"
            if is_marked and state.circle and folder_setting_of(db, tree, mark).title_time < 0:
                filing.set_folder(tree, mark, title="pinned")
        # The wiki may lie below a folder now. A page may have moved, or the user has shared no folder names.
        old, new = (file.folder or TOP).rstrip("/"), (state.path or TOP).rstrip("/")
        if file.attached or not new.endswith(old):
            continue
        if file.rank and not state.position.rank and state.path:
            filing.items[state.item] = Placement(path=state.path, rank=file.rank)
        for path in index.folders.keys() & trail(old or TOP)[1:]:
            folder, setting = (
                index.folders[path],
                folder_setting_of(db, tree, here := new.removesuffix(old) + path),
            )
            if folder.title and setting.title_time < 0:
                filing.set_folder(tree, here, title=folder.title)
            if folder.rank and setting.rank_time < 0:
                filing.set_folder(tree, here, rank=folder.rank)
    return filing


async def _write_comments(
    env: Environment, publisher: Publisher, file: TeamFile, state: ItemState, new_ids: Mapping[str, str]
) -> list[str]:
    """Write the comments that a page lacks, and return the problems."""
    held = (await env.store.read(partial(remarks_on, item=state.item, now=env.now()))).comments
    # A colleague may have imported the same export.
    written = {cid_text(first_version_id(one.record)): first_version_id(one.record) for one in held}
    texts = {
        body.text: first_version_id(one.record)
        for one in held
        if isinstance(body := one.record.body, Comment)
    }
    draft = partial(
        UnsignedRecord, "comment", state.audience, state.item, preconditions=[not_ended_or_erased(state)]
    )
    problems, resolved = [], []
    for comment in file.comments:
        key = IMPORTED_COMMENT.of(key_of(state.item.hex(), comment.id))
        try:
            body = _body(comment, written.get(comment.reply_to or "", state.heads[0]), new_ids)
            if comment.id in written or body.text in texts:
                written[comment.id] = written.get(comment.id) or texts[body.text]
            elif await env.store.read(key.get) is None:  # Otherwise it was deleted.
                [(record, _)] = await publisher.commit(
                    [draft(body=body, in_transaction=partial(key.put, value=True))]
                )
                written[comment.id] = record.id
                resolved += [record.id] * comment.resolved
                await asyncio.sleep(0.001)  # Comments sort by their milliseconds.
        except DomainError as error:
            problems.append(f"a comment by {comment.author} was not imported: {error.message}")
    try:
        if marks := [
            draft(body=Comment(first, THREAD_MARK_TEXTS[RESOLVED], mark=RESOLVED)) for first in resolved
        ]:
            await publisher.commit(marks)
    except DomainError as error:
        problems.append(f"its resolved threads are open: {error.message}")
    return problems


def _body(comment: TeamComment, about: Cid, new_ids: Mapping[str, str]) -> Comment:
    """Draft a comment. The user signs it, so its first line names its writer, if there is room."""
    quote = to_record_quote(comment.quote) if comment.quote else None
    words = _ITEM_ID.sub(lambda old: new_ids.get(old[0], old[0]), without_comments(comment.text))
    text = f"{quote_prefix(quote)}{comment.author}, {comment.date}:\n\n{words}"
    fitting = text if len(text.encode()) <= TEXT_BYTES else quote_prefix(quote) + words
    return Comment(about, validate_text(fitting, "comment"), quote=quote)
