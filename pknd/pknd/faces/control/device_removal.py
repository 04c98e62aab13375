"""Route that removes an own device."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.device_removal import RemoveDeviceRequest
from pknd.base.services import DeviceRemovalService
from pknd.faces.control.acts import Acts
from pknd.faces.control.replies import reply
from pknd.faces.control.requests import read_shape, reference


def routes(removal: DeviceRemovalService, acts: Acts) -> list[web.RouteDef]:
    async def remove(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, RemoveDeviceRequest)
        return reply(await removal.remove_device(reference(request, "device"), wanted))

    return [web.post("/v1/devices/{device}/remove", acts.whole(remove))]
