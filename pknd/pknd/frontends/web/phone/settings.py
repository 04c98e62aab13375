"""The view on the computer where phones are paired and removed."""

from aiohttp import web

from pknd.frontends.web.context import CONTEXT, form_field, redirect_to
from pknd.frontends.web.phone.paired import PAIRING_CODE_SECONDS
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.teams.invitations import qr_code


def routes() -> list[WebRoute]:
    return [
        get("/phones", _show_phones),
        post("/phones", _start_or_end_pairing, when_removed=True),
        post(r"/phones/{number:\d{1,15}}/remove", _remove_phone, when_removed=True),
        post("/phones/address", _set_outer_address, when_removed=True),
    ]


async def _show_phones(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    pairing = context.phones.pairing
    urls = () if pairing is None else (pairing.url, *pairing.other_urls)
    return context.render(
        request,
        "phone/settings.html",
        phones=(await context.phones.phones()).phones,
        pairing=pairing,
        codes={url: qr_code(url) for url in urls},
        minutes=PAIRING_CODE_SECONDS // 60,
        outer=context.phones.outer_address or "",
    )


async def _start_or_end_pairing(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    if "done" in await context.read_form(request):
        await context.phones.cancel_pairing()
    else:
        await context.phones.pair()
    return redirect_to("/phones")


async def _remove_phone(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    await context.read_form(request)
    await context.phones.unpair(int(request.match_info["number"]))
    return redirect_to("/phones")


async def _set_outer_address(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    address = form_field(await context.read_form(request), "address").strip()
    config = context.social.settings
    await (config.set("outer_address", address) if address else config.unset("outer_address"))
    await context.phones.cancel_pairing()
    return context.redirect_as_saved(request, "/phones")
