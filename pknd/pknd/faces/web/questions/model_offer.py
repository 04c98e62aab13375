"""The offer, on a question's page, to download a model for semantic search, and the user's response."""

from __future__ import annotations

from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.meaning import MODEL_BYTES, ModelOfferRequest
from pknd.faces.web.face import FACE, ON_PHONE, form_field, redirect_to
from pknd.faces.web.routing import WebRoute, post

_OFFERED_MODEL_NAME = "english"


def routes() -> list[WebRoute]:
    return [post("/meaning/offer", _answer_offer, when_removed=True)]


async def offered_model_bytes(request: web.Request, detail: ItemDetail) -> int | None:
    """Return the download size of the semantic search model, if this question's page offers the model.

    Return None if the page makes no such offer.
    """
    is_awaiting_answer = detail.conversation is not None and detail.conversation.waits and not detail.trashed
    if not is_awaiting_answer or ON_PHONE in request.app:
        return None
    offer = await request.app[FACE].finding.model_offers.take_offer(ModelOfferRequest(detail.id, stays=True))
    return MODEL_BYTES[_OFFERED_MODEL_NAME] if offer.due else None


async def _answer_offer(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.read_form(request)
    item = form_field(fields, "item")
    await face.finding.model_offers.dismiss()
    if form_field(fields, "on") != "yes":
        return redirect_to(f"/items/{item}")
    await face.social.settings.set("meaning", _OFFERED_MODEL_NAME)
    return redirect_to(f"/meaning?{urlencode({'question': item})}")
