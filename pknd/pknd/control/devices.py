"""Routes of the user's own devices."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.devices import InviteDeviceRequest, RenameDeviceRequest
from pknd.control.acts import Acts
from pknd.control.replies import reply
from pknd.control.requests import Parameters, read_shape, reference
from pknd.services import DeviceInvitationsService, DevicesService


def routes(devices: DevicesService, invitations: DeviceInvitationsService, acts: Acts) -> list[web.RouteDef]:
    async def show_all(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        return reply(await devices.devices())

    async def rename(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, RenameDeviceRequest)
        return reply(await devices.rename_device(reference(request, "device"), wanted.name))

    async def invite(request: web.Request) -> web.StreamResponse:
        return reply(await invitations.invite_device(await read_shape(request, InviteDeviceRequest)), 201)

    return [
        web.post("/v1/devices/invitations", acts.whole(invite)),
        web.get("/v1/devices", show_all),
        web.put("/v1/devices/{device}/name", acts.whole(rename)),
    ]
