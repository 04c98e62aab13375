"""Middleware that asks before any form shares a credential or hidden content, and keeps what was typed."""

from aiohttp import web
from aiohttp.typedefs import Handler

from pkn_protocol.control.errors import ErrorCode
from pknd.base.errors import DomainError
from pknd.frontends.web.common.form_errors import TOKEN_FIELD, TYPED_FIELDS
from pknd.frontends.web.context import CONTEXT, COOKIE, form_field
from pknd.frontends.web.routing import ROUTES
from pknd.items.publishing.consent import Consent, current_consent, with_consent
from pknd.items.publishing.inputs import TEXT_FIELDS, list_inputs

_CONSENT_FIELD = "secret"


def take_question() -> str:
    """Return the value for a checkbox `secret` that overrules this request's refusal, or "" without one.

    A view that calls this asks the user itself.
    """
    consent = current_consent()
    refusal = consent.refusal
    consent.refusal = None
    return "" if refusal is None else " ".join([*sorted(consent.tokens), refusal.token])


@web.middleware
async def ask_for_consent(request: web.Request, handler: Handler) -> web.StreamResponse:
    route = request.app[ROUTES].find(request)
    is_form = request.method == "POST" and COOKIE in request and route is not None and not route.upload
    tokens = frozenset(form_field(await request.post(), _CONSENT_FIELD).split() if is_form else ())
    with with_consent(Consent(can_ask=True, tokens=tokens)) as consent:
        if not is_form:
            return await handler(request)
        form = await request.post()
        # A form names no file on this computer. The publisher finds an upload by its record.
        consent.inputs += list_inputs({name: form_field(form, name) for name in TEXT_FIELDS})
        try:
            response = await handler(request)
        except DomainError as refusal:
            # Even where no yes helps, the typed text comes back.
            if refusal.code != ErrorCode.CONFIDENTIAL:
                raise
            return await _render_question(request, refusal)
        # A view that only shows the refusal would offer no way to agree.
        if consent.refusal is not None and response.content_type == "text/html":
            return await _render_question(request, consent.refusal)
        return response


async def _render_question(request: web.Request, refusal: DomainError) -> web.Response:
    fields = [
        (name, value)
        for name, value in (await request.post()).items()
        if isinstance(value, str) and name not in (TOKEN_FIELD, _CONSENT_FIELD)
    ]
    item = request.match_info.get("item")
    return request.app[CONTEXT].render(
        request,
        "consent.html",
        status=422,
        problem=refusal.message,
        consent=take_question(),
        action=request.path_qs,
        fields=fields,
        typed_names=TYPED_FIELDS,
        item_ref=item,
    )
