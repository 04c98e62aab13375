"""Views and forms of sign-offs: asking, signing, approving, the record and its exports."""

from __future__ import annotations

from datetime import date, datetime
from functools import partial
from typing import Any
from urllib.parse import quote

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.sign_offs import (
    APPROVED,
    CLAIMED_TIMES,
    FILE_REVEALS,
    READ,
    TABLE_REVEALS,
    AskRequest,
    Exported,
    ProofRequest,
    RemindRequest,
    RequestChoice,
    SignOffWritten,
    SignRequest,
)
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, field
from pknd.faces.web.pages.formatted import formatted_changes
from pknd.faces.web.pages.versions import render_about

_WAIT_SECONDS = 10.0
_CHANGED = "it changed while you were reading, so nothing is signed yet; read it again, then sign"


def routes() -> list[web.RouteDef]:
    return [
        web.get("/items/{item}/signed", _record),
        web.get("/items/{item}/signed/table", _table),
        web.get("/items/{item}/signed/proof", _proof),
        web.get("/items/{item}/since", _since),
        web.get("/items/{item}/ask", _asking),
        web.post("/items/{item}/ask", _ask),
        web.post("/items/{item}/sign", _sign),
        web.post("/items/{item}/approve", partial(_sign, approves=True)),
        web.post("/items/{item}/remind", _remind),
        web.post("/items/{item}/end-request", _end),
    ]


async def _item(request: web.Request, *, fetch: bool = False) -> ItemDetail:
    items, ref = request.app[FACE].library.items, request.match_info["item"]
    return await items.show(ref, fetch=fetch, timeout_s=_WAIT_SECONDS if fetch else 0)


def _choice(request: web.Request) -> RequestChoice:
    return RequestChoice(request.query.get("request") or None)


def _today(request: web.Request) -> date:
    return datetime.fromtimestamp(request.app[FACE].now() / 1000).date()


async def _record(request: web.Request) -> web.StreamResponse:
    record = await request.app[FACE].library.sign_offs.report(request.match_info["item"], _choice(request))
    due = record.request and record.request.due
    return await render_about(
        request,
        "sign_offs/record.html",
        await _item(request),
        record=record,
        days_left=(date.fromisoformat(due) - _today(request)).days if due else None,
        said={"times": CLAIMED_TIMES, "table": TABLE_REVEALS, "file": FILE_REVEALS},
    )


async def _table(request: web.Request) -> web.StreamResponse:
    table = await request.app[FACE].library.sign_offs.export_table(
        request.match_info["item"], _choice(request)
    )
    return _download(table, "text/csv")


async def _proof(request: web.Request) -> web.StreamResponse:
    wanted = ProofRequest(request.query.get("version"))
    proof = await request.app[FACE].library.sign_offs.export_proof(request.match_info["item"], wanted)
    return _download(proof, "application/jsonl")


def _download(file: Exported, media_type: str) -> web.Response:
    headers = {"Content-Disposition": f"attachment; filename*=UTF-8''{quote(file.name, safe='')}"}
    return web.Response(text=file.content, content_type=media_type, charset="utf-8", headers=headers)


async def _since(request: web.Request) -> web.StreamResponse:
    """Compare the text with the one that the user signed, an admin approved, or a request names."""
    face, item = request.app[FACE], await _item(request, fetch=True)
    standing, what = item.sign_offs, request.query.get("what", "own")
    said = {} if standing is None else {"own": standing.own, "approval": standing.approval}
    requests = {} if standing is None else {one.id: one for one in standing.requests}
    if (earlier := said.get(what) or requests.get(what)) is None:
        raise DomainError(ErrorCode.CONFLICT, "there is no signed version to compare it with")
    before = await face.library.items.show_versions(earlier.text.versions, timeout_s=_WAIT_SECONDS)
    return await _changes(request, before, item, earlier)


async def _changes(
    request: web.Request, before: ItemDetail, item: ItemDetail, earlier: object, *, began: bool = False
) -> web.StreamResponse:
    face = request.app[FACE]
    is_text = before.text is not None and item.text is not None
    return await render_about(
        request,
        "sign_offs/since.html",
        item,
        earlier=earlier,
        before=before,
        began=began,
        is_text=is_text,
        text=await formatted_changes(face, before, item) if is_text else None,
    )


async def _asking(request: web.Request, **refused: Any) -> web.StreamResponse:
    face, item = request.app[FACE], await _item(request, fetch=True)
    if item.sign_offs is None or not item.sign_offs.may_ask:
        raise DomainError(ErrorCode.NOT_YOURS, "only a team's writers and admins can ask others to read")
    again, standing = request.query.get("again"), item.sign_offs
    earlier = (one for one in standing.requests if (one.id == again if again else one.asker.own))
    return await render_about(
        request,
        "sign_offs/ask.html",
        item,
        members=await face.library.sign_offs.members(item.item),
        earlier=next(earlier, None),
        again=bool(again),
        today=_today(request).isoformat(),
        **refused,
    )


async def _ask(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    wanted = AskRequest(
        tuple(map(str, fields.getall("person", ()))),
        field(fields, "due") or None,
        field(fields, "note"),
        again="again" in fields,
        shown=tuple(field(fields, "base").split()),
    )
    try:
        written = await face.library.sign_offs.ask_to_read(request.match_info["item"], wanted)
    except DomainError as error:
        return await _asking(request, status=422, refusal=error, typed=wanted)
    return _to_record(request, written)


async def _sign(request: web.Request, *, approves: bool = False) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    shown, began = (tuple(field(fields, name).split()) for name in ("base", "began"))
    if began and set(began) != set(shown):
        item = await _item(request, fetch=True)
        try:
            before = await face.library.items.show_versions(began, timeout_s=_WAIT_SECONDS)
        except DomainError:
            before = None
        if before is None or before.text is None or item.text is None:
            return face.saved(request, f"/items/{item.item}", [_CHANGED])
        if (before.title, before.text, before.url) != (item.title, item.text, item.url) or set(shown) != set(
            item.shown or [item.id]
        ):
            return await _changes(request, before, item, {"mark": APPROVED if approves else READ}, began=True)
    sign = face.library.sign_offs.approve if approves else face.library.sign_offs.sign
    written = await sign(request.match_info["item"], SignRequest(shown))
    return face.saved(request, f"/items/{written.item}", written.warnings)


async def _remind(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    people = tuple(map(str, fields.getall("person", ())))
    wanted = RemindRequest(field(fields, "request") or None, people, share="share" in fields)
    written = await face.library.sign_offs.remind(request.match_info["item"], wanted)
    return _to_record(request, written, wanted.request)


async def _end(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    choice = RequestChoice(field(await face.form(request), "request") or None)
    written = await face.library.sign_offs.end_request(request.match_info["item"], choice)
    return _to_record(request, written, choice.request)


def _to_record(request: web.Request, written: SignOffWritten, chosen: str | None = None) -> web.Response:
    query = f"?request={quote(chosen, safe='')}" if chosen else ""
    return request.app[FACE].saved(request, f"/items/{written.item}/signed{query}", written.warnings)
