"""Routes of the page in the browser."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.status import BrowserAddress
from pknd.base.services import BrowserService
from pknd.faces.control.acts import Acts
from pknd.faces.control.replies import reply
from pknd.faces.control.requests import Parameters


def routes(browser: BrowserService, acts: Acts) -> list[web.RouteDef]:
    async def opened(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        return reply(BrowserAddress(await browser.open()))

    async def shut(request: web.Request) -> web.StreamResponse:
        Parameters(request).done()
        await browser.shut()
        return reply(BrowserAddress(None))

    return [web.post("/v1/browser", acts.whole(opened)), web.delete("/v1/browser", acts.whole(shut))]
