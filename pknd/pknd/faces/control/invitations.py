"""Routes of invitations: those made here, and those of others."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.invitations import InviteRequest, JoinRequest
from pknd.base.errors import DomainError
from pknd.base.services import InvitationsService, JoinsService
from pknd.faces.control.acts import Acts
from pknd.faces.control.replies import reply
from pknd.faces.control.requests import Parameters, read_shape, reference


def routes(invitations: InvitationsService, joins: JoinsService, acts: Acts) -> list[web.RouteDef]:
    async def invite(request: web.Request) -> web.StreamResponse:
        return reply(await invitations.invite(await read_shape(request, InviteRequest)), 201)

    async def show_all(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        return reply(await invitations.invitations())

    async def remove(request: web.Request) -> web.StreamResponse:
        return reply(await invitations.remove(_number(request)))

    async def join(request: web.Request) -> web.StreamResponse:
        return reply(await joins.join(await read_shape(request, JoinRequest)))

    async def show_joins(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        return reply(await joins.joins())

    async def give_up(request: web.Request) -> web.StreamResponse:
        return reply(await joins.give_up(_number(request)))

    return [
        web.get("/v1/invitations", show_all),
        web.post("/v1/invitations", acts.whole(invite)),
        web.delete("/v1/invitations/{number}", acts.whole(remove)),
        web.get("/v1/joins", show_joins),
        web.post("/v1/joins", acts.whole(join)),
        web.delete("/v1/joins/{number}", acts.whole(give_up)),
    ]


def _number(request: web.Request) -> int:
    text = reference(request, "number")
    if not (text.isascii() and text.isdigit() and len(text) < 16):
        raise DomainError(ErrorCode.BAD_REFERENCE, f"{text!r} is not the number of an invitation")
    return int(text)
