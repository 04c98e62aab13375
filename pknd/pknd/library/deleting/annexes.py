"""Annexes: the files in which a page's signatures and comments outlast its move (SPEC, Sign-offs)."""

from __future__ import annotations

import re
import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from hashlib import blake2b

from pkn_protocol.control.sign_offs import APPROVED, READ, SIGNATURES_TYPE
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.limits import TITLE_BYTES
from pkn_protocol.records.model import Comment, Record
from pkn_protocol.records.quotes import text_without_quote
from pkn_protocol.records.targets import HANDLE_BYTES
from pkn_protocol.sign_offs.marks import SignOff, parse_sign_off, sign_off_sort_key
from pkn_protocol.sign_offs.proof import PROOF_SUFFIX
from pkn_protocol.text.passages import remove_whitespace
from pknd.base.errors import DomainError
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.formats.capture.syntax.marks import plain_prose
from pknd.library.deleting.kept_history import comment_section
from pknd.library.publishing.publisher import UnsignedVersion
from pknd.library.remarks.signature_files import file_name, public_name, signature_file
from pknd.library.versions.item_text import current_text, held_versions
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.audience_changes import earlier_items
from pknd.storage.store.records.kept import Saved
from pknd.storage.store.records.lookup import COLUMNS, StoredRecord, get, held_of_row
from pknd.storage.store.records.remarks import remarks_on
from pknd.storage.store.records.sign_offs import sign_offs_on
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.version_list import number_of

_ACTS = {READ: "read", APPROVED: "approved"}
_UNSIGNED = "This copy is not signed. For proof, download the file of signatures, and verify it with pkn.\n"


def annexes_of(db: sqlite3.Connection, item: Cid) -> list[StoredRecord]:
    """List the annexes of a page and of its earlier items, for any audience."""
    linking = "rowid IN (SELECT record FROM link WHERE target = ?)"
    query = f"SELECT {COLUMNS} FROM record NOT INDEXED WHERE {linking} AND shown"  # noqa: S608
    return list(
        {
            held.record.item_id: held
            for page in (item, *earlier_items(db, item))
            for held in map(held_of_row, db.execute(query, (page,)).fetchall())
            if body_of(held.record).annex == page and state_of(db, held.record.item_id).is_attached
        }.values()
    )


def shared_remarks(db: sqlite3.Connection, state: ItemState, now: int) -> list[Record]:
    """List the signatures, approvals and comments that a page's team can read."""
    signatures = [one.record for one in sign_offs_on(db, state.item) if one.mark in _ACTS]
    comments = [one.record for one in remarks_on(db, state.item, now=now).comments]
    return [one for one in signatures + comments if state.circle and one.audience == state.circle]


def signed_texts(db: sqlite3.Connection, item: Cid) -> Iterator[tuple[list[StoredRecord], list[SignOff]]]:
    """Yield each signed text of a page whose versions are held, with its sign-offs."""
    circle = state_of(db, item).circle
    for base, said in _by_text(
        one for one in sign_offs_on(db, item) if one.record.audience == circle
    ).items():
        held = [one for one in held_versions(db, base) if one.record.is_item and one.record.item_id == item]
        if len(held) == len(base):
            yield held, said


def annex_drafts(
    db: sqlite3.Connection, env: Environment, view: PeopleView, old: Cid, new: Cid, audience: str
) -> list[UnsignedVersion]:
    """Draft the annexes that the page `new` still lacks. It replaces `old`."""
    state, drafts = state_of(db, old), list[UnsignedVersion]()
    labels = dict[frozenset[Cid], str]()
    for held, said in signed_texts(db, old):
        versions = [one.record for one in held]
        label = "version " + " and ".join(str(number_of(db, one)) for one in versions)
        labels[frozenset(said[0].base)] = label
        drafts += _proof(db, env, view, versions, said, f"Signatures on {label} of {state.text_merge.title}")
    remarks = shared_remarks(db, state, env.now())
    # The private history has the comments already.
    if remarks and (audience != PRIVATE or any(map(parse_sign_off, remarks))):
        now = current_text(db, env.store.files, old)
        drafts.append(_listing(view, remarks, labels, state.text_merge.title, now.text if now else ""))
    written = {
        body_of(one.record).handle
        for one in annexes_of(db, new)
        if audience in (PRIVATE, one.record.audience)
    }
    return [
        replace(one, audience=audience, is_attached=True).with_fields(annex=new)
        for one in drafts
        if one.fields.handle not in written
    ]


def kept_signatures(
    db: sqlite3.Connection, env: Environment, view: PeopleView, saved: Sequence[Saved]
) -> list[UnsignedVersion]:
    """Draft the asker's private files of the signatures on texts that a writer has deleted."""
    held, drafts = {one.record.id: one.record for one in saved if one.record.is_item}, list[UnsignedVersion]()
    for base, said in _by_text(
        filter(None, (parse_sign_off(one.record) for one in saved if one.is_current))
    ).items():
        if all(cid in held for cid in base) and not all(get(db, cid) for cid in base):
            title = f"{body_of(held[base[0]]).title} (kept)"
            proof = _proof(db, env, view, [held[cid] for cid in base], said, f"Signatures on {title}")
            drafts += proof or [_listing(view, [one.record for one in said], {}, title)]
    return drafts


def _by_text(sign_offs: Iterable[SignOff]) -> dict[tuple[Cid, ...], list[SignOff]]:
    found = defaultdict[tuple[Cid, ...], list[SignOff]](list)
    for one in sign_offs:
        found[tuple(sorted(one.base))].append(one)
    return {base: said for base, said in found.items() if any(one.mark in _ACTS for one in said)}


def _proof(
    db: sqlite3.Connection,
    env: Environment,
    view: PeopleView,
    versions: Sequence[Record],
    said: Sequence[SignOff],
    title: str,
) -> list[UnsignedVersion]:
    try:
        data = signature_file(db, env, view, versions, said)
    except DomainError:
        # The unsigned list still names the signers, and a move's plan has warned of this.
        return []
    name = file_name(body_of(versions[0]).title, f"signatures{PROOF_SUFFIX}")
    parsed = ParsedContent(
        ItemKind.FILE, clipped(title, TITLE_BYTES), SIGNATURES_TYPE, data=data, size=len(data), name=name
    )
    return [
        UnsignedVersion(parsed, PRIVATE).with_fields(handle=_handle(b"file", (one.record for one in said)))
    ]


def _listing(
    view: PeopleView, remarks: Sequence[Record], labels: dict[frozenset[Cid], str], title: str, page: str = ""
) -> UnsignedVersion:
    """Draft the unsigned text that lists the signers and quotes the comments."""

    def name(record: Record) -> str:
        return re.sub(r"[^\w .-]", "", public_name(view, record.audience, record.author)) or "A member"

    def said(comment: Comment) -> str:
        # A passage that the page no longer has may have been erased.
        is_gone = comment.quote is not None and remove_whitespace(comment.quote.exact) not in shown
        return text_without_quote(comment, comment.text) if is_gone else comment.text

    shown = remove_whitespace(plain_prose(page))
    signers = [
        f"- {name(one.record)} {_ACTS[one.mark]} {labels.get(frozenset(one.base), 'a deleted version')},"
        f" {datetime.fromtimestamp(one.record.time / 1000, UTC).date()}\n"
        for one in sorted(filter(None, map(parse_sign_off, remarks)), key=sign_off_sort_key)
        if one.mark in _ACTS
    ]
    comments = [
        comment_section(one, said(one.body), name(one))
        for one in remarks
        if isinstance(one.body, Comment) and not parse_sign_off(one)
    ]
    what = "Signers and comments" if signers and comments else "Signers" if signers else "Comments"
    title = clipped(f"{what} of {title}", TITLE_BYTES)
    text = "".join((f"{_UNSIGNED}\n" if signers else "This copy is not signed.\n", *signers, *comments))
    parsed = replace(capture_markdown(text, fallback_title=title), title=title, kind=ItemKind.NOTE)
    return UnsignedVersion(parsed, PRIVATE, is_by_others=True).with_fields(handle=_handle(b"list", remarks))


def _handle(kind: bytes, records: Iterable[Record]) -> bytes:
    ids = b"".join(sorted(one.id for one in records))
    return blake2b(kind + ids, digest_size=HANDLE_BYTES, person=b"pkn annex").digest()
