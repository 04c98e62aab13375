"""Finding the versions that a new text began from, if its request does not name them.

An editor names the versions that it opened. A file cannot, so the daemon remembers what it gave out.
"""

import re
import sqlite3
from collections import Counter
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.references import split_version
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.text.ancestry import Ancestry
from pkn_protocol.text.merge import merge_cleanly
from pknd.base.errors import DomainError
from pknd.items.contents.saved_files import record_saved_versions, saved_versions
from pknd.items.versions.item_text import load_versions, merge_version_texts, read_merged_text
from pknd.items.versions.suggestions import apply_edits, edits_sent_by
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES
from pknd.storage.store.records.items.version_list import writers_of
from pknd.storage.store.records.lookup import StoredRecord, stored_versions
from pknd.storage.store.sources.canonical_paths import canonical_path
from pknd.storage.store.sources.source_files import Source, set_source_version, source_at
from pknd.storage.store.store import Store

_MIN_KEPT_SHARE = 0.25
"""A text that keeps less than this of a saved one was written anew."""
_WORD = re.compile(r"[^\s\u3040-\u9fff]+|\S")
"""Chinese and Japanese have no spaces, so each of their characters counts as a word."""


class TextBase(NamedTuple):
    """What a new text began from: versions, and the edits that the user has sent to the owner since."""

    versions: tuple[StoredRecord, ...]
    sent_edits: tuple[Cid, ...] = ()
    text: str | None = None
    merged_text: str | None = None
    """The text to publish instead, if the versions had other readers than the item has now."""

    @property
    def version_ids(self) -> tuple[Cid, ...]:
        return tuple(version.record.id for version in self.versions)


def needs_base(request: EditRequest) -> bool:
    """Tell whether a request brings new content, and does not say which versions that began from."""
    has_content = request.path is not None or request.text is not None
    return has_content and not (request.shown or request.base or request.restore)


def find_text_base(
    db: sqlite3.Connection,
    files: BlockFiles,
    ref: str,
    target: StoredRecord,
    state: ItemState,
    request: EditRequest,
    me: AuthorId,
    file: str | None,
) -> TextBase | None:
    """Find the base of a request for which `needs_base` holds. None means the item's current text.

    `target` is the version that `ref` leads to, and `file` is the path that the text was read from.
    """
    if split_version(ref)[1] is not None or not state.is_current(target.record.id):
        return None if state.text_merge.merged == (target.record.id,) else TextBase((target,))
    # An item gets a new id with new readers.
    saves = [ids for item in (state.item, *state.earlier_items) for ids in saved_versions(db, item)]
    if (source := _own_source(db, state.item, file)) is not None:
        saves.insert(0, (source.record,))
    if not (bases := [base for ids in saves if (base := _load_base(db, files, state, ids, me))]):
        if saves and (state.level or any(writer != me for writer in writers_of(db, state.item))):
            # The text might bring back erased words, or undo an edit.
            raise _stale_text_error(state, "the version that you got has been deleted or erased since")
        return None
    text = request.text if request.path is None else _read_start(Path(request.path))
    base = bases[0] if file is None or text is None else _choose_base(db, state.item, bases, text, me)
    if base.version_ids == state.text_merge.merged and not base.sent_edits:
        return None
    current = read_merged_text(db, files, state.text_merge)
    if current is None or base.text is None or text is None:
        versions = (*base.versions, *load_versions(db, state.text_merge.merged))
        payloads = [body_of(version.record).payload for version in versions]
        return None if all(payload == payloads[0] for payload in payloads) else base
    current_text = current.with_hidden_comments(db, files, me)
    if base.text == current_text or (merged := merge_cleanly(base.text, current_text, text)) == text:
        return None  # The text lacks no later change.
    base_pairs = _word_pairs(base.text)
    is_written_anew = (base_pairs & _word_pairs(text)).total() < _MIN_KEPT_SHARE * base_pairs.total()
    if is_written_anew and _later_authors(db, state.item, base) <= {me}:
        return None
    if base.versions[0].record.item_id == state.item:
        return base
    # As a version, the text would show the new readers what was taken out before they came.
    if merged is None:
        raise _stale_text_error(
            state, "your text conflicts with an edit, and the item has other readers by now"
        )
    return base._replace(merged_text=merged)


def _choose_base(
    db: sqlite3.Connection, item: Cid, bases: Sequence[TextBase], text: str, me: AuthorId
) -> TextBase:
    """Choose among a file's possible bases, since the user may have only looked at a newer version."""
    base = max(bases, key=lambda candidate: _similarity(candidate.text or "", text))
    # A file that equals an older download would change nothing. So it takes back her own later change.
    return bases[0] if base.text == text and _later_authors(db, item, base) <= {me} else base


def _stale_text_error(state: ItemState, problem: str) -> DomainError:
    next_step = NextStep(Step.GET_CONTENT, {"item": cid_text(state.item)})
    return DomainError(ErrorCode.CONFLICT, problem, Notice("make your change in the present text", next_step))


async def remember_sent_text(store: Store, item: Cid, ids: Sequence[Cid], file: str | None) -> None:
    """Make the text that the user has just sent the base of her next one.

    A program that only ever sends texts, and gets none, keeps starting from the current version.
    """
    if file is not None or await store.read(lambda db: bool(saved_versions(db, item))):
        await record_saved_versions(store, item, ids, is_sent=file is not None)
    if len(ids) == 1 and (source := await store.read(lambda db: _own_source(db, item, file))):
        await store.write(lambda db: set_source_version(db, source.path, ids[0]))


def describe_merge(db: sqlite3.Connection, item: Cid, base: TextBase, view: PeopleView) -> str:
    """Tell the user whose changes were merged with her text."""
    others = _later_authors(db, item, base) - {view.me}
    changes = f"the later changes of {view.join_names(others, ' and ')}" if others else "your later changes"
    return Notice(
        f"your text began from an earlier version, and is merged with {changes}; the history has yours",
        NextStep(Step.SHOW_HISTORY, {"item": cid_text(item)}),
    )


def _load_base(
    db: sqlite3.Connection, files: BlockFiles, state: ItemState, ids: Sequence[Cid], me: AuthorId
) -> TextBase | None:
    """Load what the user has got of an item. Return None if some of it is gone, or missed an erasure."""
    records = load_versions(db, ids)
    versions = tuple(stored for stored in records if stored.record.is_item and stored.shown)
    sent = edits_sent_by(db, state.item, me) if len(versions) < len(records) else {}
    edit_ids = tuple(cid for cid in ids if cid in sent)
    if not versions or len(versions) + len(edit_ids) < len(ids) or set(ids) & set(state.late_versions):
        return None
    text = merge_version_texts(db, files, versions)
    text = text and apply_edits(text, [sent[cid] for cid in edit_ids])
    return TextBase(versions, edit_ids, None if text is None else text.with_hidden_comments(db, files, me))


def _own_source(db: sqlite3.Connection, item: Cid, file: str | None) -> Source | None:
    """Return the link between an item and `file`, if the item was imported from that file."""
    source = None if file is None else source_at(db, canonical_path(Path(file)))
    return source if source is not None and source.item == item else None


def _later_authors(db: sqlite3.Connection, item: Cid, base: TextBase) -> set[AuthorId]:
    records = [version.record for version in stored_versions(db, item) if version.shown]
    known = Ancestry({record.id: record.replaces for record in records}).upto(base.version_ids)
    return {record.author for record in records if record.id not in known and not body_of(record).joined}


def _similarity(first: str, second: str) -> float:
    """Return the share of pairs of neighbouring words that two texts have in common."""
    first_pairs, second_pairs = _word_pairs(first), _word_pairs(second)
    return (first_pairs & second_pairs).total() / (first_pairs | second_pairs).total()


def _word_pairs(text: str) -> Counter[tuple[str, str]]:
    return Counter(pairwise(("", *_WORD.findall(text), "")))


def _read_start(path: Path) -> str | None:
    """Read as much of a file as can be merged. Return None if it is no text."""
    try:
        if not path.is_file():
            return None
        with path.open(encoding="utf-8", newline="") as file:
            return file.read(MAX_SHOWN_TEXT_BYTES)
    except OSError, UnicodeError:
        return None  # The edit reads the file again, and reports what is wrong with it.
