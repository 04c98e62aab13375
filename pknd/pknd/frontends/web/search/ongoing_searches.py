"""Views of searches that keep looking: beginning one, its results, and removing it."""

from dataclasses import replace

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.query import QueryRequest, Scope
from pkn_protocol.search.proposed_question import proposed_question
from pkn_protocol.search.typed_query import as_text
from pknd.base.errors import DomainError
from pknd.frontends.web.context import CONTEXT, form_field, query_number, redirect_to
from pknd.frontends.web.news.inbox import is_seen_by_user, recount_unread
from pknd.frontends.web.questions.asking import audience_choices
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.search.addresses import SearchParams
from pknd.frontends.web.search.rows import result_rows, usual_audience
from pknd.frontends.web.search.scopes import read_search
from pknd.items.reading.periods import format_moment


def routes() -> list[WebRoute]:
    return [
        post("/looking", _keep_looking, phone=True, when_removed=True),
        get("/looking/{number}", _show_search, phone=True),
        post("/looking/{number}/remove", _remove_search, phone=True, when_removed=True),
    ]


async def _keep_looking(request: web.Request) -> web.StreamResponse:
    """Run the search again, since people may have come and gone, and wait for those who do not answer."""
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    params = read_search(context, form_field(fields, "search"))
    scope = Scope.HORIZON if params.scope is Scope.EVERYONE else params.scope
    query_request = QueryRequest(params.words, limit=params.limit, as_typed=params.as_typed).within(scope)
    results = await context.search.ongoing_searches.begin(params.filters.applied_to(query_request))
    return redirect_to(f"/looking/{results.search.number}")


async def _show_search(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    is_seen = is_seen_by_user(request)
    results = await context.search.ongoing_searches.open(
        query_number(request.match_info, "number"), marks_seen=is_seen
    )
    if is_seen:
        await recount_unread(request)
    search = results.search
    hits = results.result.hits
    known_people = await context.known_people()
    unmarked_audience = usual_audience(context, hits, search.filters.circle, is_live=False)
    rows = await result_rows(context, hits, known_people, unmarked_audience)
    return context.render(
        request,
        "looking/search.html",
        search=search,
        problem=results.result.hint,
        rows=[replace(row, is_late=row.item.item in results.late) for row in rows],
        near=known_people,
        unmarked_audience=unmarked_audience,
        askable=audience_choices(results.result.askable, known_people),
        # The results are listed from this computer, but the search has gone to others.
        question=proposed_question(replace(results.result, scope=Scope.HORIZON)),
        params=SearchParams(as_text(search.query), search.filters, format_moment(search.filters.since)),
    )


async def _remove_search(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    await context.read_form(request)
    try:
        await context.search.ongoing_searches.erase(query_number(request.match_info, "number"))
    except DomainError as error:
        # Another tab was first.
        if error.code != ErrorCode.NO_SUCH_WATCH:
            raise
    return redirect_to("/watched")
