"""Forms below an item: comments, verdicts, ratings, tags and sharing."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.questions import KeepRequest
from pkn_protocol.control.recognition import CorrectRequest
from pkn_protocol.control.remarks import CommentRequest, ShareRequest, TagRequest
from pkn_protocol.control.steps import NoticeCode
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.records.quotes import RESOLVED
from pknd.base.errors import DomainError
from pknd.faces.web.common.words import sentence
from pknd.faces.web.editors.draft_forms import typed_tags
from pknd.faces.web.face import FACE, Face, field, go_to, own_address
from pknd.library.publishing.preconditions import WriteConflict
from pknd.library.remarks.quotes import QuoteMissingError
from pknd.library.remarks.seen_readers import ReadersChangedError


def routes() -> list[web.RouteDef]:
    return [
        web.post("/items/{item}/comments", _comment),
        web.post("/items/{item}/rating", _about(_rate)),
        web.post("/items/{item}/tags", _about(_tag)),
        web.post("/items/{item}/correct", _about(_correct)),
        web.post("/items/{item}/share", _share),
        web.post("/items/{item}/verdict", _verdict),
        web.get("/unconfirmed", _unconfirmed),
    ]


Act = Callable[[Face, str, Mapping[str, Any]], Awaitable[str]]


def _about(act: Act) -> Callable[[web.Request], Awaitable[web.StreamResponse]]:
    """Make a handler that applies a form about an item, and returns to that part of the item's view."""

    async def handle(request: web.Request) -> web.StreamResponse:
        face, ref = request.app[FACE], request.match_info["item"]
        fields = await face.form(request)
        part = await act(face, ref, fields)
        return go_to(f"/items/{ref}{part}")

    return handle


async def _correct(face: Face, ref: str, fields: Mapping[str, Any]) -> str:
    await face.library.corrections.correct(
        ref, CorrectRequest(field(fields, "wrong"), field(fields, "right"))
    )
    return ""


async def _comment(sent: web.Request) -> web.StreamResponse:
    face, ref = sent.app[FACE], sent.match_info["item"]
    fields: Mapping[str, Any] = await face.form(sent)
    if sent.headers.get("Accept") == "application/json":
        return await _comment_in_place(face, ref, fields)
    try:
        name, warnings = await _write_comment(face, ref, fields)
    except ReadersChangedError as error:
        return face.render(sent, "unsent.html", status=409, refusal=error, text=field(fields, "text"))
    except DomainError as error:
        if error.code != ErrorCode.CONFLICT:
            raise
        # A section may wait for a removal. The text must outlast that.
        kept = {name: field(fields, name) for name in ("edit", "reply_to", "onward")}
        reason, text = error.line(), field(fields, "text")
        # The quote may have been erased, so neither the form nor the reason repeats it.
        if isinstance(error, QuoteMissingError):
            reason = "the passage has changed since you selected it"
        if field(fields, "quote"):
            reason += ". Another try puts your comment on the whole page"
        return face.render(
            sent, "comment_refused.html", status=409, ref=ref, kept=kept, reason=reason, text=text
        )
    # Warnings stand at the top. A resolved thread is folded away, and the reader goes on in the text.
    place = "" if warnings or field(fields, "mark") == RESOLVED else f"#c-{name}"
    return face.saved(sent, f"/items/{ref}{place}", warnings)


async def _comment_in_place(face: Face, ref: str, fields: Mapping[str, Any]) -> web.StreamResponse:
    """Answer an editor, which stays open and keeps the words of a refused comment."""
    try:
        _, warnings = await _write_comment(face, ref, fields)
    except DomainError as error:
        return web.json_response({"saved": False, "message": sentence(error.message)})
    return web.json_response({"saved": True, "message": " ".join(map(sentence, warnings))})


async def _write_comment(face: Face, ref: str, fields: Mapping[str, Any]) -> tuple[str, tuple[str, ...]]:
    """Write or change a comment, and return its id with the warnings."""
    if edited := field(fields, "edit"):
        changed = await face.library.items.edit(edited, EditRequest(text=field(fields, "text")))
        name, warnings = edited, changed.warnings
    else:
        # The form has promised the readers of the item that it names. An item's id is its first version's.
        request = CommentRequest(
            field(fields, "text"),
            field(fields, "reply_to") or None,
            mark=field(fields, "mark") or None,
            base=tuple(field(fields, "base").split()) or (ref,),
            quote=field(fields, "quote") or None,
            before=field(fields, "before"),
            after=field(fields, "after"),
            onward=field(fields, "onward") == "yes",
        )
        written = await face.library.remarks.comment(ref, request)
        name, warnings = written.id, written.warnings
    # The form has said who reads the comment.
    return name, tuple(one for one in warnings if not NoticeCode.PASSED_ON.matches(one))


async def _rate(face: Face, ref: str, fields: Mapping[str, Any]) -> str:
    value = field(fields, "value")
    if value not in {"", "1", "2", "3", "4", "5"}:
        raise DomainError(ErrorCode.BAD_REQUEST, "a rating is a number from 1 to 5")
    await face.library.remarks.rate(ref, int(value) if value else None, (ref,))
    return "#useful"


async def _tag(face: Face, ref: str, fields: Mapping[str, Any]) -> str:
    remove = field(fields, "remove")
    request = TagRequest(
        add=typed_tags(field(fields, "tag")), remove=(remove,) if remove else (), shown=(ref,)
    )
    await face.library.remarks.tag(ref, request)
    # The field stays open for the next tag.
    return "#tags" if remove else "?tagging#tags"


async def _share(sent: web.Request) -> web.StreamResponse:
    face, ref = sent.app[FACE], sent.match_info["item"]
    fields = await face.form(sent)
    request = ShareRequest(
        field(fields, "to") or "trusted", field(fields, "note").strip(), field(fields, "onward") == "yes"
    )
    try:
        shared = await face.finding.referrals.share(ref, request)
    except WriteConflict as error:
        return _show_write_conflict(sent, error, request.note)
    if shared.kind == Kind.QUESTION:
        return go_to(own_address(field(fields, "back")) or f"/items/{ref}")
    # An entry of a feed has become an item of its own.
    return go_to(f"/items/{shared.id}" if shared.kind == Kind.BOOKMARK else f"/items/{ref}#shared")


def _show_write_conflict(sent: web.Request, error: WriteConflict, text: str) -> web.StreamResponse:
    """Give back the words of a refused share or verdict. They are no comment, so no button sends them."""
    if not text:
        raise error
    ref = sent.match_info["item"]
    return sent.app[FACE].render(
        sent, "comment_refused.html", status=409, ref=ref, kept={}, reason=error.line(), text=text
    )


async def _verdict(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    wanted = CommentRequest(
        field(fields, "text"),
        reply_to=field(fields, "answer") or None,
        mark=field(fields, "mark"),
        base=tuple(field(fields, "base").split()),
        onward=field(fields, "onward") == "yes",
    )
    try:
        if field(fields, "keep") and wanted.reply_to:
            keeping = KeepRequest(wanted.text, wanted.onward)
            written = await face.finding.kept_notes.keep_note(wanted.reply_to, keeping)
        else:
            written = await face.library.remarks.comment(request.match_info["item"], wanted)
    except ReadersChangedError as error:
        if not wanted.text:
            raise
        return face.render(request, "unsent.html", status=409, refusal=error, text=wanted.text)
    except WriteConflict as error:
        return _show_write_conflict(request, error, wanted.text)
    return face.saved(request, f"/items/{written.item}", written.warnings if wanted.reply_to else ())


async def _unconfirmed(request: web.Request) -> web.StreamResponse:
    """List a circle's texts that need a verdict."""
    face, circle = request.app[FACE], request.query.get("circle") or None
    wanted = ListFilter(audience=circle, cursor=request.query.get("after") or None, unconfirmed=True)
    found = await face.library.items.list_items(wanted)
    return face.render(request, "unconfirmed.html", circle=circle, found=found, near=await face.speakers())
