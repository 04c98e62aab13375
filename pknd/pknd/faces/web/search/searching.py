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
from pknd.faces.web.common.words import telling_tags
from pknd.faces.web.face import FACE, IN_PLACE, Face, field, go_to, number
from pknd.faces.web.search.typing_help import ends_unfinished
from pknd.finding.search.far_reranking import RerankTiming
from pknd.finding.search.unquoted_retry import final_result
from pknd.storage.store.records.places import name_sort_key
from pknd.storage.store.records.trees import Folder

_HITS, _MORE_HITS, _LIVE_HITS = 20, 100, 8
_PICTURES = 3
"""Pictures are found by their names alone, and a handbook has dozens called "logo"."""
_MAX_FOLDERS = 200
_Search = Callable[[QueryRequest], Awaitable[QueryResult]]
_TYPING_MS = 60_000
"""While somebody types, who is near may be as old as that."""
_MAX_COMMON_TAGS, _MAX_TAGS = 8, 2_000
_LISTED = 30
_DAY_MS = 24 * 3600 * 1000


def routes() -> list[web.RouteDef]:
    return [
        web.get("/search", _search),
        web.post("/searches", _save),
        web.post("/searches/{name}/remove", _forget),
        web.post("/circles/searches", _switch),
        web.get("/tags", _tags),
        web.get("/who", _who),
    ]


@value_class
class _Wanted:
    """A search as its address has it."""

    words: str
    by: str | None
    tag: str | None
    kind: str | None
    since: str | None
    only: bool
    everyone: bool
    unanswered: bool
    limit: int
    as_typed: bool
    team: str | None
    """A circle with its sections, or another audience."""
    folder: str | None
    explains: bool
    dated_from: str | None
    dated_until: str | None

    @property
    def is_narrowed(self) -> bool:
        times = (self.since, self.dated_from, self.dated_until)
        return any((self.by, self.tag, self.kind, *times, self.team, self.folder, self.unanswered))

    @property
    def tags(self) -> tuple[str, ...]:
        return () if self.tag is None else (self.tag,)

    @property
    def one_kind(self) -> Kind | None:
        return None if self.kind in (None, _TEXT) else Kind(self.kind)

    def since_ms(self, now: int) -> int | None:
        return None if self.since is None else now - _SINCE[self.since] * _DAY_MS

    def address(self, **changes: str | None) -> str:
        """The address of the same search with something changed; None leaves a part out."""
        now = {
            "q": self.words,
            "team": self.team,
            "folder": self.folder,
            "by": self.by,
            "tag": self.tag,
            "kind": self.kind,
            "since": self.since,
            "from": self.dated_from,
            "until": self.dated_until,
            "only": "here" if self.only else None,
            "scope": "everyone" if self.everyone else None,
            "unanswered": "1" if self.unanswered else None,
            "as_typed": "1" if self.as_typed else None,
            "why": "1" if self.explains else None,
        }
        return "/search?" + urlencode({name: value for name, value in {**now, **changes}.items() if value})

    def address_with(self, meant: Suggestion) -> str:
        """The address of the same search with a suggested word."""
        typed = re.compile(rf"\b{re.escape(meant.word)}\b", re.IGNORECASE)
        return self.address(q=typed.sub(lambda _: meant.instead, self.words))


_TEXT = "text"
_SINCE = {"week": 7, "month": 31, "year": 366}


def _wanted(query: Mapping[str, str]) -> _Wanted:
    kind, since = query.get("kind"), query.get("since")
    return _Wanted(
        query.get("q", "").strip(),
        query.get("by") or None,
        query.get("tag") or None,
        kind if kind in {*Kind, _TEXT} else None,
        since if since in _SINCE else None,
        query.get("only") == "here",
        query.get("scope") == "everyone",
        bool(query.get("unanswered")),
        _MORE_HITS if query.get("more") else _HITS,
        bool(query.get("as_typed")),
        query.get("team") or None,
        query.get("folder") or None,
        bool(query.get("why")),
        query.get("from") or None,
        query.get("until") or None,
    )


async def _search(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    wanted = _wanted(request.query)
    is_live = request.query.get("part") == "list"
    if link := ITEM_LINK.fullmatch(wanted.words.strip("<>")):
        address = f"/items/{without_address(link[0])}{link[3] or ''}"
        return face.render(request, "pasted_link.html", address=address) if is_live else go_to(address)
    kind, since = wanted.one_kind, wanted.since_ms(face.now())
    near = await face.speakers(within_ms=_TYPING_MS if is_live else 0)
    result, listed, has_more = None, None, False
    scope = Scope.EVERYONE if wanted.everyone else Scope.LOCAL if wanted.only else Scope.HORIZON
    is_local = is_live or not wanted.words
    asking = (
        ()
        if is_local
        else face.finding.queries.choose_recipients(scope, wanted.team).likely_recipient_names(wanted.words)
    )
    wait_ms = min(1000 * number(request.query, "wait"), MAX_TIMEOUT_MS) or DEFAULT_TIMEOUT_MS
    # A browser gets this disk's results at once, and its script then asks for the rest.
    is_browser = IN_PLACE in request.headers or "text/html" in request.headers.get("Accept", "")
    is_asking = bool(asking) and is_browser and "wait" not in request.query
    if wanted.words:
        ask = QueryRequest(
            wanted.words,
            tags=wanted.tags,
            author=wanted.by,
            kind=kind,
            since=since,
            dated_from=wanted.dated_from,
            dated_until=wanted.dated_until,
            limit=_LIVE_HITS if is_live else wanted.limit,
            scope=Scope.LOCAL if is_live or is_asking else scope,
            explain=wanted.explains,
            words_only=is_live,
            leads=not is_live,
            timeout_ms=wait_ms,
            as_typed=wanted.as_typed,
            circle=wanted.team,
            folder=wanted.folder,
            sections=True,
        )
        answer = partial(_answer, face, _ordering(request, is_browser=is_browser))
        search = partial(_results, face, answer, typed=request.query["q"], is_live=is_live)
        result = await (_texts(search, ask) if wanted.kind == _TEXT else search(ask))
        if wanted.kind is None and wanted.limit == _HITS:
            result, has_more = await _with_few_pictures(search, ask, result)
        has_more = has_more or len(result.hits) == wanted.limit
    else:
        listed = await face.library.items.list_items(
            ListFilter(
                tags=wanted.tags,
                author=wanted.by,
                kind=kind,
                since=since,
                dated_from=wanted.dated_from,
                dated_until=wanted.dated_until,
                limit=_LISTED,
                cursor=request.query.get("after") or None,
                unanswered=wanted.unanswered,
                attachments=kind is Kind.FILE,
                audience=wanted.team,
                folder=wanted.folder,
                sections=True,
            )
        )
    found: Sequence[ItemSummary] = (
        result.hits if result is not None else () if listed is None else listed.items
    )
    found = [item for item in found if wanted.kind != _TEXT or item.kind in TEXT_KINDS]
    found = _without_episode_files(found)
    places = {(one.audience, one.folder) for one in result.hits} if result else set()
    return face.render(
        request,
        "found.html" if is_live else "search.html",
        wanted=wanted,
        result=result,
        model=await face.finding.queries.suggest_model() if result and result.meaning_may_help else "",
        model_bytes=MODEL_BYTES,
        is_live=is_live,
        found=found,
        has_more=has_more,
        places=await face.library.collections.folder_labels(places),
        folders=[] if is_live else await _folders(face, wanted),
        near=near,
        asking=asking,
        is_asking=is_asking,
        longer=2 * wait_ms // 1000,
        waiting=lambda how: str(request.rel_url.without_query_params("order").update_query(wait=how)),
        ordered=str(request.rel_url.update_query(order="meaning")),
        cursor=None if listed is None else listed.cursor,
        about=_shares(tag for one in found for tag in telling_tags(one.tags, getattr(one, "folder", ""))),
        by=near.me if wanted.by == "me" else near[wanted.by or ""],
    )


async def _save(request: web.Request) -> web.StreamResponse:
    """Keep a search: what comes and matches is news from then on."""
    face = request.app[FACE]
    fields = await face.form(request)
    wanted = _wanted({**dict(parse_qsl(field(fields, "search"))), "q": " ".join(field(fields, "q").split())})
    watch = WatchRequest(
        wanted.words,
        wanted.tags,
        wanted.by,
        wanted.one_kind,
        wanted.since_ms(face.now()),
        wanted.team,
        wanted.folder,
        wanted.dated_from,
        wanted.dated_until,
        only_texts=wanted.kind == _TEXT,
        sections=True,
    )
    # The same words may be saved with other filters.
    near = await face.speakers()
    by = near.called(person) if (person := near[wanted.by or ""]) else wanted.by
    folder = (wanted.folder or "").rpartition("/")[2]
    filters = filter(
        None,
        (
            wanted.team,
            folder,
            by,
            wanted.tag,
            wanted.kind,
            wanted.since,
            wanted.dated_from,
            wanted.dated_until,
        ),
    )
    suffix = "".join(f", {part}" for part in filters)[: WATCH_NAME_CHARS // 2]
    await face.finding.news.save_question(wanted.words[: WATCH_NAME_CHARS - len(suffix)] + suffix, watch)
    return go_to("/watched#searches")


async def _switch(request: web.Request) -> web.StreamResponse:
    """Choose whether searches go to a team, from its people or from the offer beside a result."""
    face = request.app[FACE]
    fields = await face.form(request)
    team = await face.social.circles.set_searches(
        field(fields, "name"), SearchesRequest(field(fields, "on") == "yes")
    )
    if search := field(fields, "search"):
        return go_to(_wanted(dict(parse_qsl(search))).address())
    return go_to(f"/circle/people?{urlencode({'name': team.name})}#searches")


async def _forget(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    await face.form(request)
    await face.finding.news.remove_question(request.match_info["name"])
    return go_to("/watched")


def _ordering(request: web.Request, *, is_browser: bool) -> RerankTiming:
    """A browser gets the order by words first, and its script then asks for the order by meaning."""
    if "order" in request.query:
        return RerankTiming.RESUME
    return RerankTiming.LATER if is_browser or "wait" in request.query else RerankTiming.NOW


async def _results(
    face: Face, answer: _Search, ask: QueryRequest, *, typed: str, is_live: bool
) -> QueryResult:
    """Search. The last word counts as a beginning while the user types, and if nothing else is found."""
    if ask.as_typed or not ends_unfinished(typed):
        return await answer(ask)
    begun = replace(ask, query=f"{ask.query}*", scope=Scope.LOCAL, words_only=True)
    if is_live:
        return await answer(begun)
    result = await answer(ask)
    last, mistyped = normal_form(typed.split()[-1]), {one.word for one in result.corrected}
    may_be_unfinished = mistyped == {last} if mistyped else all(hit.by_meaning for hit in result.hits)
    if may_be_unfinished and await face.finding.queries.is_word_prefix(last):
        completed = await answer(begun)
        if completed.hits and not completed.corrected:
            return replace(
                result,
                hits=completed.hits,
                corrected=(),
                did_you_mean=completed.did_you_mean,
                hint=completed.hint,
                meaning_may_help=False,
                ordering=False,
            )
    return result


async def _texts(search: _Search, ask: QueryRequest) -> QueryResult:
    results = await asyncio.gather(*(search(replace(ask, kind=kind)) for kind in TEXT_KINDS))
    best = max(results, key=lambda one: (bool(one.hits), not one.corrected))
    hits = [hit for one in results if one.corrected == best.corrected for hit in one.hits]
    asked = tuple(sorted({name for result in results for name in result.asked}))
    hits = sorted(hits, key=lambda hit: -hit.score)[: ask.limit]
    return replace(best, asked=asked, hits=tuple(hits), ordering=any(result.ordering for result in results))


async def _with_few_pictures(
    search: _Search, ask: QueryRequest, result: QueryResult
) -> tuple[QueryResult, bool]:
    """Keep pictures from crowding out the pages. Also tell whether any result was left out."""
    if sum(map(_is_picture, result.hits)) <= _PICTURES:
        return result, False
    hits = result.hits
    if len(hits) == ask.limit:
        wider = replace(ask, limit=_MORE_HITS, scope=Scope.LOCAL)
        more = (await search(wider)).hits
        hits = tuple({one.item: one for one in (*hits, *more)}.values())
    texts = [one for one in hits if not _is_picture(one)]
    pictures = [one for one in hits if _is_picture(one)][: max(_PICTURES, ask.limit - len(texts))]
    shown = (*texts[: ask.limit - len(pictures)], *pictures)
    return replace(result, hits=shown), len(shown) < len(hits)


def _without_episode_files(found: Sequence[ItemSummary]) -> list[ItemSummary]:
    """Leave out an episode's files beside its entry, unless their own words match. All open one page."""
    entries = {(one.feed, one.title) for one in found if one.feed and one.kind != "file"}
    return [
        one
        for one in found
        if one.kind != "file"
        or (one.feed, one.title) not in entries
        or (isinstance(one, Hit) and one.passage)
    ]


def _is_picture(hit: Hit) -> bool:
    return (hit.media_type or "").startswith("image/")


async def _folders(face: Face, wanted: _Wanted) -> list[tuple[str, str]]:
    """List the folders to choose from: those at the top, and those in and above the chosen one."""
    collections, found = face.library.collections, dict[str, str]()
    teams: list[str | None] = [one for one in collections.circle_names() if wanted.team in (None, one)]
    paths = trail(typed_path(wanted.folder or TOP))[:MAX_FOLDER_DEPTH]
    asked = [TreeRequest(team, folder=path, limit=_MAX_FOLDERS) for team in teams or [None] for path in paths]
    for level in filter(None, await collections.list_folders(asked)):
        found |= {one.path: one.label for one in level.children if isinstance(one, Folder)}
    found = {path: path.rpartition("/")[2] for path in paths[1:]} | found
    named = {path: " / ".join(found[one] for one in trail(path)[1:][-2:]) for path in found}
    return sorted(named.items(), key=lambda pair: [name_sort_key(found[one]) for one in trail(pair[0])[1:]])


async def _answer(face: Face, ordering: RerankTiming, ask: QueryRequest) -> QueryResult:
    return await final_result(face.finding.queries.query(ask, ordering))


def _shares(keys: Iterable[str]) -> list[tuple[str, int]]:
    """What the results have in common, the most frequent first: each narrows the search."""
    return Counter(keys).most_common(_MAX_COMMON_TAGS)


async def _tags(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    tags = await face.library.items.tags(author=None, limit=_MAX_TAGS)
    return face.render(request, "tags.html", tags=sorted(tags.tags, key=lambda one: one.tag))


async def _who(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    experts = await face.finding.expert_search.find_experts(WhoRequest(request.query.get("q", "")))
    askable = face.finding.queries.choose_recipients(Scope.LOCAL, None).askable_audiences()
    return face.render(request, "who.html", experts=experts, askable=askable, near=await face.speakers())
