"""Sending of a suggested edit to an item's owner, as a comment that carries a patch."""

import asyncio
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, Published
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.cbor import BadEncoding
from pkn_protocol.records.ids import cid_text
from pkn_protocol.records.limits import MENTIONS, TITLE_BYTES
from pkn_protocol.records.model import Comment, Item
from pkn_protocol.records.suggestions import HEADING, Patch, pack_patch
from pkn_protocol.teams.team import readers_of as circle_readers
from pkn_protocol.text.matching import TooDifferent
from pkn_protocol.text.patches import diff_of, hunks_of
from pknd.base.errors import DomainError
from pknd.base.prefixes import common_prefix
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.excerpts import truncate_utf8
from pknd.items.contents.findings import findings_of_content
from pknd.items.contents.reader import ContentReader
from pknd.items.editing.edit import apply_edit
from pknd.items.links.mentions import (
    MentionAudience,
    mention_warnings,
    mentioned_readers,
    readers_of_item,
    without_petnames,
)
from pknd.items.publishing.preconditions import not_ended_or_erased
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.items.remarks.seen_readers import check_readers_unchanged
from pknd.items.remarks.service import audience_of_remark
from pknd.items.remarks.telling import delivery_notice, owner_to_tell
from pknd.items.versions.editors import is_own
from pknd.items.versions.item_text import ItemText
from pknd.items.versions.shown_text import fetch_current_text, fetch_merged_text
from pknd.items.versions.successors import find_versions_by_id
from pknd.items.versions.suggestions import apply_edits, edits_sent_by
from pknd.social.circles.members.read_only import has_reader_role
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import StoredRecord

_FETCH_SECONDS = 30.0
_MAX_MESSAGE_BYTES = 1000
_MAX_DESCRIPTION_BYTES = 2000
_CONTEXT_CHARS = 40
"""Number of unchanged characters shown before and after a change, in a patch's plain-text description."""


async def send_suggestion(
    env: Environment,
    publisher: Publisher,
    contents: ContentReader,
    state: ItemState,
    version: StoredRecord,
    request: EditRequest,
) -> Published:
    """Send an edit to the owner of an item, who can accept or decline it.

    Raises DomainError if the item is the user's own or not a text, or the change is empty or too large.
    """
    store = env.store
    view = publisher.people
    item = version.record.item_id
    if is_own(state, view.me) and not has_reader_role(view, state.circle):
        raise DomainError(ErrorCode.CONFLICT, "this text is your own", "edit it instead")
    _check_request(request)
    base_refs = [ref for ref in request.shown or (request.base,) if ref]
    await store.read(lambda db: check_readers_unchanged(db, view, item, base_refs))
    sent_edits = await store.read(
        lambda db: {cid_text(cid): edit for cid, edit in edits_sent_by(db, item, view.me).items()}
    )
    earlier_edits = [sent_edits[ref] for ref in request.shown if ref in sent_edits]
    if version_refs := [ref for ref in base_refs if ref not in sent_edits]:
        bases = await store.read(lambda db: find_versions_by_id(db, item, version_refs))
        base = await fetch_merged_text(store, contents, bases, _FETCH_SECONDS)
    else:
        base = await fetch_current_text(store, contents, item, _FETCH_SECONDS)
    if base is None or (base := await asyncio.to_thread(apply_edits, base, earlier_edits)) is None:
        raise DomainError(
            ErrorCode.CONFLICT,
            "a change needs a text that is here and not too long",
            "write a comment instead",
        )
    if request.restore and request.text is None:
        await contents.require(version, _FETCH_SECONDS)
        if restored := await fetch_merged_text(store, contents, [version], 0):
            request = replace(request, text=restored.text, title=request.title or restored.title)
    audience = await store.read(lambda db: audience_of_remark(db, version, view))
    request = replace(request, message=without_petnames(view, request.message))
    mention_audience = await store.read(lambda db: readers_of_item(db, view, item))
    body, notes = await asyncio.to_thread(
        _build_comment, env, publisher, base, request, audience, mention_audience
    )
    body = replace(body, base=(*body.base, *(edit.record.id for edit in earlier_edits)))
    if request.tell_author:
        body = replace(body, tells=owner_to_tell(view, state, version.record))
    draft = UnsignedRecord(
        "comment", audience, item, body=body, preconditions=[not_ended_or_erased(state, base.ids[0])]
    )
    [(record, _)] = await publisher.commit([draft])
    approver_names = _format_approver_names(state, view)
    readers = version.record.audience or PUBLIC
    status_message = (
        f"your suggestion waits for {approver_names} to accept it; all readers of the text can see it"
        if request.suggest
        else f"your edit shows once the computer of {approver_names} has taken it in"
    )
    if body.tells:
        status_message = f"your suggestion is public; {delivery_notice(view, body.tells)}"
    elif readers == PUBLIC and not view.circles_with(state.creator):
        # Public records go only to people who subscribe to their author, and people do not reveal whom they
        # trust.
        status_message = (
            f"your suggestion is public; {approver_names} gets it only if you are in their network of trust"
            if state.creator in view.neighbours
            else f"your suggestion is public: your friends see it, but {approver_names} may never get it"
        )
    return Published(
        cid_text(record.id),
        record.kind,
        base.title,
        record.time,
        0,
        audience_label(view, readers),
        cid_text(item),
        warnings=(status_message, *notes),
    )


def _format_approver_names(state: ItemState, view: PeopleView) -> str:
    """Name the people who can accept or decline a suggestion on an item, for a message to the user."""
    if state.circle is None:
        return "its author" if state.creator is None else view.label(state.creator)
    is_owner_still_writer = state.owner in view.readers(state.circle) - circle_readers(
        view.circles.get(state.circle)
    )
    return (
        f"{view.label(state.owner)} or an admin"
        if state.owner and is_owner_still_writer
        else "an admin of the team"
    )


def _check_request(request: EditRequest) -> None:
    other_fields = replace(
        request, path=None, text=None, title=None, tags=None, base=None, shown=(), restore=False
    )
    allowed = EditRequest(suggest=request.suggest, message=request.message, tell_author=request.tell_author)
    if other_fields != allowed:
        raise DomainError(
            ErrorCode.NOT_YOURS,
            "only its author can change more than its text, title and tags",
            "ask in a comment",
        )
    if len(request.message.encode("utf-8", "replace")) > _MAX_MESSAGE_BYTES:
        raise DomainError(
            ErrorCode.TOO_LARGE,
            f"the message has more than {_MAX_MESSAGE_BYTES} bytes",
            "say the rest in a reply",
        )


def _build_comment(
    env: Environment,
    publisher: Publisher,
    base: ItemText,
    request: EditRequest,
    audience: str,
    readers: MentionAudience,
) -> tuple[Comment, tuple[str, ...]]:
    """Build the comment that carries a suggested edit. Also return warnings for the user. Blocking."""
    base_version = base.versions[0]
    if not isinstance(item := base_version.record.body, Item):
        raise TypeError(f"a {base_version.record.kind} is not a page or file")
    if request.path is None and request.text is None:
        request = replace(request, text=base.text)
    parsed = apply_edit(env.store, base_version, item, request, publisher.people)
    too_large_error = DomainError(
        ErrorCode.TOO_LARGE,
        "this change is too large to send to the author at once",
        "make it in several steps",
    )
    if parsed.data is None:
        raise too_large_error
    typed_text = parsed.data.decode("utf-8", "replace")
    text = without_comments(typed_text, base.syntax)
    # The publisher sees only a patch, in which a label and its value may lie apart.
    findings = findings_of_content(replace(parsed, text=text), Path(request.path) if request.path else None)
    findings = publisher.sharing.select_new(findings, base_version.record.item_id)
    findings += publisher.sharing.find_new_guesses(parsed, base_version.record.item_id)
    publisher.sharing.require_consent("the text", findings, audience)
    tags = base.tags if request.tags is None else parsed.tags
    try:
        patch = Patch(
            diff_of(base.text, text),
            None
            if parsed.title == base.title or (parsed.title == item.title and not request.title)
            else truncate_utf8(parsed.title, TITLE_BYTES),
            tuple(tag for tag in tags if tag not in base.tags),
            tuple(tag for tag in base.tags if tag not in tags),
        )
    except TooDifferent:
        raise too_large_error from None
    if patch == Patch(""):
        raise DomainError(ErrorCode.CONFLICT, "you changed nothing, so nothing was sent")
    try:
        packed_patch = pack_patch(replace(patch, is_edit=not request.suggest))
    except BadEncoding as error:
        raise DomainError(ErrorCode.NOT_CAPTURED, f"this cannot be sent: {error}", "change it") from error
    if packed_patch is None:
        raise too_large_error
    message = without_comments(request.message).strip()
    view = publisher.people
    comment_text = f"{message}\n\n{HEADING}\n\n{_describe_patch(patch)}".strip()
    notes = [] if text == typed_text else ["hidden comments are left out of it, and not kept"]
    # The writer resolves the mentions. If the owner did, the writer would learn whom the owner knows.
    already_mentioned = mentioned_readers(view, base.text, readers)
    old_warnings = mention_warnings(view, base.text, readers)
    mentioned_people = [
        *mentioned_readers(view, message, readers),
        *(person for person in mentioned_readers(view, text, readers) if person not in already_mentioned),
    ]
    notes += mention_warnings(view, message, readers)
    notes += [warning for warning in mention_warnings(view, text, readers) if warning not in old_warnings]
    comment = Comment(
        base_version.record.id,
        comment_text,
        mentions=tuple(dict.fromkeys(mentioned_people))[:MENTIONS],
        base=base.ids,
        patch=packed_patch,
    )
    return comment, tuple(dict.fromkeys(notes))


def _describe_patch(patch: Patch) -> str:
    """Describe a patch in plain text, for search and exports, which read only a comment's text."""
    parts = [f"Title: {patch.title}"] if patch.title else []
    parts += [f"Add the tag {tag}" for tag in patch.tags_added]
    parts += [f"Remove the tag {tag}" for tag in patch.tags_removed]
    for hunk in hunks_of(patch.diff) or ():
        old, new = (" ".join(" ".join(lines).split()) for lines in (hunk.old, hunk.new))
        prefix_length = len(common_prefix(old, new))
        suffix_length = len(common_prefix(old[prefix_length:][::-1], new[prefix_length:][::-1]))
        begin = max(prefix_length - _CONTEXT_CHARS, 0)
        trimmed_end = max(suffix_length - _CONTEXT_CHARS, 0)
        for label, side in (("Before", old), ("After", new)):
            parts.append(
                f"{label}: "
                f"{'…' if begin else ''}{side[begin : len(side) - trimmed_end]}{'…' if trimmed_end else ''}"
            )
    return truncate_utf8("\n\n".join(parts), _MAX_DESCRIPTION_BYTES)
