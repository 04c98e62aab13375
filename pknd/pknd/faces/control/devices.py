"""Routes of the user's own devices."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.devices import DuplicatesRequest, InviteDeviceRequest, RenameDeviceRequest
from pknd.base.services import DeviceInvitationsService, DevicesService, DuplicatesService
from pknd.faces.control.acts import Acts
from pknd.faces.control.replies import Streams, reply
from pknd.faces.control.requests import Parameters, read_shape, reference
from pknd.faces.control.work import work_events


def routes(
    devices: DevicesService,
    invitations: DeviceInvitationsService,
    duplicates: DuplicatesService,
    acts: Acts,
    streams: Streams,
) -> list[web.RouteDef]:
    async def show_all(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        return reply(await devices.devices())

    async def rename(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, RenameDeviceRequest)
        return reply(await devices.rename_device(reference(request, "device"), wanted.name))

    async def invite(request: web.Request) -> web.StreamResponse:
        return reply(await invitations.invite_device(await read_shape(request, InviteDeviceRequest)), 201)

    async def find_duplicates(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, DuplicatesRequest)
        return await streams.answer(request, work_events(duplicates.duplicates(wanted)))

    return [
        web.post("/v1/devices/duplicates", find_duplicates),
        web.post("/v1/devices/invitations", acts.whole(invite)),
        web.get("/v1/devices", show_all),
        web.put("/v1/devices/{device}/name", acts.whole(rename)),
    ]
