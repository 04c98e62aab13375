"""The view that lists, renames and invites the user's own machines."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.devices import InviteDeviceRequest
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, field, go_to


def routes() -> list[web.RouteDef]:
    return [
        web.get("/devices", _show),
        web.post("/devices/invite", _invite),
        web.post("/devices/{device}/name", _rename),
    ]


async def _show(request: web.Request, *, trouble: str = "") -> web.StreamResponse:
    face = request.app[FACE]
    invitations = (await face.services.invitations.invitations()).invitations
    return face.render(
        request,
        "devices.html",
        status=422 if trouble else 200,
        devices=(await face.services.devices.devices()).devices,
        invitations=[one for one in invitations if one.kind == "device" and one.state == "open"],
        has_secret=(await face.services.identity.identity()).author_secret_on_disk,
        trouble=trouble,
    )


async def _invite(request: web.Request) -> web.StreamResponse:
    """Invite without the recovery words: a browser and its extensions may keep what is typed into it."""
    face = request.app[FACE]
    await face.form(request)
    made = await face.services.device_invitations.invite_device(InviteDeviceRequest())
    return go_to(f"/invitations/{made.number}")


async def _rename(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    try:
        await face.services.devices.rename_device(request.match_info["device"], field(fields, "name"))
    except DomainError as error:
        return await _show(request, trouble=error.message)
    return go_to("/devices")
