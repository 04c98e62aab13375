"""An admin's erasure of some words, such as a password, from all items of a circle."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace

from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.losses import WordHit
from pkn_protocol.control.sign_offs import SIGNATURES_TYPE
from pkn_protocol.pages.history import body_of, mergeable_type
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.limits import REPLACES
from pkn_protocol.records.model import Comment, Item, Payload, Record, Share, Tagging
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.records.places import Placement, read_placement
from pkn_protocol.records.recognised import is_recognised_part, read_part
from pkn_protocol.records.suggestions import patch_of
from pkn_protocol.search.believed import document_of, is_text
from pkn_protocol.sign_offs.proof import MAX_FILE_BYTES, BadProof, check_proof
from pkn_protocol.text.gaps import GAP
from pkn_protocol.values import value_class
from pknd.library.deleting.erasing_quotes import quoting
from pknd.library.deleting.losses import described, writers
from pknd.library.deleting.plans import (
    Act,
    Erasure,
    erase_item,
    history_of,
    remarks_in,
    rewritten,
    with_survivor,
)
from pknd.library.deleting.words import Words
from pknd.library.links.tables import targets_in
from pknd.library.publishing.gate import UnsignedRecord, word_drafts
from pknd.library.publishing.preconditions import same_remarks
from pknd.library.publishing.publisher import UnsignedVersion
from pknd.library.publishing.uploads import with_ids
from pknd.library.references import exact_ref
from pknd.library.versions.item_text import ItemText, read_wording
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_text, read_whole
from pknd.storage.store.index.document_texts import document_text
from pknd.storage.store.records.lookup import ITEM_KIND_LIST, StoredRecord, decoded
from pknd.storage.store.records.recognised import stored_words
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.records.versions import records_of
from pknd.storage.store.store import Store

_MAX_LISTED_NAMES = 20
_QUOTED_CHARS = 120
_READ_BYTES = 64 * 1024 * 1024
_FILE_HAS_THEM = (
    f"its recognised words get {GAP}, but the file itself still has the words; erase it as a whole"
)


@value_class
class Finding:
    """Result of searching one item for the words that an admin wants to erase.

    `plan` is None if nothing can be erased. `problem` tells the user why some occurrences may remain.
    """

    plan: Erasure | None = None
    problem: str | None = None
    hits: tuple[WordHit, ...] = ()
    spared: tuple[WordHit, ...] = ()
    """The hits inside longer words, which stay."""
    is_unread: bool = False
    """It is a file that may have the words where pkn cannot see them."""
    may_have_pictures: bool = False
    """Its typed text was searched. That may be only the stamp on a scan, or the caption of a screenshot."""


def hits_in(words: Words, texts: Iterable[tuple[str, str | None]]) -> Finding:
    """Search some texts, each with the name of its place."""
    found = {
        WordHit(place, hit.before, hit.words, hit.after): hit.is_spared
        for place, text in texts
        if text
        for hit in words.hits(text)
    }
    return Finding(hits=tuple(one for one in found if not found[one]), spared=tuple(filter(found.get, found)))


def circle_items(db: sqlite3.Connection, circle: str) -> list[Cid]:
    """List the ids of all items of a circle, including trashed items and those moved to another audience."""
    query = "SELECT item FROM item_state WHERE circle = ?"
    return [item for (item,) in db.execute(query, (circle,))]


def note_on_folders(db: sqlite3.Connection, circle: str, words: Words) -> list[str]:
    """Warn about folders whose present or former name or title contains the words. Erasing leaves these."""
    query = f"SELECT block FROM record WHERE audience = ? AND understood AND kind IN (?, {ITEM_KIND_LIST})"  # noqa: S608
    found = set()
    for (block,) in db.execute(query, (circle, PLACE)):
        record = decoded(block)
        said = Placement(path=body_of(record).path) if record.is_item else read_placement(record)
        if words.are_in(said.path, said.folder, said.title):
            found.add(words.cleaned(said.path or said.folder or ""))
    return [
        f"the folder {one!r} has or had the words in its name or title; members keep them after a renaming"
        for one in sorted(found)[:_MAX_LISTED_NAMES]
    ]


def find_words(
    db: sqlite3.Connection, files: BlockFiles, state: ItemState, words: Words, view: PeopleView
) -> Finding:
    """Search one item for the words that an admin wants to erase, and plan their removal.

    Versions and remarks with the words are erased. The current text gets "[erased]" in their place.
    """
    held = [
        one
        for one in records_of(db, state.item)
        if one.record.is_item and one.record.audience == state.circle
        if not (state.ended and one.record.id in state.heads)
    ]
    texts = {one.record.id: _text(db, files, one) for one in held}
    remarks = remarks_in(db, state)
    found = [
        (
            one,
            _in_record(
                words, one, texts.get(one.id), is_current=not one.is_item or one.id in state.readable_versions
            ),
        )
        for one in (*(one.record for one in held), *remarks)
    ]
    versions = [one for one, finding in found if finding.hits and one.is_item]
    said = [one for one, finding in found if finding.hits and not one.is_item]
    hits = [hit for _, finding in found for hit in finding.hits]
    others = [one for one in remarks if one not in said]
    for comment, quote in quoting(others, words, (texts[one.id] or "" for one in versions)):
        said.append(comment)
        hits.append(WordHit("comment on", " ".join(quote.exact.split())[:_QUOTED_CHARS], "", ""))
    spared = _distinct(hit for _, finding in found for hit in finding.spared)
    planned = _planned(db, files, state, words, view, texts, versions, said)
    is_unread = any(_is_unread(db, one) for one in held)
    pictures = any(
        document_of(version.record) or "data:image/" in (texts[version.record.id] or "") for version in held
    )
    return replace(
        planned, hits=_distinct(hits), spared=spared, is_unread=is_unread, may_have_pictures=pictures
    )


def _planned(
    db: sqlite3.Connection,
    files: BlockFiles,
    state: ItemState,
    words: Words,
    view: PeopleView,
    texts: dict[Cid, str | None],
    versions: Sequence[Record],
    remarks: Sequence[Record],
) -> Finding:
    """Plan to erase the `versions` and `remarks` that have the words."""
    # Erasing an edit whose text is on its way would take its other changes along.
    on_its_way = [one for one in _unmerged(db, state, versions) if texts[one.id] is None]
    versions = [one for one in versions if one not in on_its_way]
    dropped = (*versions, *remarks)
    problem = None
    if on_its_way:
        problem = (
            f"an edit by {writers(on_its_way, view)} has the words, and stays until its text has arrived;"
            " try again then, or erase that edit whole: "
            f"{' '.join(map(exact_ref, on_its_way[:_MAX_LISTED_NAMES]))}"
        )
    elif None in texts.values():
        problem = "some of its versions have not arrived, and were not searched; try again later"
    current = [one for one in versions if one.id in state.readable_versions]
    if any(words.are_in(texts[one.id]) and mergeable_type(one) is None for one in current):
        if state.is_attached and all(body_of(one).annex for one in current):
            note = "erases this file of signatures whole, since a signed text cannot be changed"
            return Finding(replace(erase_item(db, state), notes=(note,)))
        return Finding(problem="the words are in its content, which pkn cannot edit; erase it as a whole")
    if not dropped:
        return Finding(problem=problem)
    written = [one for one in dropped if not is_recognised_part(one)]
    told = [f"erases {described(db, written, view)}"] if written else []
    told += [_FILE_HAS_THEM] if len(written) < len(dropped) else []
    plan = Erasure(
        state,
        Act.CLEANED,
        dropped,
        notes=tuple(told),
        cleaned_words=_cleaned_words(db, state, words, remarks),
        preconditions=(same_remarks(db, state.item),),
    )
    # Its base is gone, and no record names the words that it missed. So no line of a late edit is safe.
    if late := [one for one in versions if one.id in state.late_versions]:
        warning = (
            f"an edit by {writers(late, view)} missed an earlier erasure, and goes too; only its writer keeps"
            " its new lines, unless you have copied them from the history"
        )
        plan = replace(plan, notes=(*plan.notes, warning))
    if not current:
        return Finding(with_survivor(db, plan, view) if versions else plan, problem)
    beside = {one.id: texts[one.id] or "" for one in current if one.id in state.text_merge.unmerged}
    past = set[Cid]()
    if beside:
        history = history_of(db, state)
        # Not the common past: a colleague may have brought one of its lines back on purpose.
        past = history.upto(state.text_merge.merged) - history.upto(beside)
    version = _clean_version(db, files, state, words, view, beside, [texts.get(one) or "" for one in past])
    notes = (*plan.notes, f"its current version gets {GAP} in place of the words")
    return Finding(replace(plan, version=version, notes=notes), problem)


def _cleaned_words(
    db: sqlite3.Connection, state: ItemState, words: Words, dropped: Sequence[Record]
) -> tuple[UnsignedRecord, ...]:
    """Draft a file's recognised words again, so that only the erased ones are lost."""
    ids = {one.id for one in dropped}
    if not ids or (held := current_version(db, state.item)) is None:
        return ()
    stored = stored_words(db, held.record)
    parts = [
        replace(
            part,
            paragraphs=tuple(one._replace(text=words.cleaned(one.text)) for one in part.paragraphs),
            erasures=part.erasures + 1,
            reading=stored.reading,
        )
        for part in stored.parts
        if part.id in ids
    ]
    return tuple(word_drafts(held.record, parts))


def _is_unread(db: sqlite3.Connection, held: StoredRecord) -> bool:
    """Tell whether a version's content was not searched whole. Recognition may miss words."""
    payload = body_of(held.record).payload
    if payload is None:
        return False
    if is_text(payload) or payload.type == SIGNATURES_TYPE:
        return payload.size > (_READ_BYTES if is_text(payload) else MAX_FILE_BYTES)
    extracted = document_text(db, held.rowid, most=1)
    # Only the current version's text is kept. An earlier one with the same content needs no other.
    if extracted is None and (head := current_version(db, held.record.item_id)):
        is_same = body_of(head.record).payload == payload
        extracted = document_text(db, head.rowid, most=1) if is_same else None
    return extracted is None or extracted.problem is not None


def _unmerged(db: sqlite3.Connection, state: ItemState, versions: Sequence[Record]) -> list[Record]:
    """Select the versions whose changes are not yet in the text that readers see."""
    if not versions or not (state.text_merge.awaited or state.late_versions):
        return []
    past = history_of(db, state).upto(state.readable_versions)
    return [one for one in versions if one.id not in past]


def _clean_version(
    db: sqlite3.Connection,
    files: BlockFiles,
    state: ItemState,
    words: Words,
    view: PeopleView,
    beside: dict[Cid, str],
    earlier: Sequence[str],
) -> Callable[[Store], UnsignedVersion]:
    """Return a function that drafts a new version of the item, with "[erased]" in place of `words`.

    `beside` has the texts of unmerged concurrent versions that will be erased too.
    Lines that only those texts have are appended to the new version, so that they are not lost.
    Lines of the current text's `earlier` versions are not: somebody has changed or deleted them since.
    """
    now = read_wording(db, files, state.text_merge)
    text = None
    if now is not None:
        text = _with_lines(now.own_text(db, files, view.me), list(beside.values()), earlier, words)
        text = words.cleaned(with_ids(text, _linked_by_words(db, now, words)), now.media_type)
    tags = tuple(tag for tag in state.text_merge.tags if not words.are_in(tag))
    request = EditRequest(text=text, title=words.cleaned(state.text_merge.title) or GAP, tags=tags)
    draft_of = rewritten(db, state, view, request)

    def draft(store: Store) -> UnsignedVersion:
        made = draft_of(store)
        parsed = made.parsed
        name, url = (
            parsed.name and words.cleaned(parsed.name),
            None if words.are_in(parsed.url) else parsed.url,
        )
        merged = made.replaces[: len(state.text_merge.merged)]
        replaces = tuple(dict.fromkeys((*merged, *beside, *made.replaces)))
        return replace(made, parsed=replace(parsed, name=name, url=url), replaces=replaces[:REPLACES])

    return draft


def _linked_by_words(db: sqlite3.Connection, now: ItemText, words: Words) -> dict[str, str]:
    """Find the links in the current text that erasing `words` would break. Map each to its target's id."""
    return {
        href.removeprefix("[[").removesuffix("]]"): cid_text(item)
        for one in (now.versions if now.media_type == "text/markdown" else ())
        for href, item in targets_in(db, one.record, now.text).items()
        if words.are_in(href) and state_of(db, item).audience == one.record.audience
    }


def _with_lines(text: str, others: Sequence[str], earlier: Sequence[str], words: Words) -> str:
    known, lacking = {line for one in (text, *earlier) for line in one.split("\n")}, list[str]()
    for other in others:
        lines = filter(str.strip, other.split("\n"))
        # An earlier erasure of the same words has left the line with a gap.
        lacking += [line for line in lines if known.isdisjoint((line, words.cleaned(line)))]
        known.update(lacking)
    return text.rstrip("\n") + "\n\n" + "\n".join(lacking) + "\n" if lacking else text


def _text(db: sqlite3.Connection, files: BlockFiles, held: StoredRecord) -> str | None:
    """Read a version's text, or the text extracted from its file. Return None if the text has not arrived."""
    payload = body_of(held.record).payload
    if payload is not None and is_text(payload):
        return read_text(db, files, held, most=_READ_BYTES)
    if payload is not None and payload.type == SIGNATURES_TYPE and payload.size <= MAX_FILE_BYTES:
        return _signed_text(db, files, payload) if is_complete(db, held.rowid) else None
    extracted = document_text(db, held.rowid)
    return "" if extracted is None else extracted.text


def _signed_text(db: sqlite3.Connection, files: BlockFiles, payload: Payload) -> str:
    data = read_whole(db, files, payload)
    try:
        proof = check_proof(data)
    except BadProof:
        return data.decode(errors="replace")
    names = (*(one.title for one in proof.file.versions), *(one.name for one in proof.file.marks))
    return "\n".join((*names, *(one.decode(errors="replace") for one in proof.contents)))


def _in_record(words: Words, record: Record, text: str | None, *, is_current: bool) -> Finding:
    found = hits_in(
        words, [(place if is_current else "old version", one) for place, one in _fields(record, text)]
    )
    # An excerpt repeats the text, and may end in half a word.
    if isinstance(record.body, Item) and not (found.hits or found.spared):
        return hits_in(words, [("excerpt", record.body.excerpt)])
    return found


def _fields(record: Record, text: str | None) -> Iterator[tuple[str, str | None]]:
    match record.body:
        case Item() as item:
            yield from (
                ("title", item.title),
                ("text", text),
                ("file name", item.name),
                ("address", item.url),
            )
            yield from (("tag", tag) for tag in item.tags)
        case Comment() if part := read_part(record):
            yield from (("recognised", paragraph.text) for paragraph in part.paragraphs)
        case Comment() as comment:
            yield "comment", comment.text
            if (patch := patch_of(record)) is not None:
                changes = (patch.diff, patch.title, *patch.tags_added, *patch.tags_removed)
                yield from (("suggestion", change) for change in changes)
        case Tagging() as tagging:
            yield from (("tag", tag) for tag in tagging.tags)
        case Share() as share:
            yield "comment", share.note


def _distinct(hits: Iterable[WordHit]) -> tuple[WordHit, ...]:
    """Leave out the lines that old versions repeat."""
    found = sorted(dict.fromkeys(hits), key=lambda one: one.place == "old version")
    current = {replace(one, place="old version") for one in found if one.place != "old version"}
    return tuple(one for one in found if one not in current)
