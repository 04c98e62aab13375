"""Views for searching: results, lists, saved searches, tags, and who knows about a subject."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from functools import partial
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.circles import FriendsRequest, SearchesRequest
from pkn_protocol.control.discovering import WhoRequest
from pkn_protocol.control.kinds import TEXT_KINDS, Kind
from pkn_protocol.control.news import WATCH_NAME_CHARS, WatchRequest
from pkn_protocol.control.query import (
    DEFAULT_TIMEOUT_MS,
    MAX_TIMEOUT_MS,
    Hit,
    QueryRequest,
    QueryResult,
    Scope,
)
from pkn_protocol.control.references import ITEM_LINK, without_address
from pkn_protocol.control.summaries import ItemSummary, ListFilter
from pkn_protocol.search.filter_types import FILTER_TYPES
from pkn_protocol.search.newest import newest_first
from pkn_protocol.search.typed_query import may_end_mid_word, read_query
from pkn_protocol.search.weak_hits import fold_only_last, with_weak_marks
from pkn_protocol.text.normal import normal_form
from pknd.frontends.web.context import (
    CONTEXT,
    IN_PLACE_HEADER,
    WebContext,
    form_field,
    query_number,
    redirect_to,
)
from pknd.frontends.web.questions.asking import audience_choices
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.search.addresses import (
    DEFAULT_HIT_LIMIT,
    SHOW_MORE_HIT_LIMIT,
    SearchParams,
    parse_params,
)
from pknd.frontends.web.search.filter_form import filter_lists, further_filters
from pknd.frontends.web.search.further import build_lists
from pknd.frontends.web.search.model_offer import offer_for_search
from pknd.frontends.web.search.page import SearchPage
from pknd.frontends.web.search.rows import result_rows, usual_audience
from pknd.frontends.web.search.scopes import read_search
from pknd.search.first_screen import ScreenRequest
from pknd.search.stages import Stage
from pknd.search.unquoted_retry import final_result

_LIVE_SEARCH_HIT_LIMIT = 8
_MAX_PICTURES = 3
"""The most pictures that may take the place of other hits on the first page of results.

Pictures are found by their names alone, and a handbook can have dozens called "logo".
"""
_SearchFunction = Callable[[QueryRequest], Awaitable[QueryResult]]
_PEOPLE_CACHE_MS = 60_000
"""How long the list of known people is reused for the requests of a page's scripts."""
_MAX_TAGS = 2_000
_MAX_LISTED_ITEMS = 30


def routes() -> list[WebRoute]:
    return [
        get("/search", _show_results, phone=True),
        post("/searches", _save_search, phone=True, when_removed=True),
        post("/searches/{name}/remove", _remove_saved_search, phone=True, when_removed=True),
        post("/circles/searches", _set_team_searches, when_removed=True),
        post("/circles/friends", _set_team_friends, when_removed=True),
        get("/tags", _show_tags, phone=True),
        get("/who", _show_experts, phone=True),
    ]


async def _show_results(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    params = read_search(context, request.rel_url.raw_query_string)
    filters = params.filters
    is_live = request.query.get("part") == "list"
    if link := ITEM_LINK.fullmatch(params.words.strip("<>")):
        address = f"/items/{without_address(link[0])}{link[3] or ''}"
        return (
            context.render(request, "pasted_link.html", address=address) if is_live else redirect_to(address)
        )
    is_browser = IN_PLACE_HEADER in request.headers or "text/html" in request.headers.get("Accept", "")
    is_for_script = not is_browser and "wait" in request.query
    known_people = await context.known_people(max_age_ms=_PEOPLE_CACHE_MS if is_live or is_for_script else 0)
    result = None
    listing = None
    items: Sequence[ItemSummary]
    has_more = False
    scope = params.scope
    is_local = is_live or not params.words
    peer_names = (
        ()
        if is_local
        else context.search.queries.choose_recipients(scope, params.team).likely_recipient_names(params.words)
    )
    wait_ms = min(1000 * query_number(request.query, "wait"), MAX_TIMEOUT_MS) or DEFAULT_TIMEOUT_MS
    # A browser gets this disk's results at once, and its script then asks for the rest.
    asks_peers_later = bool(peer_names) and is_browser and "wait" not in request.query
    last_stage = Stage.PEERS if is_browser or "wait" in request.query else Stage.WHOLE
    stage = Stage.LOCAL if asks_peers_later else last_stage
    if params.words:
        wants_all = is_live or stage is Stage.WHOLE
        request_type = ScreenRequest if params.can_quote_later and not wants_all else QueryRequest
        query_request = request_type(
            params.words,
            limit=_LIVE_SEARCH_HIT_LIMIT if is_live else params.limit,
            explain=params.explains,
            words_only=is_live,
            leads=not is_live,
            timeout_ms=wait_ms,
            as_typed=params.as_typed,
            newest_first=params.is_sorted_by_date,
        ).within(Scope.LOCAL if is_live else scope)
        run_query = partial(_run_query, context, stage)
        search = partial(_search_with_prefix, context, run_query, typed=request.query["q"], is_live=is_live)
        result, has_more = await _find_hits(search, filters.applied_to(query_request), params)
        items = result.hits
    else:
        list_filter = ListFilter(
            limit=_MAX_LISTED_ITEMS,
            cursor=request.query.get("after") or None,
            unanswered=params.unanswered,
            attachments=filters.kind == Kind.FILE,
        )
        listing = await context.items.service.list_items(filters.applied_to(list_filter))
        items = listing.items
    if "all" in request.query:
        # The search is that of a first screen all the same, so that Back brings the same order.
        items = await context.search.queries.further_results.quote_now(items)
    items = await _drop_duplicate_podcast_files(context, items)
    if is_live:
        unmarked_audience = usual_audience(context, items, filters.circle, is_live=True)
        rows = await result_rows(context, items, known_people, unmarked_audience)
        corrections = result.corrected if result and rows else ()
        return context.render(request, "found.html", rows=rows, corrections=corrections, near=known_people)
    page = SearchPage(
        params,
        request.rel_url,
        result,
        items,
        known_people,
        pending_names=peer_names if asks_peers_later else (),
        longer_wait_s=_longer_wait_seconds(wait_ms, result),
        has_more=has_more,
        cursor=None if listing is None else listing.cursor,
        has_only_teams=context.has_only_teams(),
    )
    return await _render_page(request, page, is_for_script=is_for_script)


async def _find_hits(
    search: _SearchFunction, query_request: QueryRequest, params: SearchParams
) -> tuple[QueryResult, bool]:
    """Run the searches that a page needs. Return their result, and whether there may be more hits."""
    has_more = False
    if params.kind_choice and params.filters.kind is None:
        result = await _search_text_kinds(search, query_request)
    else:
        result = await search(query_request)
    if params.kind_choice is None and params.limit == DEFAULT_HIT_LIMIT and not params.is_sorted_by_date:
        result, has_more = await _limit_pictures(search, query_request, result)
    # The list may have been merged from several searches.
    mark_weak = fold_only_last if result.reranked else with_weak_marks
    result = replace(result, hits=mark_weak(result.hits))
    return result, has_more or len(result.hits) == params.limit


async def _render_page(request: web.Request, page: SearchPage, *, is_for_script: bool) -> web.Response:
    """Render a search. The script that asks for a later stage gets only the parts that it replaces."""
    context = request.app[CONTEXT]
    params = page.params
    result = page.result
    known_people = page.known_people
    unmarked_audience = usual_audience(context, page.items, params.filters.circle, is_live=False)
    best, weak = await build_lists(context, params, page.items, known_people, unmarked_audience)
    # The offer is made once, so no later stage and no other offer may take its place.
    may_offer_model = result and not (page.pending_names or result.offered_teams)
    return context.render(
        request,
        "search/answers.html" if is_for_script else "search.html",
        page=page,
        wanted=params,
        result=result,
        best=best,
        weak=weak,
        near=known_people,
        unmarked_audience=unmarked_audience,
        filter_lists=() if is_for_script else await filter_lists(context, params, known_people),
        further_filters=further_filters(context, params, known_people),
        filter_types=FILTER_TYPES.values(),
        askable=audience_choices(result.askable if result else (), known_people),
        model_offer=await offer_for_search(request, params.words) if may_offer_model else None,
    )


async def _save_search(request: web.Request) -> web.StreamResponse:
    """Save a search, so that matching items count as news from now on."""
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    params = parse_params(form_field(fields, "search"), context.now())
    words = " ".join(form_field(fields, "q").split())
    filters = params.filters
    known_people = await context.known_people()
    author = known_people[filters.author or ""]
    # The same words may be saved with other filters, so the name has them too, with the place first.
    other_filters = replace(
        filters,
        author=known_people.display_name(author) if author else filters.author,
        kind=params.kind_choice,
        circle=None,
        folder=None,
    )
    labels = [filters.circle, (filters.folder or "").rpartition("/")[2]]
    labels += [value for _, value in other_filters.as_options(since=params.since)]
    suffix = "".join(f", {label}" for label in labels if label)[: WATCH_NAME_CHARS // 2]
    # No name may begin with a hyphen.
    name = re.sub("^-", "NOT ", words)[: WATCH_NAME_CHARS - len(suffix)] + suffix
    await context.search.news.save_search(name, filters.applied_to(WatchRequest(words)))
    return redirect_to("/watched#searches")


async def _set_team_friends(request: web.Request) -> web.StreamResponse:
    """Set whether a team learns of the user's friends. A notice on Home names the team in its address."""
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    choice = FriendsRequest(form_field(fields, "on") == "yes")
    team = await context.social.circles.set_friends(
        request.query.get("name") or form_field(fields, "name"), choice
    )
    return redirect_to("/" if request.query else f"/circle/settings?{urlencode({'name': team.name})}#friends")


async def _set_team_searches(request: web.Request) -> web.StreamResponse:
    """Set whether the user's searches are sent to a team's members.

    The form appears in the team's settings, and beside search results.
    """
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    team = await context.social.circles.set_searches(
        form_field(fields, "name"), SearchesRequest(form_field(fields, "on") == "yes")
    )
    if search := form_field(fields, "search"):
        return redirect_to(parse_params(search, context.now()).address())
    return redirect_to(f"/circle/settings?{urlencode({'name': team.name})}#searches")


async def _remove_saved_search(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    await context.read_form(request)
    await context.search.news.remove_search(request.match_info["name"])
    return redirect_to("/watched")


async def _search_with_prefix(
    context: WebContext, run_query: _SearchFunction, query_request: QueryRequest, *, typed: str, is_live: bool
) -> QueryResult:
    """Run a search whose last word may be unfinished.

    The last word is treated as a prefix while the user is still typing. In a submitted search, it is treated
    as a prefix only if the word as typed has no literal match.
    """
    if query_request.as_typed or not may_end_mid_word(typed):
        return await run_query(query_request)
    prefix_request = replace(
        query_request, query=f"{query_request.query}*", scope=Scope.LOCAL, words_only=True
    )
    if is_live:
        return await run_query(prefix_request)
    result = await run_query(query_request)
    last_word = normal_form(typed.split()[-1])
    mistyped = {correction.word for correction in result.corrected}
    may_be_unfinished = mistyped == {last_word} if mistyped else all(hit.by_meaning for hit in result.hits)
    if may_be_unfinished and await context.search.queries.is_word_prefix(last_word):
        prefix_result = await run_query(prefix_request)
        if prefix_result.hits and not prefix_result.corrected:
            return replace(
                result,
                hits=prefix_result.hits,
                corrected=(),
                did_you_mean=prefix_result.did_you_mean,
                hint=prefix_result.hint,
            )
    return result


async def _search_text_kinds(search: _SearchFunction, query_request: QueryRequest) -> QueryResult:
    """Search pages and notes apart, since a query to a peer can name only one kind."""
    results = await asyncio.gather(*(search(replace(query_request, kind=kind)) for kind in TEXT_KINDS))
    best_result = max(results, key=lambda result: (bool(result.hits), not result.corrected))
    hits = [hit for result in results if result.corrected == best_result.corrected for hit in result.hits]
    asked_peers = tuple(sorted({name for result in results for name in result.asked}))
    hits.sort(key=lambda hit: -hit.score)
    if query_request.newest_first:
        hits = list(newest_first(hits))
    hits = hits[: query_request.limit]
    return replace(
        best_result, asked=asked_peers, hits=tuple(hits), good=any(result.good for result in results)
    )


async def _limit_pictures(
    search: _SearchFunction, query_request: QueryRequest, result: QueryResult
) -> tuple[QueryResult, bool]:
    """Limit the pictures among the hits, so that they do not crowd out the pages.

    Return the new result, and whether any hit was left out.
    """
    if sum(map(_is_picture, result.hits)) <= _MAX_PICTURES:
        return result, False
    hits = result.hits
    if len(hits) == query_request.limit:
        wider_request = replace(query_request, limit=SHOW_MORE_HIT_LIMIT, scope=Scope.LOCAL)
        more_hits = (await search(wider_request)).hits
        hits = tuple({hit.item: hit for hit in (*hits, *more_hits)}.values())
    texts = [hit for hit in hits if not _is_picture(hit)]
    pictures = [hit for hit in hits if _is_picture(hit)][
        : max(_MAX_PICTURES, query_request.limit - len(texts))
    ]
    shown_hits = (*texts[: query_request.limit - len(pictures)], *pictures)
    return replace(result, hits=shown_hits), len(shown_hits) < len(hits)


async def _drop_duplicate_podcast_files(
    context: WebContext, items: Sequence[ItemSummary]
) -> list[ItemSummary]:
    """Leave out the files of a podcast episode if the episode's feed entry is listed too.

    The entry and its files all open the same page. A file stays if the search matched a passage in the file
    itself.
    """
    if any(item.feed and item.kind == "file" for item in items):
        items = await context.search.queries.further_results.quote_now(items)
    entries = {(item.feed, item.title) for item in items if item.feed and item.kind != "file"}
    return [
        item
        for item in items
        if item.kind != "file"
        or (item.feed, item.title) not in entries
        or (isinstance(item, Hit) and item.passage)
    ]


def _is_picture(hit: Hit) -> bool:
    return (hit.media_type or "").startswith("image/")


def _longer_wait_seconds(wait_ms: int, result: QueryResult | None) -> int:
    """Return twice the last wait. On a slow line, the default has waited longer than it says."""
    if result is not None and wait_ms == DEFAULT_TIMEOUT_MS:
        return 2 * int(max(wait_ms, result.elapsed_ms) // 1000)
    return 2 * wait_ms // 1000


async def _run_query(context: WebContext, stage: Stage, query_request: QueryRequest) -> QueryResult:
    return await final_result(context.search.queries.query(query_request, stage))


async def _show_tags(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    tags = await context.items.service.tags(author=None, limit=_MAX_TAGS)
    return context.render(request, "tags.html", tags=sorted(tags.tags, key=lambda tag_count: tag_count.tag))


async def _show_experts(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    experts = await context.search.expert_search.find_experts(WhoRequest(request.query.get("q", "")))
    typed = read_query(experts.query)
    queries = context.search.queries
    askable = queries.choose_recipients(queries.default_scope, typed.required("team")).askable_audiences()
    known_people = await context.known_people()
    choices = audience_choices(askable, known_people)
    return context.render(
        request, "who.html", experts=experts, typed=typed, askable=choices, near=known_people
    )
