"""How far the browser's searches go: the setting, and the buttons that change it or widen one search.

An address can only narrow a search. So no link, and no step back in the history, sends words further than the
user chose.
"""

from dataclasses import replace
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pknd.base.errors import DomainError
from pknd.frontends.web.common.form_errors import TOKEN_FIELD
from pknd.frontends.web.context import CONTEXT, WebContext, digest, form_field, redirect_to
from pknd.frontends.web.routing import WebRoute, post
from pknd.frontends.web.search.addresses import ONLY_VALUES, SearchParams, parse_params


def routes() -> list[WebRoute]:
    return [
        post("/search/scope", _set_scope, phone=True, when_removed=True),
        post("/search/wider", _widen_search, phone=True, when_removed=True),
    ]


def read_search(context: WebContext, query_string: str) -> SearchParams:
    """Read a search from the encoded query of its URL, and decide whom it asks."""
    params = parse_params(query_string, context.now())
    if params.widened_to and _identify_widening(context, params) in context.widened_searches:
        return replace(params, scope=params.widened_to)
    limits = (params.narrowed_to, context.search.queries.default_scope)
    narrowest = next(scope for scope in ONLY_VALUES if scope in limits)
    return replace(params, scope=narrowest, widened_to=None)


def _identify_widening(context: WebContext, params: SearchParams) -> str:
    """Name the consent to one wider search. It covers no other words, and ends when the setting changes."""
    return digest((params.words, params.team, params.widened_to, context.search.queries.default_scope))


async def _set_scope(request: web.Request) -> web.StreamResponse:
    """Make the scope of a search form that of all searches. The search page then runs its search."""
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    scope = next((scope for scope, value in ONLY_VALUES.items() if value == fields.get("only")), None)
    if scope is None:
        raise DomainError(ErrorCode.BAD_REQUEST, "the form names no scope", "open the page again")
    await context.social.settings.set("search_scope", scope.value)
    if "then" not in request.query:
        return redirect_to("/")
    # The address keeps `only`, so that Back never sends these words further.
    search_fields = [(name, value) for name, value in fields.items() if name != TOKEN_FIELD]
    return redirect_to(f"/search?{urlencode(search_fields)}")


async def _widen_search(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    params = parse_params(form_field(await context.read_form(request), "search"), context.now())
    context.widened_searches[_identify_widening(context, params)] = None
    return redirect_to(params.address())
