"""Sending of a suggested edit to an item's owner, as a comment that carries a patch."""

from __future__ import annotations

import asyncio
from dataclasses import replace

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
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.library.contents.reader import ContentReader
from pknd.library.contents.secret_check import check_secret
from pknd.library.editing.edit import edited
from pknd.library.links.mentions import (
    MentionAudience,
    mention_warnings,
    mentioned,
    readers_of,
    without_petnames,
)
from pknd.library.publishing.gate import UnsignedRecord
from pknd.library.publishing.preconditions import goes_on
from pknd.library.publishing.publisher import Publisher
from pknd.library.remarks.seen_readers import check_readers
from pknd.library.remarks.service import audience_of_remark
from pknd.library.versions.editors import is_own
from pknd.library.versions.item_text import ItemText
from pknd.library.versions.shown_text import fetch_current, fetch_versions
from pknd.library.versions.successors import named_versions
from pknd.library.versions.suggestions import edits_by, with_edits
from pknd.social.circles.read_only import only_reads
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import StoredRecord

_FETCH_SECONDS = 30.0
_MESSAGE_BYTES = 1000
_WORDING_BYTES = 2000
_AROUND_CHARS = 40
"""Characters of context on each side of a change, in its plain-text description."""


async def suggest(
    env: Environment,
    publisher: Publisher,
    contents: ContentReader,
    state: ItemState,
    held: StoredRecord,
    request: EditRequest,
) -> Published:
    """Send an edit to the owner of an item, who can accept or decline it.

    Raises DomainError if the item is the user's own or not a text, or the change is empty or too large.
    """
    store, view, item = env.store, publisher.people, held.record.item_id
    if is_own(state, view.me) and not only_reads(view, state.circle):
        raise DomainError(ErrorCode.CONFLICT, "this text is your own", "edit it instead")
    _check_request(request)
    seen = [one for one in request.shown or (request.base,) if one]
    await store.read(lambda db: check_readers(db, view, item, seen))
    sent = await store.read(
        lambda db: {cid_text(cid): one for cid, one in edits_by(db, item, view.me).items()}
    )
    earlier = [sent[one] for one in request.shown if one in sent]
    if named := [one for one in seen if one not in sent]:
        bases = await store.read(lambda db: named_versions(db, item, named))
        base = await fetch_versions(store, contents, bases, _FETCH_SECONDS)
    else:
        base = await fetch_current(store, contents, item, _FETCH_SECONDS)
    if base is None or (base := await asyncio.to_thread(with_edits, base, earlier)) is None:
        raise DomainError(
            ErrorCode.CONFLICT,
            "a change needs a text that is here and not too long",
            "write a comment instead",
        )
    if request.restore and request.text is None:
        await contents.need(held, _FETCH_SECONDS)
        if old := await fetch_versions(store, contents, [held], 0):
            request = replace(request, text=old.text, title=request.title or old.title)
    audience = await store.read(lambda db: audience_of_remark(db, held, view))
    request = replace(request, message=without_petnames(view, request.message))
    people = await store.read(lambda db: readers_of(db, view, item))
    body, notes = await asyncio.to_thread(_comment, env, publisher, base, request, audience, people)
    body = replace(body, base=(*body.base, *(one.record.id for one in earlier)))
    draft = UnsignedRecord("comment", audience, item, body=body, preconditions=[goes_on(state, base.ids[0])])
    [(record, _)] = await publisher.commit([draft])
    name, readers = _deciders(state, view), held.record.audience or PUBLIC
    waits = (
        f"your suggestion waits for {name} to accept it; all readers of the text can see it"
        if request.suggest
        else f"your edit shows once the computer of {name} has taken it in"
    )
    if readers == PUBLIC and not view.circles_with(state.creator):
        # Public records go only to people who want their author's, and nobody tells whom they trust.
        waits = (
            f"your suggestion is public; {name} gets it only if you are in their network of trust"
            if state.creator in view.neighbours
            else f"your suggestion is public: your friends see it, but {name} may never get it"
        )
    return Published(
        cid_text(record.id),
        record.kind,
        base.title,
        record.time,
        0,
        audience_label(view, readers),
        cid_text(item),
        warnings=(waits, *notes),
    )


def _deciders(state: ItemState, view: PeopleView) -> str:
    """Name the people who can accept or decline a suggestion on an item, for a message to the user."""
    if state.circle is None:
        return "its author" if state.creator is None else view.name(state.creator)[0]
    is_present = state.owner in view.readers(state.circle) - circle_readers(view.circles.get(state.circle))
    return (
        f"{view.name(state.owner)[0]} or an admin" if state.owner and is_present else "an admin of the team"
    )


def _check_request(request: EditRequest) -> None:
    rest = replace(request, path=None, text=None, title=None, tags=None, base=None, shown=(), restore=False)
    if rest != EditRequest(suggest=request.suggest, message=request.message):
        raise DomainError(
            ErrorCode.NOT_YOURS,
            "only its author can change more than its text, title and tags",
            "ask in a comment",
        )
    if len(request.message.encode("utf-8", "replace")) > _MESSAGE_BYTES:
        raise DomainError(
            ErrorCode.TOO_LARGE,
            f"the message has more than {_MESSAGE_BYTES} bytes",
            "say the rest in a reply",
        )


def _comment(
    env: Environment,
    publisher: Publisher,
    base: ItemText,
    request: EditRequest,
    audience: str,
    readers: MentionAudience,
) -> tuple[Comment, tuple[str, ...]]:
    """Build the comment that carries a suggested edit. Also return warnings for the user. Blocking."""
    held = base.versions[0]
    if not isinstance(item := held.record.body, Item):
        raise TypeError(f"a {held.record.kind} is not a page or file")
    if request.path is None and request.text is None:
        request = replace(request, text=base.text)
    check_secret(request.path, request.text, audience)
    check_secret(None, request.message, audience)
    new = edited(env.store, held, item, request, publisher.people)
    too_large = DomainError(
        ErrorCode.TOO_LARGE,
        "this change is too large to send to the author at once",
        "make it in several steps",
    )
    if new.data is None:
        raise too_large
    typed = new.data.decode("utf-8", "replace")
    text = without_comments(typed, base.media_type)
    tags = base.tags if request.tags is None else new.tags
    try:
        patch = Patch(
            diff_of(base.text, text),
            None
            if new.title == base.title or (new.title == item.title and not request.title)
            else clipped(new.title, TITLE_BYTES),
            tuple(tag for tag in tags if tag not in base.tags),
            tuple(tag for tag in base.tags if tag not in tags),
        )
    except TooDifferent:
        raise too_large from None
    if patch == Patch(""):
        raise DomainError(ErrorCode.CONFLICT, "you changed nothing, so nothing was sent")
    try:
        packed = pack_patch(replace(patch, is_edit=not request.suggest))
    except BadEncoding as error:
        raise DomainError(ErrorCode.NOT_CAPTURED, f"this cannot be sent: {error}", "change it") from error
    if packed is None:
        raise too_large
    message, view = without_comments(request.message).strip(), publisher.people
    words = f"{message}\n\n{HEADING}\n\n{_in_words(patch)}".strip()
    notes = [] if text == typed else ["hidden comments are left out of it, and not kept"]
    # The owner looks up no names for the writer, who would learn whom the owner knows.
    told, warned = mentioned(view, base.text, readers), mention_warnings(view, base.text, readers)
    keys = [
        *mentioned(view, message, readers),
        *(one for one in mentioned(view, text, readers) if one not in told),
    ]
    notes += mention_warnings(view, message, readers)
    notes += [one for one in mention_warnings(view, text, readers) if one not in warned]
    comment = Comment(
        held.record.id, words, mentions=tuple(dict.fromkeys(keys))[:MENTIONS], base=base.ids, patch=packed
    )
    return comment, tuple(dict.fromkeys(notes))


def _in_words(patch: Patch) -> str:
    """Describe a patch in plain text, for earlier releases that show only a comment's text."""
    parts = [f"Title: {patch.title}"] if patch.title else []
    parts += [f"Add the tag {tag}" for tag in patch.tags_added]
    parts += [f"Remove the tag {tag}" for tag in patch.tags_removed]
    for hunk in hunks_of(patch.diff) or ():
        old, new = (" ".join(" ".join(lines).split()) for lines in (hunk.old, hunk.new))
        same = len(common_prefix(old, new))
        tail = len(common_prefix(old[same:][::-1], new[same:][::-1]))
        begin, cut = max(same - _AROUND_CHARS, 0), max(tail - _AROUND_CHARS, 0)
        for label, side in (("Before", old), ("After", new)):
            parts.append(
                f"{label}: {'…' if begin else ''}{side[begin : len(side) - cut]}{'…' if cut else ''}"
            )
    return clipped("\n\n".join(parts), _WORDING_BYTES)
