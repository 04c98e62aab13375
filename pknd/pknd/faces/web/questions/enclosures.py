"""The choice and the preview of an answer with a note, and the question before an introduction."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from aiohttp import web

from pkn_protocol.control.enclosures import EncloseRequest, IntroduceRequest, PreviewRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.query import QueryRequest, Scope
from pkn_protocol.control.references import ITEM_LINK, without_address
from pkn_protocol.control.summaries import ItemSummary, ListFilter
from pknd.base.errors import DomainError
from pknd.faces.web.editors.preview import preview_of
from pknd.faces.web.face import FACE, Face, field
from pknd.faces.web.search.typing_help import ends_unfinished, plain_words
from pknd.finding.search.unquoted_retry import final_result
from pknd.library.publishing.uploads import replace_names_with_ids
from pknd.social.trust.own_circles import PRIVATE

_CANDIDATES, _OFFERED = 100, 6
"""Many matches may be a team's pages, which cannot be sent."""


def routes() -> list[web.RouteDef]:
    return [
        web.get("/items/{item}/enclose", _show_note),
        web.post("/items/{item}/enclose", _enclose),
        web.post("/items/{item}/introduce", _introduce),
    ]


async def _show_note(request: web.Request) -> web.StreamResponse:
    """Preview the chosen note, or list the user's notes that have some words."""
    face, words = request.app[FACE], request.query.get("q", "").strip()
    if note := request.query.get("note", "").strip():
        return await _preview(request, PreviewRequest(note))
    template = "questions/notes.html" if "part" in request.query else "questions/choose_note.html"
    notes = await _own_notes(face, words)
    return face.render(request, template, question=request.match_info["item"], words=words, found_notes=notes)


async def _own_notes(face: Face, typed: str) -> Sequence[ItemSummary | ItemDetail]:
    """Find notes that the user could send. The last word may be unfinished, and no word lists the newest."""
    found: Sequence[ItemSummary]
    if link := ITEM_LINK.fullmatch(typed):
        return [await face.library.items.show(without_address(link[0]), fetch=False, timeout_s=0)]
    if words := plain_words(typed):
        begun = f"{words}*" if ends_unfinished(words) else words
        wanted = QueryRequest(begun, author="me", limit=_CANDIDATES, scope=Scope.LOCAL, words_only=True)
        found = (await final_result(face.finding.queries.query(wanted))).hits
    else:
        found = (await face.library.items.list_items(ListFilter(mine=True, limit=_CANDIDATES))).items
    return (await face.finding.expert_search.filter_sendable(found))[:_OFFERED]


async def _enclose(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    words, problem = field(fields, "text"), ""
    text, shown = (field(fields, name).replace("\r\n", "\n") for name in ("enclosure", "shown"))
    if (section := field(fields, "section").strip()) or text != shown:
        problem = "nothing was sent yet: look at the changed copy first" if field(fields, "send") else ""
    elif field(fields, "send"):
        try:
            wanted = EncloseRequest(text, words, for_readers=field(fields, "send") == "readers")
            sent = await face.finding.note_answers.send(request.match_info["item"], wanted)
            return face.saved(request, f"/items/{sent.item}", sent.warnings)
        except DomainError as error:
            problem = error.line()
    try:
        return await _preview(request, PreviewRequest(text=text, section=section or None), words, problem)
    except DomainError as error:
        # The user's cuts and words outlast a refusal.
        return face.render(
            request,
            "questions/enclose.html",
            status=409,
            preview=None,
            text=text,
            words=words,
            problem=error.line(),
        )


async def _preview(
    request: web.Request, wanted: PreviewRequest, words: str = "", problem: str = ""
) -> web.Response:
    face = request.app[FACE]
    preview = await face.finding.note_answers.preview(request.match_info["item"], wanted)
    text = await asyncio.to_thread(
        replace_names_with_ids, preview.text, {f"pkn:{file.id}": file.item for file in preview.pictures}
    )
    rendered = await preview_of(face, {"text": text, "to": PRIVATE})
    return face.render(
        request,
        "questions/enclose.html",
        preview=preview,
        rendered=rendered.text,
        text=preview.text,
        words=words,
        problem=problem,
    )


async def _introduce(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    wanted = IntroduceRequest(field(fields, "text").strip(), field(fields, "sure") == "yes")
    try:
        sent = await face.finding.introductions.introduce(request.match_info["item"], wanted)
    except DomainError as error:
        if error.code != ErrorCode.UNCONFIRMED:
            raise
        return face.render(
            request,
            "questions/introduce.html",
            ref=request.match_info["item"],
            terms=error.message,
            back=field(fields, "back"),
            accepts=bool(field(fields, "accepts")),
        )
    return face.saved(request, f"/items/{sent.item}", sent.warnings)
