"""Views for answering a question with a note, and for confirming an introduction.

The user chooses a note, previews it, and sends a copy (an enclosure). An introduction is an offer to connect
directly, between two people whose messages a third person forwards.
"""

import asyncio
from collections.abc import Sequence

from aiohttp import web

from pkn_protocol.control.enclosures import EncloseRequest, IntroduceRequest, PreviewRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.query import QueryRequest, Scope
from pkn_protocol.control.references import ITEM_LINK, without_address
from pkn_protocol.control.summaries import ItemSummary, ListFilter
from pkn_protocol.search.typed_query import may_end_mid_word
from pknd.base.errors import DomainError
from pknd.frontends.web.context import CONTEXT, WebContext, form_field
from pknd.frontends.web.editors.preview import render_preview
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.search.typing_help import plain_query
from pknd.items.publishing.uploads import replace_names_with_ids
from pknd.search.unquoted_retry import final_result
from pknd.social.trust.own_circles import PRIVATE

_MAX_EXAMINED_HITS, _MAX_OFFERED_NOTES = 100, 6
"""The most search hits that are examined, and the most notes that are then offered for sending.

The first limit is much higher, because many hits may have other people's words, and cannot be sent.
"""


def routes() -> list[WebRoute]:
    return [
        get("/items/{item}/enclose", _choose_note, phone=True),
        post("/items/{item}/enclose", _send_enclosure, phone=True, when_removed=True),
        post("/items/{item}/introduce", _send_introduction),
    ]


async def _choose_note(request: web.Request) -> web.StreamResponse:
    """Preview the chosen note, or list the user's notes that match the query."""
    context = request.app[CONTEXT]
    query = request.query.get("q", "").strip()
    if note := request.query.get("note", "").strip():
        return await _show_preview(request, PreviewRequest(note))
    template = "questions/notes.html" if "part" in request.query else "questions/choose_note.html"
    notes = await _find_sendable_notes(context, query)
    return context.render(
        request, template, question=request.match_info["item"], words=query, found_notes=notes
    )


async def _find_sendable_notes(context: WebContext, typed: str) -> Sequence[ItemSummary | ItemDetail]:
    """Find notes that the user could send.

    The last word of the query may be unfinished. An empty query lists the newest notes.
    """
    candidates: Sequence[ItemSummary]
    if link := ITEM_LINK.fullmatch(typed):
        return [await context.items.service.show(without_address(link[0]), fetch=False, timeout_s=0)]
    if words := plain_query(typed):
        query = f"{words}*" if may_end_mid_word(words) else words
        query_request = QueryRequest(
            query, author="me", limit=_MAX_EXAMINED_HITS, scope=Scope.LOCAL, words_only=True
        )
        candidates = (await final_result(context.search.queries.query(query_request))).hits
    else:
        candidates = (
            await context.items.service.list_items(ListFilter(mine=True, limit=_MAX_EXAMINED_HITS))
        ).items
    return (await context.search.expert_search.filter_sendable(candidates))[:_MAX_OFFERED_NOTES]


async def _send_enclosure(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    answer_text = form_field(fields, "text")
    source = form_field(fields, "note") or None
    problem = ""
    text, previewed_text = (form_field(fields, name).replace("\r\n", "\n") for name in ("enclosure", "shown"))
    if (section := form_field(fields, "section").strip()) or text != previewed_text:
        problem = "nothing was sent yet: look at the changed copy first" if form_field(fields, "send") else ""
    elif form_field(fields, "send"):
        try:
            enclose_request = EncloseRequest(
                text, answer_text, for_readers=form_field(fields, "send") == "readers", note=source
            )
            send_result = await context.search.note_answers.send(request.match_info["item"], enclose_request)
            return context.redirect_with_warnings(request, f"/items/{send_result.item}", send_result.warnings)
        except DomainError as error:
            problem = error.line()
    try:
        return await _show_preview(
            request, PreviewRequest(text=text, section=section or None, source=source), answer_text, problem
        )
    except DomainError as error:
        # Show the user's edited copy and answer again, so that a refusal loses neither.
        return context.render(
            request,
            "questions/enclose.html",
            status=409,
            preview=None,
            source=source,
            text=text,
            words=answer_text,
            problem=error.line(),
        )


async def _show_preview(
    request: web.Request,
    preview_request: PreviewRequest,
    answer_text: str = "",
    problem: str = "",
) -> web.Response:
    context = request.app[CONTEXT]
    preview = await context.search.note_answers.preview(request.match_info["item"], preview_request)
    text = await asyncio.to_thread(
        replace_names_with_ids, preview.text, {f"pkn:{file.id}": file.item for file in preview.pictures}
    )
    rendered_preview = await render_preview(context, {"text": text, "to": PRIVATE})
    return context.render(
        request,
        "questions/enclose.html",
        preview=preview,
        source=preview.note,
        rendered=rendered_preview.text,
        text=preview.text,
        words=answer_text,
        problem=problem,
    )


async def _send_introduction(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    introduce_request = IntroduceRequest(
        form_field(fields, "text").strip(), form_field(fields, "sure") == "yes"
    )
    try:
        sent = await context.search.introductions.introduce(request.match_info["item"], introduce_request)
    except DomainError as error:
        if error.code != ErrorCode.UNCONFIRMED:
            raise
        return context.render(
            request,
            "questions/introduce.html",
            ref=request.match_info["item"],
            terms=error.message,
            back=form_field(fields, "back"),
            accepts=bool(form_field(fields, "accepts")),
        )
    return context.redirect_with_warnings(request, f"/items/{sent.item}", sent.warnings)
