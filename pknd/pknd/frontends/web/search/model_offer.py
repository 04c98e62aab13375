"""The offer of the models, on the start page and beside a first question, and the user's response."""

from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.meaning import MODEL_BYTES, OFF, ModelOffer, ModelOfferRequest
from pknd.frontends.web.context import CONTEXT, ON_PHONE, form_field, redirect_to
from pknd.frontends.web.routing import WebRoute, post
from pknd.frontends.web.search.addresses import parse_params


def routes() -> list[WebRoute]:
    return [post("/meaning/offer", _answer_offer, when_removed=True)]


async def offer_for_search(request: web.Request, query: str) -> ModelOffer | None:
    return await _take_offer(request, ModelOfferRequest(query=query))


async def offer_for_home(request: web.Request) -> ModelOffer | None:
    return await _take_offer(request, ModelOfferRequest(stays=True))


async def _take_offer(request: web.Request, offer_request: ModelOfferRequest) -> ModelOffer | None:
    if ON_PHONE in request.app:
        return None
    offer = await request.app[CONTEXT].search.model_offers.take_offer(offer_request)
    return offer if offer.due else None


async def _answer_offer(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    search = form_field(fields, "search")
    model = form_field(fields, "model")
    if model in MODEL_BYTES:
        await context.social.settings.set("meaning", model)
        return redirect_to(f"/meaning?{urlencode({'search': search})}" if search else "/meaning")
    # A no to the reranker leaves the model on, as does one in a tab that was open before a yes.
    if context.search.meaning.is_undecided:
        await context.social.settings.set("meaning", OFF)
    await context.search.model_offers.end_offer()
    return redirect_to(parse_params(search, context.now()).address() if search else "/")
