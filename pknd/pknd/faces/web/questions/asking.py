"""The asker's forms: a search that becomes a question, and the later consent to passing it on."""

from __future__ import annotations

from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import did_key
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, Face, field, go_to
from pknd.social.trust.audiences import find_audience


def routes() -> list[web.RouteDef]:
    return [web.post("/questions", _ask), web.post("/items/{item}/onward", _allow_passing_on)]


async def _ask(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    title = " ".join(field(fields, "title").split())
    is_onward = field(fields, "onward") == "yes"
    if to := field(fields, "details"):
        return go_to(_editor_address(face, title, to, is_onward=is_onward))
    if not (title and field(fields, "to")):
        raise DomainError(ErrorCode.BAD_REQUEST, "a question needs words and readers")
    wanted = PublishRequest(
        text=title, title=title, kind=Kind.QUESTION, audience=field(fields, "to"), relays=is_onward
    )
    published = await face.library.items.publish(wanted)
    return face.saved(request, f"/items/{published.item}", published.warnings)


def _editor_address(face: Face, title: str, to: str, *, is_onward: bool) -> str:
    # The editor knows a person by their id.
    if person := only_member(find_audience(face.social.people.view, to)):
        to = did_key(person)
    values = {"kind": "question", "title": title, "to": to}
    if is_onward:
        values["onward"] = "1"
    return f"/write?{urlencode(values)}"


async def _allow_passing_on(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    await face.form(request)
    edited = await face.library.items.edit(request.match_info["item"], EditRequest(onward=True))
    return face.saved(request, f"/items/{edited.item}", edited.warnings)
