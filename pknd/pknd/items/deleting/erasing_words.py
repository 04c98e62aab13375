"""An admin's erasure of some words, such as a password, from all items of a circle."""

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
from pkn_protocol.records.recognised import is_recognised_part, read_part
from pkn_protocol.records.suggestions import patch_of
from pkn_protocol.search.believed import document_of, is_text
from pkn_protocol.sign_offs.proof import MAX_FILE_BYTES, BadProof, check_proof
from pkn_protocol.text.gaps import GAP
from pkn_protocol.values import value_class
from pknd.items.deleting.erasing_quotes import find_quoting_comments
from pknd.items.deleting.losses import describe_losses, format_authors
from pknd.items.deleting.plans import (
    DeletionOutcome,
    Erasure,
    circle_remarks,
    history_of,
    plan_item_erasure,
    prepare_rewrite,
    with_survivor,
)
from pknd.items.deleting.words import WordMatcher
from pknd.items.links.tables import targets_in
from pknd.items.publishing.preconditions import same_remarks
from pknd.items.publishing.uploads import replace_names_with_ids
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.publishing.write_checks import UnsignedRecord, recognised_word_drafts
from pknd.items.references import exact_ref
from pknd.items.versions.item_text import ItemText, read_merged_text
from pknd.social.circles.teams.earlier_teams import is_of_earlier_team
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_payload, read_text
from pknd.storage.store.index.document_texts import document_text
from pknd.storage.store.records.discussion.recognised import stored_words
from pknd.storage.store.records.items.states import current_version, state_of, state_records_of
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.store import Store

_MAX_LISTED_NAMES = 20
_MAX_SHOWN_QUOTE_CHARS = 120
_MAX_SEARCHED_BYTES = 64 * 1024 * 1024
_WORDS_IN_FILE_WARNING = (
    f"its recognised words get {GAP}, but the file itself still has the words; erase it as a whole"
)
_EARLIER_TEAM_PROBLEM = (
    "it was written for an earlier team of this name, so it cannot be rewritten; erase it as a whole"
)


@value_class
class WordSearchResult:
    """Result of searching one item for the words that an admin wants to erase.

    `plan` is None if nothing can be erased. `problem` tells the user why some occurrences may remain.
    """

    plan: Erasure | None = None
    problem: str | None = None
    hits: tuple[WordHit, ...] = ()
    spared_hits: tuple[WordHit, ...] = ()
    """The hits that are only part of a longer word. They are not erased."""
    is_partly_searched: bool = False
    """Whether the item is a file of which some part could not be searched."""
    may_have_pictures: bool = False
    """Whether the item may contain pictures, which are not searched.

    Only the item's typed text was searched. In a scan or screenshot, that may be just a stamp or a caption.
    """


def search_texts(words: WordMatcher, texts: Iterable[tuple[str, str | None]]) -> WordSearchResult:
    """Search some texts for the words. Each text comes with a label for its hits, such as "title"."""
    spared_by_hit = {
        WordHit(field_label, hit.before, hit.words, hit.after): hit.is_spared
        for field_label, text in texts
        if text
        for hit in words.find_hits(text)
    }
    return WordSearchResult(
        hits=tuple(hit for hit in spared_by_hit if not spared_by_hit[hit]),
        spared_hits=tuple(filter(spared_by_hit.get, spared_by_hit)),
    )


def circle_items(db: sqlite3.Connection, circle: str) -> list[Cid]:
    """List the ids of all items of a circle, including trashed items and those moved to another audience."""
    query = "SELECT item FROM item_state WHERE circle = ?"
    return [item for (item,) in db.execute(query, (circle,))]


def plan_word_erasure(
    db: sqlite3.Connection, files: BlockFiles, state: ItemState, words: WordMatcher, view: PeopleView
) -> WordSearchResult:
    """Search one item for the words that an admin wants to erase, and plan their removal.

    Versions and remarks that contain the words are erased. In the current text, the words are replaced by
    "[erased]".
    """
    stored_versions = [
        stored
        for stored in state_records_of(db, state.item)
        if stored.record.is_item and stored.record.audience == state.audience
        if not (state.ended and stored.record.id in state.heads)
    ]
    texts = {version.record.id: _read_searchable_text(db, files, version) for version in stored_versions}
    remarks = circle_remarks(db, state)
    results = [
        (record, _search_record(words, record, texts.get(record.id), state))
        for record in (*(version.record for version in stored_versions), *remarks)
    ]
    versions = [record for record, result in results if result.hits and record.is_item]
    matching_remarks = [record for record, result in results if result.hits and not record.is_item]
    hits = [hit for _, result in results for hit in result.hits]
    other_remarks = [remark for remark in remarks if remark not in matching_remarks]
    for comment, quote in find_quoting_comments(
        other_remarks, words, (texts[version.id] or "" for version in versions)
    ):
        matching_remarks.append(comment)
        hits.append(WordHit("comment on", " ".join(quote.exact.split())[:_MAX_SHOWN_QUOTE_CHARS], "", ""))
    spared_hits = _distinct_hits(hit for _, result in results for hit in result.spared_hits)
    erasure_result = _plan_erasure(db, files, state, words, view, texts, versions, matching_remarks)
    erasure_result = _without_forbidden_rewrite(db, erasure_result)
    is_partly_searched = any(_is_partly_searched(db, version) for version in stored_versions)
    may_have_pictures = any(
        document_of(version.record) or "data:image/" in (texts[version.record.id] or "")
        for version in stored_versions
    )
    return replace(
        erasure_result,
        hits=_distinct_hits(hits),
        spared_hits=spared_hits,
        is_partly_searched=is_partly_searched,
        may_have_pictures=may_have_pictures,
    )


def _plan_erasure(
    db: sqlite3.Connection,
    files: BlockFiles,
    state: ItemState,
    words: WordMatcher,
    view: PeopleView,
    texts: dict[Cid, str | None],
    versions: Sequence[Record],
    remarks: Sequence[Record],
) -> WordSearchResult:
    """Plan to erase the `versions` and `remarks` that have the words."""
    # Erasing an edit whose text has not arrived would also lose its other changes.
    versions_awaiting_text = [
        version for version in _unmerged_versions(db, state, versions) if texts[version.id] is None
    ]
    versions = [version for version in versions if version not in versions_awaiting_text]
    records_to_erase = (*versions, *remarks)
    problem = None
    if versions_awaiting_text:
        problem = (
            f"an edit by {format_authors(versions_awaiting_text, view)} has the words, and stays until its "
            "text has arrived;"
            " try again then, or erase that edit whole: "
            f"{' '.join(map(exact_ref, versions_awaiting_text[:_MAX_LISTED_NAMES]))}"
        )
    elif None in texts.values():
        problem = "some of its versions have not arrived, and were not searched; try again later"
    current = [version for version in versions if version.id in state.readable_versions]
    if any(words.matches_any(texts[version.id]) and mergeable_type(version) is None for version in current):
        if state.is_attached and all(body_of(version).annex for version in current):
            note = "erases this file of signatures whole, since a signed text cannot be changed"
            return WordSearchResult(replace(plan_item_erasure(db, state), notes=(note,)))
        return WordSearchResult(
            problem="the words are in its content, which pkn cannot edit; erase it as a whole"
        )
    if not records_to_erase:
        return WordSearchResult(problem=problem)
    typed_records = [record for record in records_to_erase if not is_recognised_part(record)]
    messages = [f"erases {describe_losses(db, typed_records, view)}"] if typed_records else []
    messages += [_WORDS_IN_FILE_WARNING] if len(typed_records) < len(records_to_erase) else []
    plan = Erasure(
        state,
        DeletionOutcome.CLEANED,
        records_to_erase,
        notes=tuple(messages),
        redacted_words=_redact_recognised_words(db, state, words, remarks),
        preconditions=(same_remarks(db, state.item),),
    )
    # Its base is gone, and no record names the words that it missed. So no line of a late edit is safe.
    if late_edits := [version for version in versions if version.id in state.late_versions]:
        warning = (
            f"an edit by {format_authors(late_edits, view)} missed an earlier erasure, and goes "
            "too; only its writer keeps"
            " its new lines, unless you have copied them from the history"
        )
        plan = replace(plan, notes=(*plan.notes, warning))
    if not current:
        return WordSearchResult(with_survivor(db, plan, view) if versions else plan, problem)
    unmerged_texts = {
        version.id: texts[version.id] or "" for version in current if version.id in state.text_merge.unmerged
    }
    earlier_ids = set[Cid]()
    if unmerged_texts:
        history = history_of(db, state)
        # Not the common past: a colleague may have brought one of its lines back on purpose.
        earlier_ids = history.upto(state.text_merge.merged) - history.upto(unmerged_texts)
    version = _prepare_redacted_version(
        db, files, state, words, view, unmerged_texts, [texts.get(cid) or "" for cid in earlier_ids]
    )
    notes = (*plan.notes, f"its current version gets {GAP} in place of the words")
    return WordSearchResult(replace(plan, draft_survivor=version, notes=notes), problem)


def _without_forbidden_rewrite(db: sqlite3.Connection, result: WordSearchResult) -> WordSearchResult:
    """Give up a plan whose cleaned text would leave the user's trash, or reach another team's members."""
    plan = result.plan
    if plan is None or plan.erases_whole_item or not (plan.draft_survivor or plan.redacted_words):
        return result
    if plan.state.is_in_own_trash:
        return WordSearchResult(problem="it is in your trash; erase it as a whole")
    if is_of_earlier_team(db, plan.state.circle or "", plan.state.item):
        return WordSearchResult(problem=_EARLIER_TEAM_PROBLEM)
    return result


def _redact_recognised_words(
    db: sqlite3.Connection, state: ItemState, words: WordMatcher, dropped: Sequence[Record]
) -> tuple[UnsignedRecord, ...]:
    """Draft new records for a file's OCR text or transcript, with the erased words taken out.

    The old records are in `dropped`. Without new records, the rest of their text would be lost.
    """
    ids = {record.id for record in dropped}
    if not ids or (version := current_version(db, state.item)) is None:
        return ()
    stored = stored_words(db, version.record)
    parts = [
        replace(
            part,
            paragraphs=tuple(
                paragraph._replace(text=words.erase_from(paragraph.text)) for paragraph in part.paragraphs
            ),
            erasures=part.erasures + 1,
            reading=stored.reading,
        )
        for part in stored.parts
        if part.id in ids
    ]
    return tuple(recognised_word_drafts(version.record, parts))


def _is_partly_searched(db: sqlite3.Connection, version: StoredRecord) -> bool:
    """Tell whether some of a version's content could not be searched.

    Text from OCR or transcription does not make a search complete, since recognition may miss words.
    """
    payload = body_of(version.record).payload
    if payload is None:
        return False
    if is_text(payload) or payload.type == SIGNATURES_TYPE:
        return payload.size > (_MAX_SEARCHED_BYTES if is_text(payload) else MAX_FILE_BYTES)
    extracted_text = document_text(db, version.rowid, max_bytes=1)
    # Only the current version's text is kept. An earlier one with the same content needs no other.
    if extracted_text is None and (head := current_version(db, version.record.item_id)):
        has_same_payload = body_of(head.record).payload == payload
        extracted_text = document_text(db, head.rowid, max_bytes=1) if has_same_payload else None
    return extracted_text is None or extracted_text.problem is not None


def _unmerged_versions(db: sqlite3.Connection, state: ItemState, versions: Sequence[Record]) -> list[Record]:
    """Select the versions whose changes are not yet in the text that readers see."""
    if not versions or not (state.text_merge.awaited or state.late_versions):
        return []
    merged_history_ids = history_of(db, state).upto(state.readable_versions)
    return [version for version in versions if version.id not in merged_history_ids]


def _prepare_redacted_version(
    db: sqlite3.Connection,
    files: BlockFiles,
    state: ItemState,
    words: WordMatcher,
    view: PeopleView,
    unmerged_texts: dict[Cid, str],
    earlier_texts: Sequence[str],
) -> Callable[[Store], UnsignedVersion]:
    """Return a function that drafts a new version of the item, with "[erased]" in place of `words`.

    `unmerged_texts` are the texts of concurrent versions that will be erased too. Lines that are only in
    those texts are appended to the new version, so that they are not lost.

    `earlier_texts` are earlier versions of the current text. Their lines are never appended, since a writer
    has changed or deleted those lines on purpose.
    """
    current_text = read_merged_text(db, files, state.text_merge)
    text = None
    if current_text is not None:
        text = _append_missing_lines(
            current_text.with_hidden_comments(db, files, view.me),
            list(unmerged_texts.values()),
            earlier_texts,
            words,
        )
        text = words.erase_from(
            replace_names_with_ids(text, _find_affected_links(db, current_text, words)),
            current_text.media_type,
        )
    tags = tuple(tag for tag in state.text_merge.tags if not words.matches_any(tag))
    request = EditRequest(text=text, title=words.erase_from(state.text_merge.title) or GAP, tags=tags)
    make_draft = prepare_rewrite(db, state, view, request)

    def draft(store: Store) -> UnsignedVersion:
        new_draft = make_draft(store)
        if new_draft.base is not None:
            # An erasure adds no words of the user's, so a block still hides a saved history.
            new_draft = new_draft.with_fields(speaker_hash=body_of(new_draft.base).speaker_hash)
        parsed = new_draft.parsed
        name = parsed.name and words.erase_from(parsed.name)
        url = None if words.matches_any(parsed.url) else parsed.url
        merged_version_ids = new_draft.replaces[: len(state.text_merge.merged)]
        replaces = tuple(dict.fromkeys((*merged_version_ids, *unmerged_texts, *new_draft.replaces)))
        return replace(new_draft, parsed=replace(parsed, name=name, url=url), replaces=replaces[:REPLACES])

    return draft


def _find_affected_links(
    db: sqlite3.Connection, current_text: ItemText, words: WordMatcher
) -> dict[str, str]:
    """Find the links in the current text that erasing `words` would break. Map each to its target's id."""
    return {
        href.removeprefix("[[").removesuffix("]]"): cid_text(item)
        for version in (current_text.versions if current_text.media_type == "text/markdown" else ())
        for href, item in targets_in(db, version.record, current_text.text).items()
        if words.matches_any(href) and state_of(db, item).audience == version.record.audience
    }


def _append_missing_lines(
    text: str, other_texts: Sequence[str], earlier_texts: Sequence[str], words: WordMatcher
) -> str:
    known_lines = {line for known_text in (text, *earlier_texts) for line in known_text.split("\n")}
    missing_lines = list[str]()
    for other_text in other_texts:
        lines = filter(str.strip, other_text.split("\n"))
        # An earlier erasure of the same words has left the line with a gap.
        missing_lines += [line for line in lines if known_lines.isdisjoint((line, words.erase_from(line)))]
        known_lines.update(missing_lines)
    return text.rstrip("\n") + "\n\n" + "\n".join(missing_lines) + "\n" if missing_lines else text


def _read_searchable_text(db: sqlite3.Connection, files: BlockFiles, version: StoredRecord) -> str | None:
    """Read a version's text, or the text extracted from its file. Return None if the text has not arrived."""
    payload = body_of(version.record).payload
    if payload is not None and is_text(payload):
        return read_text(db, files, version.record, max_bytes=_MAX_SEARCHED_BYTES)
    if payload is not None and payload.type == SIGNATURES_TYPE and payload.size <= MAX_FILE_BYTES:
        return _read_proof_text(db, files, payload) if is_complete(db, version.rowid) else None
    extracted_text = document_text(db, version.rowid)
    return "" if extracted_text is None else extracted_text.text


def _read_proof_text(db: sqlite3.Connection, files: BlockFiles, payload: Payload) -> str:
    data = read_payload(db, files, payload)
    try:
        proof = check_proof(data)
    except BadProof:
        return data.decode(errors="replace")
    names = (*(version.title for version in proof.file.versions), *(mark.name for mark in proof.file.marks))
    return "\n".join((*names, *(content.decode(errors="replace") for content in proof.contents)))


def _search_record(
    words: WordMatcher, record: Record, text: str | None, state: ItemState
) -> WordSearchResult:
    is_old = record.is_item and record.id not in state.readable_versions
    fields = _searchable_fields(record, text)
    result = search_texts(words, (("old version" if is_old else place, value) for place, value in fields))
    # An excerpt repeats the text, and may end in half a word.
    if isinstance(record.body, Item) and not (result.hits or result.spared_hits):
        return search_texts(words, [("excerpt", record.body.excerpt)])
    return result


def _searchable_fields(record: Record, text: str | None) -> Iterator[tuple[str, str | None]]:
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


def _distinct_hits(hits: Iterable[WordHit]) -> tuple[WordHit, ...]:
    """Remove duplicate hits, including the hits in old versions that repeat a current hit."""
    sorted_hits = sorted(dict.fromkeys(hits), key=lambda hit: hit.place == "old version")
    current = {replace(hit, place="old version") for hit in sorted_hits if hit.place != "old version"}
    return tuple(hit for hit in sorted_hits if hit not in current)
