"""The lists of a search's first screen, and the view of the results that follow them."""

from collections.abc import Sequence
from typing import NamedTuple
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.query import Hit
from pkn_protocol.control.summaries import ItemSummary
from pknd.frontends.web.context import CONTEXT, KnownPeople, WebContext, redirect_to
from pknd.frontends.web.routing import WebRoute, get
from pknd.frontends.web.search.addresses import SearchParams
from pknd.frontends.web.search.rows import ResultRow, result_rows
from pknd.frontends.web.search.scopes import read_search
from pknd.search.first_screen import UnquotedHit, count_shown_at_once


class ResultList(NamedTuple):
    """The rows that are shown at once, and the link to the others."""

    rows: list[ResultRow]
    further_count: int = 0
    further_address: str = ""

    @property
    def size(self) -> int:
        return len(self.rows) + self.further_count


def routes() -> list[WebRoute]:
    return [get("/search/further", _show_further_results, phone=True)]


async def build_lists(
    context: WebContext,
    params: SearchParams,
    items: Sequence[ItemSummary],
    known_people: KnownPeople,
    unmarked_audience: str | None,
) -> tuple[ResultList, ResultList]:
    """Return the list of the best results, and that of the weak ones."""
    further_results = context.search.queries.further_results

    async def build_list(*, are_weak: bool) -> ResultList:
        listed = [item for item in items if _is_weak(item) == are_weak]
        are_quoted = [not isinstance(item, UnquotedHit) for item in listed]
        count = count_shown_at_once(are_quoted, are_weak=are_weak)
        shown = await further_results.quote_now(listed[:count])
        rows = await result_rows(context, shown, known_people, unmarked_audience)
        further = [item for item in listed[count:] if isinstance(item, UnquotedHit)]
        if not further:
            return ResultList(rows)
        fields = urlencode({"hits": further_results.keep(further), "usual": unmarked_audience or ""})
        return ResultList(rows, len(further), f"/search/further?{params.query_string}&{fields}")

    return await build_list(are_weak=False), await build_list(are_weak=True)


def _is_weak(item: ItemSummary) -> bool:
    return isinstance(item, Hit) and item.weak


async def _show_further_results(request: web.Request) -> web.StreamResponse:
    """Show the rest of a list: as bare rows for the page's script, or else as a page."""
    context = request.app[CONTEXT]
    params = read_search(context, request.rel_url.raw_query_string)
    wants_rows = request.query.get("part") == "rows"
    hits = await context.search.queries.further_results.quote_cached(request.query.get("hits", ""))
    if hits is None:
        return web.Response(status=410) if wants_rows else redirect_to(params.address(all="1"))
    team = request.query.get("usual")
    unmarked_audience = team if team in context.items.collections.circle_names() else None
    known_people = await context.known_people()
    return context.render(
        request,
        "found.html" if wants_rows else "search/further.html",
        wanted=params,
        rows=await result_rows(context, hits, known_people, unmarked_audience),
        near=known_people,
        unmarked_audience=unmarked_audience,
    )
