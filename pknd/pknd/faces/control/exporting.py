"""Routes of exports."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.exporting import BundleRequest, ExportRequest, SiteRequest
from pknd.base.services import ExportService
from pknd.faces.control.replies import Streams
from pknd.faces.control.requests import check_path, read_shape
from pknd.faces.control.work import work_events


def routes(exports: ExportService, streams: Streams) -> list[web.RouteDef]:
    async def markdown(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, ExportRequest)
        check_path(wanted.path)
        return await streams.answer(request, work_events(exports.markdown(wanted)))

    async def site(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, SiteRequest)
        check_path(wanted.path)
        return await streams.answer(request, work_events(exports.site(wanted)))

    async def bundle(request: web.Request) -> web.StreamResponse:
        wanted = await read_shape(request, BundleRequest)
        check_path(wanted.path)
        return await streams.answer(request, work_events(exports.bundle(wanted)))

    return [
        web.post("/v1/export/markdown", markdown),
        web.post("/v1/export/site", site),
        web.post("/v1/export/bundle", bundle),
    ]
