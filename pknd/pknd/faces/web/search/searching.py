"""Views for searching: results, lists, saved searches, tags, and who knows about a subject."""

from __future__ import annotations

import asyncio
import re
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from urllib.parse import parse_qsl, urlencode

from aiohttp import web

from pkn_protocol.control.circles import SearchesRequest
from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.discovering import WhoRequest
from pkn_protocol.control.kinds import TEXT_KINDS, Kind
from pkn_protocol.control.meaning import MODEL_BYTES
from pkn_protocol.control.news import WATCH_NAME_CHARS, WatchRequest
from pkn_protocol.control.query import (
    DEFAULT_TIMEOUT_MS,
    MAX_TIMEOUT_MS,
    Hit,
    QueryRequest,
    QueryResult,
    Scope,
    Suggestion,
)
from pkn_protocol.control.references import ITEM_LINK, without_address
from pkn_protocol.control.summaries import ItemSummary, ListFilter
from pkn_protocol.records.paths import MAX_FOLDER_DEPTH, TOP, trail, typed_path
from pkn_protocol.text.normal import normal_form
from pkn_protocol.values import value_class
from pknd.faces.web.common.words import informative_tags
from pknd.faces.web.face import FACE, IN_PLACE_HEADER, Face, form_field, query_number, redirect_to
from pknd.faces.web.search.typing_help import may_end_mid_word
from pknd.finding.search.far_reranking import RerankTiming
from pknd.finding.search.unquoted_retry import final_result
from pknd.storage.store.records.folders.trees import Folder
from pknd.storage.store.records.items.places import name_sort_key

_DEFAULT_HIT_LIMIT = 20
_SHOW_MORE_HIT_LIMIT = 100
_LIVE_SEARCH_HIT_LIMIT = 8
_MAX_PICTURES = 3
"""The most pictures that may take the place of other hits on the first page of results.

Pictures are found by their names alone, and a handbook can have dozens called "logo".
"""
_MAX_FOLDERS = 200
_SearchFunction = Callable[[QueryRequest], Awaitable[QueryResult]]
_PEOPLE_CACHE_MS = 60_000
"""How long the list of known people is reused for the searches that run while the user types."""
_MAX_COMMON_TAGS = 8
_MAX_TAGS = 2_000
_MAX_LISTED_ITEMS = 30
_DAY_MS = 24 * 3600 * 1000


def routes() -> list[web.RouteDef]:
    return [
        web.get("/search", _show_results),
        web.post("/searches", _save_search),
        web.post("/searches/{name}/remove", _remove_saved_search),
        web.post("/circles/searches", _set_team_searches),
        web.get("/tags", _show_tags),
        web.get("/who", _show_experts),
    ]


@value_class
class _SearchParams:
    """The parameters of a search, as read from its URL."""

    words: str
    author: str | None
    tag: str | None
    kind: str | None
    since: str | None
    local_only: bool
    everyone: bool
    unanswered: bool
    limit: int
    as_typed: bool
    team: str | None
    """The audience to search in: a circle together with its restricted sections, or any other audience."""
    folder: str | None
    explains: bool
    """Whether the results explain the ranking of each hit."""
    dated_from: str | None
    dated_until: str | None

    @property
    def is_narrowed(self) -> bool:
        times = (self.since, self.dated_from, self.dated_until)
        return any((self.author, self.tag, self.kind, *times, self.team, self.folder, self.unanswered))

    @property
    def tags(self) -> tuple[str, ...]:
        return () if self.tag is None else (self.tag,)

    @property
    def exact_kind(self) -> Kind | None:
        return None if self.kind in (None, _ANY_TEXT_KIND) else Kind(self.kind)

    def since_ms(self, now: int) -> int | None:
        return None if self.since is None else now - _DAYS_BY_PERIOD_NAME[self.since] * _DAY_MS

    def address(self, **changes: str | None) -> str:
        """Return the URL of this search with some parameters changed. None removes a parameter."""
        current = {
            "q": self.words,
            "team": self.team,
            "folder": self.folder,
            "by": self.author,
            "tag": self.tag,
            "kind": self.kind,
            "since": self.since,
            "from": self.dated_from,
            "until": self.dated_until,
            "only": "here" if self.local_only else None,
            "scope": "everyone" if self.everyone else None,
            "unanswered": "1" if self.unanswered else None,
            "as_typed": "1" if self.as_typed else None,
            "why": "1" if self.explains else None,
        }
        return "/search?" + urlencode(
            {name: value for name, value in {**current, **changes}.items() if value}
        )

    def address_with(self, suggestion: Suggestion) -> str:
        """Return the URL of this search with a word replaced by its suggested spelling."""
        pattern = re.compile(rf"\b{re.escape(suggestion.word)}\b", re.IGNORECASE)
        return self.address(q=pattern.sub(lambda _: suggestion.instead, self.words))


_ANY_TEXT_KIND = "text"
_DAYS_BY_PERIOD_NAME = {"week": 7, "month": 31, "year": 366}


def _parse_params(query: Mapping[str, str]) -> _SearchParams:
    kind = query.get("kind")
    since = query.get("since")
    return _SearchParams(
        query.get("q", "").strip(),
        query.get("by") or None,
        query.get("tag") or None,
        kind if kind in {*Kind, _ANY_TEXT_KIND} else None,
        since if since in _DAYS_BY_PERIOD_NAME else None,
        query.get("only") == "here",
        query.get("scope") == "everyone",
        bool(query.get("unanswered")),
        _SHOW_MORE_HIT_LIMIT if query.get("more") else _DEFAULT_HIT_LIMIT,
        bool(query.get("as_typed")),
        query.get("team") or None,
        query.get("folder") or None,
        bool(query.get("why")),
        query.get("from") or None,
        query.get("until") or None,
    )


async def _show_results(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    params = _parse_params(request.query)
    is_live = request.query.get("part") == "list"
    if link := ITEM_LINK.fullmatch(params.words.strip("<>")):
        address = f"/items/{without_address(link[0])}{link[3] or ''}"
        return face.render(request, "pasted_link.html", address=address) if is_live else redirect_to(address)
    kind = params.exact_kind
    since = params.since_ms(face.now())
    known_people = await face.known_people(max_age_ms=_PEOPLE_CACHE_MS if is_live else 0)
    result = None
    listing = None
    has_more = False
    scope = Scope.EVERYONE if params.everyone else Scope.LOCAL if params.local_only else Scope.HORIZON
    is_local = is_live or not params.words
    peer_names = (
        ()
        if is_local
        else face.finding.queries.choose_recipients(scope, params.team).likely_recipient_names(params.words)
    )
    wait_ms = min(1000 * query_number(request.query, "wait"), MAX_TIMEOUT_MS) or DEFAULT_TIMEOUT_MS
    # A browser gets this disk's results at once, and its script then asks for the rest.
    is_browser = IN_PLACE_HEADER in request.headers or "text/html" in request.headers.get("Accept", "")
    asks_peers_later = bool(peer_names) and is_browser and "wait" not in request.query
    if params.words:
        query_request = QueryRequest(
            params.words,
            tags=params.tags,
            author=params.author,
            kind=kind,
            since=since,
            dated_from=params.dated_from,
            dated_until=params.dated_until,
            limit=_LIVE_SEARCH_HIT_LIMIT if is_live else params.limit,
            scope=Scope.LOCAL if is_live or asks_peers_later else scope,
            explain=params.explains,
            words_only=is_live,
            leads=not is_live,
            timeout_ms=wait_ms,
            as_typed=params.as_typed,
            circle=params.team,
            folder=params.folder,
            sections=True,
        )
        run_query = partial(_run_query, face, _choose_ordering(request, is_browser=is_browser))
        search = partial(_search_with_prefix, face, run_query, typed=request.query["q"], is_live=is_live)
        result = await (
            _search_text_kinds(search, query_request)
            if params.kind == _ANY_TEXT_KIND
            else search(query_request)
        )
        if params.kind is None and params.limit == _DEFAULT_HIT_LIMIT:
            result, has_more = await _limit_pictures(search, query_request, result)
        has_more = has_more or len(result.hits) == params.limit
    else:
        listing = await face.library.items.list_items(
            ListFilter(
                tags=params.tags,
                author=params.author,
                kind=kind,
                since=since,
                dated_from=params.dated_from,
                dated_until=params.dated_until,
                limit=_MAX_LISTED_ITEMS,
                cursor=request.query.get("after") or None,
                unanswered=params.unanswered,
                attachments=kind is Kind.FILE,
                audience=params.team,
                folder=params.folder,
                sections=True,
            )
        )
    items: Sequence[ItemSummary] = (
        result.hits if result is not None else () if listing is None else listing.items
    )
    items = [item for item in items if params.kind != _ANY_TEXT_KIND or item.kind in TEXT_KINDS]
    items = _drop_duplicate_podcast_files(items)
    hit_folders = {(hit.audience, hit.folder) for hit in result.hits} if result else set()
    return face.render(
        request,
        "found.html" if is_live else "search.html",
        wanted=params,
        result=result,
        model=await face.finding.queries.suggest_model() if result and result.meaning_may_help else "",
        model_bytes=MODEL_BYTES,
        is_live=is_live,
        found=items,
        has_more=has_more,
        places=await face.library.collections.folder_labels(hit_folders),
        folders=[] if is_live else await _folder_choices(face, params),
        near=known_people,
        asking=peer_names,
        is_asking=asks_peers_later,
        longer=_longer_wait_seconds(wait_ms, result),
        waiting=lambda how: str(request.rel_url.without_query_params("order").update_query(wait=how)),
        ordered=str(request.rel_url.update_query(order="meaning")),
        cursor=None if listing is None else listing.cursor,
        about=_most_common_tags(
            tag for item in items for tag in informative_tags(item.tags, getattr(item, "folder", ""))
        ),
        by=known_people.me if params.author == "me" else known_people[params.author or ""],
    )


async def _save_search(request: web.Request) -> web.StreamResponse:
    """Save a search, so that matching items count as news from now on."""
    face = request.app[FACE]
    fields = await face.read_form(request)
    params = _parse_params(
        {**dict(parse_qsl(form_field(fields, "search"))), "q": " ".join(form_field(fields, "q").split())}
    )
    watch = WatchRequest(
        params.words,
        params.tags,
        params.author,
        params.exact_kind,
        params.since_ms(face.now()),
        params.team,
        params.folder,
        params.dated_from,
        params.dated_until,
        only_texts=params.kind == _ANY_TEXT_KIND,
        sections=True,
    )
    # The same words may be saved with other filters.
    known_people = await face.known_people()
    author_name = (
        known_people.display_name(person) if (person := known_people[params.author or ""]) else params.author
    )
    folder = (params.folder or "").rpartition("/")[2]
    filters = filter(
        None,
        (
            params.team,
            folder,
            author_name,
            params.tag,
            params.kind,
            params.since,
            params.dated_from,
            params.dated_until,
        ),
    )
    suffix = "".join(f", {part}" for part in filters)[: WATCH_NAME_CHARS // 2]
    await face.finding.news.save_question(params.words[: WATCH_NAME_CHARS - len(suffix)] + suffix, watch)
    return redirect_to("/watched#searches")


async def _set_team_searches(request: web.Request) -> web.StreamResponse:
    """Set whether the user's searches are sent to a team's members.

    The form appears on the team's list of people, and beside search results.
    """
    face = request.app[FACE]
    fields = await face.read_form(request)
    team = await face.social.circles.set_searches(
        form_field(fields, "name"), SearchesRequest(form_field(fields, "on") == "yes")
    )
    if search := form_field(fields, "search"):
        return redirect_to(_parse_params(dict(parse_qsl(search))).address())
    return redirect_to(f"/circle/people?{urlencode({'name': team.name})}#searches")


async def _remove_saved_search(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    await face.read_form(request)
    await face.finding.news.remove_question(request.match_info["name"])
    return redirect_to("/watched")


def _choose_ordering(request: web.Request, *, is_browser: bool) -> RerankTiming:
    """Choose when to rerank the hits by meaning (semantic similarity).

    A browser first gets the hits ranked by their words. Its script then asks for the ranking by meaning.
    """
    if "order" in request.query:
        return RerankTiming.RESUME
    return RerankTiming.LATER if is_browser or "wait" in request.query else RerankTiming.NOW


async def _search_with_prefix(
    face: Face, run_query: _SearchFunction, query_request: QueryRequest, *, typed: str, is_live: bool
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
    if may_be_unfinished and await face.finding.queries.is_word_prefix(last_word):
        prefix_result = await run_query(prefix_request)
        if prefix_result.hits and not prefix_result.corrected:
            return replace(
                result,
                hits=prefix_result.hits,
                corrected=(),
                did_you_mean=prefix_result.did_you_mean,
                hint=prefix_result.hint,
                meaning_may_help=False,
                ordering=False,
            )
    return result


async def _search_text_kinds(search: _SearchFunction, query_request: QueryRequest) -> QueryResult:
    results = await asyncio.gather(*(search(replace(query_request, kind=kind)) for kind in TEXT_KINDS))
    best_result = max(results, key=lambda result: (bool(result.hits), not result.corrected))
    hits = [hit for result in results if result.corrected == best_result.corrected for hit in result.hits]
    asked_peers = tuple(sorted({name for result in results for name in result.asked}))
    hits = sorted(hits, key=lambda hit: -hit.score)[: query_request.limit]
    return replace(
        best_result, asked=asked_peers, hits=tuple(hits), ordering=any(result.ordering for result in results)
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
        wider_request = replace(query_request, limit=_SHOW_MORE_HIT_LIMIT, scope=Scope.LOCAL)
        more_hits = (await search(wider_request)).hits
        hits = tuple({hit.item: hit for hit in (*hits, *more_hits)}.values())
    texts = [hit for hit in hits if not _is_picture(hit)]
    pictures = [hit for hit in hits if _is_picture(hit)][
        : max(_MAX_PICTURES, query_request.limit - len(texts))
    ]
    shown_hits = (*texts[: query_request.limit - len(pictures)], *pictures)
    return replace(result, hits=shown_hits), len(shown_hits) < len(hits)


def _drop_duplicate_podcast_files(items: Sequence[ItemSummary]) -> list[ItemSummary]:
    """Leave out the files of a podcast episode if the episode's feed entry is listed too.

    The entry and its files all open the same page. A file stays if the search matched a passage in the file
    itself.
    """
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


async def _folder_choices(face: Face, params: _SearchParams) -> list[tuple[str, str]]:
    """List the folders that the search's folder filter offers, as paths and labels.

    These are the top-level folders, and the subfolders of the chosen folder and of each folder above it.
    """
    collections = face.library.collections
    labels = dict[str, str]()
    teams: list[str | None] = [name for name in collections.circle_names() if params.team in (None, name)]
    paths = trail(typed_path(params.folder or TOP))[:MAX_FOLDER_DEPTH]
    tree_requests = [
        TreeRequest(team, folder=path, limit=_MAX_FOLDERS) for team in teams or [None] for path in paths
    ]
    for level in filter(None, await collections.list_folders(tree_requests)):
        labels |= {child.path: child.label for child in level.children if isinstance(child, Folder)}
    labels = {path: path.rpartition("/")[2] for path in paths[1:]} | labels
    full_labels = {path: " / ".join(labels[ancestor] for ancestor in trail(path)[1:][-2:]) for path in labels}
    return sorted(
        full_labels.items(),
        key=lambda pair: [name_sort_key(labels[ancestor]) for ancestor in trail(pair[0])[1:]],
    )


def _longer_wait_seconds(wait_ms: int, result: QueryResult | None) -> int:
    """Return twice the last wait. On a slow line, the default has waited longer than it says."""
    if result is not None and wait_ms == DEFAULT_TIMEOUT_MS:
        return 2 * int(max(wait_ms, result.elapsed_ms) // 1000)
    return 2 * wait_ms // 1000


async def _run_query(face: Face, ordering: RerankTiming, query_request: QueryRequest) -> QueryResult:
    return await final_result(face.finding.queries.query(query_request, ordering))


def _most_common_tags(tags: Iterable[str]) -> list[tuple[str, int]]:
    """Count the results' most frequent tags, which the user can choose to narrow the search."""
    return Counter(tags).most_common(_MAX_COMMON_TAGS)


async def _show_tags(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    tags = await face.library.items.tags(author=None, limit=_MAX_TAGS)
    return face.render(request, "tags.html", tags=sorted(tags.tags, key=lambda tag_count: tag_count.tag))


async def _show_experts(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    experts = await face.finding.expert_search.find_experts(WhoRequest(request.query.get("q", "")))
    askable = face.finding.queries.choose_recipients(Scope.LOCAL, None).askable_audiences()
    return face.render(request, "who.html", experts=experts, askable=askable, near=await face.known_people())
