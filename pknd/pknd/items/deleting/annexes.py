"""Annexes, the files that preserve a page's signatures and comments when it moves (SPEC, Sign-offs)."""

import re
import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from hashlib import blake2b

from pkn_protocol.control.kinds import Kind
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
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.excerpts import truncate_utf8
from pknd.formats.capture.syntax.markdown_stripping import plain_prose
from pknd.items.deleting.rescued_history import comment_section
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.remarks.signature_files import build_signature_file, export_file_name, public_name
from pknd.items.versions.item_text import current_text, load_versions
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.deleting.rescued_records import SavedRecord
from pknd.storage.store.records.discussion.remarks import remarks_on
from pknd.storage.store.records.discussion.sign_offs import sign_offs_on
from pknd.storage.store.records.items.audience_changes import earlier_items
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.version_list import version_number
from pknd.storage.store.records.lookup import COLUMNS, StoredRecord, get_record, stored_from_row

_SIGN_OFF_VERBS = {READ: "read", APPROVED: "approved"}
_UNSIGNED_COPY_WARNING = (
    "This copy is not signed. For proof, download the file of signatures, and verify it with pkn.\n"
)


def annexes_of(db: sqlite3.Connection, item: Cid) -> list[StoredRecord]:
    """List a page's annexes (files of its signatures and comments), whatever their audience.

    Annexes that belong to the page's old ids, from before it moved, are included.
    """
    links_clause = "rowid IN (SELECT record FROM link WHERE target = ?)"
    query = f"SELECT {COLUMNS} FROM record NOT INDEXED WHERE {links_clause} AND shown"  # noqa: S608
    return list(
        {
            annex.record.item_id: annex
            for page in (item, *earlier_items(db, item))
            for annex in map(stored_from_row, db.execute(query, (page,)).fetchall())
            if body_of(annex.record).annex == page and state_of(db, annex.record.item_id).is_attached
        }.values()
    )


def shared_remarks(db: sqlite3.Connection, state: ItemState, now: int) -> list[Record]:
    """List the signatures, approvals and comments that a page's team can read."""
    signatures = [
        sign_off.record for sign_off in sign_offs_on(db, state.item) if sign_off.mark in _SIGN_OFF_VERBS
    ]
    comments = [comment.record for comment in remarks_on(db, state.item, now=now).comments]
    return [remark for remark in signatures + comments if state.circle and remark.audience == state.circle]


def signed_texts(db: sqlite3.Connection, item: Cid) -> Iterator[tuple[list[StoredRecord], list[SignOff]]]:
    """Yield each text of a page that somebody has signed off, as (versions, sign-offs).

    A text may be the merge of several versions. It is skipped unless all those versions are stored.
    """
    circle = state_of(db, item).circle
    for base, sign_offs in _group_by_text(
        sign_off for sign_off in sign_offs_on(db, item) if sign_off.record.audience == circle
    ).items():
        versions = [
            version
            for version in load_versions(db, base)
            if version.record.is_item and version.record.item_id == item
        ]
        if len(versions) == len(base):
            yield versions, sign_offs


def annex_drafts(
    db: sqlite3.Connection, env: Environment, view: PeopleView, old_id: Cid, new_id: Cid, audience: str
) -> list[UnsignedVersion]:
    """Draft the annexes: files that preserve the sign-offs and comments of the moved page `old_id`.

    They are attached to the page's copy `new_id`. Annexes that the copy already has are left out.
    """
    state = state_of(db, old_id)
    drafts = list[UnsignedVersion]()
    labels = dict[frozenset[Cid], str]()
    for signed_versions, sign_offs in signed_texts(db, old_id):
        versions = [version.record for version in signed_versions]
        label = "version " + " and ".join(str(version_number(db, version)) for version in versions)
        labels[frozenset(sign_offs[0].base)] = label
        drafts += _draft_proof_file(
            db, env, view, versions, sign_offs, f"Signatures on {label} of {state.text_merge.title}"
        )
    remarks = shared_remarks(db, state, env.now())
    # The private history has the comments already.
    if remarks and (audience != PRIVATE or any(map(parse_sign_off, remarks))):
        page_text = current_text(db, env.store.files, old_id)
        drafts.append(
            _draft_signers_and_comments(
                view, remarks, labels, state.text_merge.title, page_text.text if page_text else ""
            )
        )
    existing_dedup_keys = {
        body_of(annex.record).handle
        for annex in annexes_of(db, new_id)
        if audience in (PRIVATE, annex.record.audience)
    }
    return [
        replace(draft, audience=audience, is_attached=True).with_fields(annex=new_id)
        for draft in drafts
        if draft.fields.handle not in existing_dedup_keys
    ]


def draft_signature_copies(
    db: sqlite3.Connection, env: Environment, view: PeopleView, backups: Sequence[SavedRecord]
) -> list[UnsignedVersion]:
    """Draft private files that preserve the signatures on deleted texts.

    They are for a user who had requested signatures on the page, or had approved it.
    """
    versions_by_id = {backup.record.id: backup.record for backup in backups if backup.record.is_item}
    drafts = list[UnsignedVersion]()
    for base, sign_offs in _group_by_text(
        filter(None, (parse_sign_off(backup.record) for backup in backups if backup.is_current))
    ).items():
        if all(cid in versions_by_id for cid in base) and not all(get_record(db, cid) for cid in base):
            title = f"{body_of(versions_by_id[base[0]]).title} (kept)"
            proof = _draft_proof_file(
                db, env, view, [versions_by_id[cid] for cid in base], sign_offs, f"Signatures on {title}"
            )
            drafts += proof or [
                _draft_signers_and_comments(view, [sign_off.record for sign_off in sign_offs], {}, title)
            ]
    return drafts


def _group_by_text(sign_offs: Iterable[SignOff]) -> dict[tuple[Cid, ...], list[SignOff]]:
    groups = defaultdict[tuple[Cid, ...], list[SignOff]](list)
    for sign_off in sign_offs:
        groups[tuple(sorted(sign_off.base))].append(sign_off)
    return {
        base: group
        for base, group in groups.items()
        if any(sign_off.mark in _SIGN_OFF_VERBS for sign_off in group)
    }


def _draft_proof_file(
    db: sqlite3.Connection,
    env: Environment,
    view: PeopleView,
    versions: Sequence[Record],
    sign_offs: Sequence[SignOff],
    title: str,
) -> list[UnsignedVersion]:
    try:
        data = build_signature_file(db, env, view, versions, sign_offs)
    except DomainError:
        # The unsigned list still names the signers, and a move's plan has warned of this.
        return []
    name = export_file_name(body_of(versions[0]).title, f"signatures{PROOF_SUFFIX}")
    parsed = ParsedContent(
        Kind.FILE,
        truncate_utf8(title, TITLE_BYTES),
        SIGNATURES_TYPE,
        data=data,
        size=len(data),
        name=name,
    )
    return [
        UnsignedVersion(parsed, PRIVATE).with_fields(
            handle=_annex_dedup_key(b"file", (sign_off.record for sign_off in sign_offs))
        )
    ]


def _draft_signers_and_comments(
    view: PeopleView,
    remarks: Sequence[Record],
    labels: dict[frozenset[Cid], str],
    title: str,
    page_text: str = "",
) -> UnsignedVersion:
    """Draft the unsigned text that lists the signers and quotes the comments."""

    def author_name(record: Record) -> str:
        return re.sub(r"[^\w .-]", "", public_name(view, record.audience, record.author)) or "A member"

    def quotable_text(comment: Comment) -> str:
        # A passage that the page no longer has may have been erased.
        is_gone = comment.quote is not None and remove_whitespace(comment.quote.exact) not in page_prose
        return text_without_quote(comment, comment.text) if is_gone else comment.text

    page_prose = remove_whitespace(plain_prose(page_text))
    signers = [
        f"- {author_name(sign_off.record)} {_SIGN_OFF_VERBS[sign_off.mark]} "
        f"{labels.get(frozenset(sign_off.base), 'a deleted version')},"
        f" {datetime.fromtimestamp(sign_off.record.time / 1000, UTC).date()}\n"
        for sign_off in sorted(filter(None, map(parse_sign_off, remarks)), key=sign_off_sort_key)
        if sign_off.mark in _SIGN_OFF_VERBS
    ]
    comments = [
        comment_section(remark, quotable_text(remark.body), author_name(remark))
        for remark in remarks
        if isinstance(remark.body, Comment) and not parse_sign_off(remark)
    ]
    if signers and comments:
        heading = "Signers and comments"
    elif signers:
        heading = "Signers"
    else:
        heading = "Comments"
    title = truncate_utf8(f"{heading} of {title}", TITLE_BYTES)
    text = "".join(
        (f"{_UNSIGNED_COPY_WARNING}\n" if signers else "This copy is not signed.\n", *signers, *comments)
    )
    parsed = replace(capture_markdown(text, fallback_title=title), title=title, kind=Kind.NOTE)
    return UnsignedVersion(parsed, PRIVATE, is_by_others=True).with_fields(
        handle=_annex_dedup_key(b"list", remarks)
    )


def _annex_dedup_key(kind: bytes, records: Iterable[Record]) -> bytes:
    ids = b"".join(sorted(record.id for record in records))
    return blake2b(kind + ids, digest_size=HANDLE_BYTES, person=b"pkn annex").digest()
