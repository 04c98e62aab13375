"""The view on the computer where phones are paired and removed."""

from __future__ import annotations

from aiohttp import web

from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, field, go_to
from pknd.faces.web.phone.paired import CODE_SECONDS
from pknd.faces.web.teams.invitations import qr_code


def routes() -> list[web.RouteDef]:
    return [
        web.get("/phones", _show),
        web.post("/phones", _pair),
        web.post(r"/phones/{number:\d{1,15}}/remove", _remove),
        web.post("/phones/address", _set_address),
    ]


async def _show(
    request: web.Request, trouble: DomainError | None = None, typed: str = ""
) -> web.StreamResponse:
    face = request.app[FACE]
    pairing = face.phones.pairing
    urls = () if pairing is None else (pairing.url, *pairing.other_urls)
    return face.render(
        request,
        "phone/settings.html",
        status=422 if trouble else 200,
        phones=(await face.phones.phones()).phones,
        pairing=pairing,
        codes={url: qr_code(url) for url in urls},
        minutes=CODE_SECONDS // 60,
        outer=typed or face.phones.outer_address or "",
        trouble=trouble,
    )


async def _pair(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    if "done" in await face.form(request):
        await face.phones.cancel()
    else:
        await face.phones.pair()
    return go_to("/phones")


async def _remove(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    await face.form(request)
    await face.phones.unpair(int(request.match_info["number"]))
    return go_to("/phones")


async def _set_address(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    address, config = field(await face.form(request), "address").strip(), face.social.settings
    try:
        await (config.set("outer_address", address) if address else config.unset("outer_address"))
    except DomainError as error:
        return await _show(request, error, address)
    await face.phones.cancel()
    return go_to("/phones")
