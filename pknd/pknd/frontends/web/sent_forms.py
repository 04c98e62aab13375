"""Middleware that makes a form take effect only once, however often the browser submits it.

The middleware also turns a successful form's response into a redirect, and leads a refused form back to its
view.

Each rendered view has its own form token, so two requests with equal fields come from the same form. A client
that is not a browser gets the handler's response unchanged.
"""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from aiohttp import web
from cachetools import LRUCache, TTLCache
from yarl import URL

from pknd.base.errors import DomainError
from pknd.frontends.control.mutations import Mutations
from pknd.frontends.control.replies import Handler, explain_error, is_disconnection
from pknd.frontends.web.common.form_errors import TOKEN_FIELD, FormError
from pknd.frontends.web.common.large_files import read_form_start
from pknd.frontends.web.context import (
    COOKIE,
    RENDERED_TEMPLATE,
    SENT_FIELDS,
    VIEW_TTL_SECONDS,
    WARNINGS,
    WebContext,
    digest,
    local_address,
    redirect_to,
)
from pknd.frontends.web.routing import ROUTES

_OUTCOME_TICKET_PARAMETER = "outcome"
_MAX_CACHED_OUTCOMES = 64
_OUTCOME_TTL_MS = 3600_000
_ANSWER_SHOWN_ONCE_WARNING = "the answer to a form is shown only once, and nothing was sent again"


@dataclass
class _FormOutcome:
    """The result of a submitted form: either a redirect, or a rendered result page."""

    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    address: str = ""
    """The redirect's target. For a result page, the address of the view that the form was sent from."""
    warnings: Sequence[str] | None = None
    view: tuple[web.Response, tuple[str, Mapping[str, Any]]] | None = None
    """The result page's response, with its template name and context. None if absent or expired."""

    def expire_view_later(self) -> None:
        asyncio.get_running_loop().call_later(VIEW_TTL_SECONDS, setattr, self, "view", None)


async def _identify_form(request: web.Request) -> tuple[str, object]:
    """Return a form's token, and the values that distinguish it from the other forms of its view.

    An upload cannot be read in advance, so only its token and the name of its first file identify it.
    """
    route = request.app[ROUTES].find(request)
    if route is not None and route.upload:
        form_start = await read_form_start(request)
        return form_start.token, (
            form_start.token,
            form_start.first_part and form_start.first_part.headers.get("Content-Disposition"),
        )
    fields = await request.post()
    values = [(name, getattr(value, "filename", value)) for name, value in fields.items()]
    return str(fields.get(TOKEN_FIELD)), values


class FormDeduplicator:
    """Cache of sent forms' outcomes, which answers a repeated form without running its handler again."""

    def __init__(self, context: WebContext, mutations: Mutations) -> None:
        self._context = context
        self._mutations = mutations
        self._outcomes = TTLCache[str, _FormOutcome, int](_MAX_CACHED_OUTCOMES, _OUTCOME_TTL_MS, context.now)
        self._outcomes_by_ticket = TTLCache[tuple[str, str], _FormOutcome, int](
            _MAX_CACHED_OUTCOMES, _OUTCOME_TTL_MS, context.now
        )
        self._views_by_action = LRUCache[tuple[str, str], str](_MAX_CACHED_OUTCOMES)
        """The view from which each browser last sent a form to a path."""

    @web.middleware
    async def middleware(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        if COOKIE in request and request.method == "GET" and _OUTCOME_TICKET_PARAMETER in request.query:
            return self._show_view_once(request)
        is_form = request.method == "POST" and request.headers.get("Sec-Fetch-Mode") == "navigate"
        if not is_form or COOKIE not in request:
            response = await handler(request)
            # The view of a refused form may lead elsewhere by now, and the error must not get lost.
            address = response.headers.get("Location")
            if address and (waiting := self._context.take_form_error(request)):
                self._context.keep_form_error(request, address, waiting)
            return response
        view = self._find_view_of_form(request)
        if view is not None:
            self._views_by_action[request[COOKIE], request.path] = view
        try:
            # A second click makes the browser abort the first request.
            return await self._mutations.shield(partial(self._handle_once, handler=handler))(request)
        except (DomainError, OSError) as error:
            route = request.app[ROUTES].find(request)
            if view is None or route is None or route.upload or is_disconnection(error, request):
                raise
            # The handler may have failed before it read the form. A foreign token gets no form back.
            await self._context.read_form(request)
            form_error = FormError(request.path, request[SENT_FIELDS], explain_error(error, request), error)
            return self._context.return_form(request, view, form_error)

    def _find_view_of_form(self, request: web.Request) -> str | None:
        """Return the address of the view that a form came from.

        The answer to another form cannot be shown again, so the view of that form takes its place.
        """
        referrer = URL(request.headers.get("Referer", "")).without_query_params(_OUTCOME_TICKET_PARAMETER)
        if "Referer" in request.headers and request.app[ROUTES].find_views(referrer.raw_path):
            return local_address(referrer.raw_path_qs)
        return self._views_by_action.get((request[COOKIE], referrer.path))

    async def _handle_once(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        token, values = await _identify_form(request)
        if "." not in token:
            return await handler(request)
        outcome = self._outcomes.setdefault(
            digest((request[COOKIE], request.path_qs, values)), _FormOutcome()
        )
        async with outcome.lock:
            if not outcome.address:
                response = await handler(request)
                outcome.address = response.headers.get("Location", "")
                outcome.warnings = request.get(WARNINGS)
                is_view = response.status == web.HTTPOk.status_code and RENDERED_TEMPLATE in request
                if not (is_view and isinstance(response, web.Response)):
                    # A refused form or a download may be tried again.
                    return response
                outcome.view = response, request[RENDERED_TEMPLATE]
                outcome.address = self._find_view_of_form(request) or "/"
                outcome.warnings = [_ANSWER_SHOWN_ONCE_WARNING]
                outcome.expire_view_later()
        # A browser that is still sending its files would miss the answer.
        await request.release()
        if outcome.view:
            return self._redirect_to_view(request, outcome)
        if outcome.warnings is None:
            return redirect_to(outcome.address)
        return self._context.redirect_with_warnings(request, outcome.address, outcome.warnings)

    def _redirect_to_view(self, request: web.Request, outcome: _FormOutcome) -> web.Response:
        """Redirect to a URL with a single-use ticket, with which the browser fetches the result page."""
        ticket = self._context.random_bytes(8).hex()
        self._outcomes_by_ticket[request[COOKIE], ticket] = outcome_copy = replace(outcome)
        outcome_copy.expire_view_later()
        return redirect_to(str(request.rel_url.update_query({_OUTCOME_TICKET_PARAMETER: ticket})))

    def _show_view_once(self, request: web.Request) -> web.Response:
        """Show a form's result page, but only once for each ticket.

        Words on the page may have been erased by the time the user goes back or reloads.
        """
        outcome = self._outcomes_by_ticket.get(
            (request[COOKIE], request.query[_OUTCOME_TICKET_PARAMETER]), _FormOutcome()
        )
        if outcome.view is None:
            has_view = request.match_info.http_exception is None
            address = (
                str(request.rel_url.without_query_params(_OUTCOME_TICKET_PARAMETER))
                if has_view
                else outcome.address
            )
            address = local_address(address) or "/"
            is_navigation = request.headers.get("Sec-Fetch-Mode") == "navigate"
            return (
                self._context.redirect_with_warnings(request, address, [_ANSWER_SHOWN_ONCE_WARNING])
                if is_navigation
                else redirect_to(address)
            )
        (response, request[RENDERED_TEMPLATE]), outcome.view = outcome.view, None
        return web.Response(body=response.body, headers=response.headers)
