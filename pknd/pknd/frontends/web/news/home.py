"""The home view: news, and questions that wait for an answer."""

import asyncio
from collections.abc import Sequence

from aiohttp import web

from pkn_protocol.alerts import Urgency
from pkn_protocol.amounts import join_with_and
from pkn_protocol.control.deliveries import Undelivered
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.news import News, NewsReason
from pkn_protocol.control.query import Scope
from pkn_protocol.control.summaries import ListFilter
from pknd.base.errors import DomainError
from pknd.frontends.web.common.events import send_changes
from pknd.frontends.web.common.trees import TreeRoot
from pknd.frontends.web.common.words import format_relative_time
from pknd.frontends.web.context import (
    CONTEXT,
    ON_PHONE,
    KnownPeople,
    WebContext,
    digest,
    form_field,
    redirect_to,
)
from pknd.frontends.web.news.friends import newest_notes, recent_friends, top_folders
from pknd.frontends.web.news.rows import news_rows, people_rows, shown_feed_entries
from pknd.frontends.web.notices.board import NoticeBoard, PageNotice
from pknd.frontends.web.notices.computer import delivery_notice, start_page_notices
from pknd.frontends.web.questions.listing import questions_digest, urgent_questions
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.search.addresses import ONLY_VALUES
from pknd.frontends.web.search.model_offer import offer_for_home

_MAX_NEWS_LINES = 12
_MAX_RECENT_ITEMS = 5
_MAX_NUMBER_CHARS = 16
_MAX_NAMED_RECIPIENTS = 10
_NOBODY_ONLINE = PageNotice(
    "nobody-online",
    Urgency.INFORMATION,
    "Nobody is online.",
    "Your writing goes out when somebody is back, or through a team’s mailbox.",
)


def routes() -> list[WebRoute]:
    return [
        post("/news/seen", _mark_news_seen, phone=True, when_removed=True),
        get("/notices", _show_notices, phone=True),
        get("/events", _stream_home_changes, phone=True),
    ]


async def show_personal_home(request: web.Request) -> web.StreamResponse:
    """Show the user's own home view, or send a user without a name to the welcome view."""
    context = request.app[CONTEXT]
    services = context.services
    on_phone = ON_PHONE in request.app
    if not on_phone and await services.items.identity.needs_name():
        return redirect_to("/welcome")
    questions_hash = await questions_digest(context)
    news, own_items, questions = await asyncio.gather(
        services.search.news.news(limit=_MAX_NEWS_LINES, bundled=True),
        services.items.service.list_items(ListFilter(mine=True, limit=_MAX_RECENT_ITEMS, attachments=False)),
        urgent_questions(context),
    )
    # After the news: the view is renewed only for notes that its digest lacks.
    known_people = await context.known_people_with_counts()
    undelivered_groups = await services.network.deliveries.undelivered()
    joins = (await services.network.joins.list_joins()).joins
    lines = [line for line in news.lines if line.reason is not NewsReason.QUESTION]
    people_news = people_rows(context, news, on_phone=on_phone)
    teams = [
        team for team in await context.joined_circles(counted=True) if team.name not in context.teams_of_two()
    ]
    friends = await recent_friends(context, known_people)
    return context.render(
        request,
        "home.html",
        near=known_people,
        notices=await _gather_notices(request, known_people, undelivered_groups),
        model_offer=await offer_for_home(request),
        news=news_rows(lines, known_people),
        people_news=people_news,
        news_heading=_news_heading(
            news.looked, context.now(), has_news=bool(lines or people_news or news.searches)
        ),
        searches=news.searches,
        searches_upto=news.searches_upto,
        upto=news.upto,
        feed_entries=shown_feed_entries(lines),
        left=news.left,
        questions=questions,
        digest=_hash_home_page_state(news, questions_hash, undelivered_groups, joins),
        joins=() if on_phone else joins,
        teams=[
            (team, TreeRoot(team.name).address(), known_people.other_member_names(team)) for team in teams
        ],
        viewed=await services.items.shelf.recently_viewed(_MAX_RECENT_ITEMS),
        mine=own_items.items,
        friend_notes=await newest_notes(context, friends),
        friend_folders=await top_folders(context, friends),
        notes=sum(person.items for person in known_people.people),
        strangers=[
            person
            for person in known_people.people
            if person.distance is None and person.online and not (person.circles or person.untrusted)
        ],
        search_readers={
            value: _describe_search_readers(context, scope) for scope, value in ONLY_VALUES.items()
        },
    )


async def _show_notices(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    undelivered = await context.network.deliveries.undelivered()
    board = await _gather_notices(request, await context.known_people_with_counts(), undelivered)
    return context.render(request, "notices/list.html", notices=board)


async def _gather_notices(
    request: web.Request, known_people: KnownPeople, undelivered: Sequence[Undelivered]
) -> NoticeBoard:
    notices = await start_page_notices(request)
    has_notes = any(person.items for person in known_people.people)
    is_colleague_online = any(person.online and person.circles for person in known_people.people)
    is_alone = not (is_colleague_online or _list_query_recipient_names(request.app[CONTEXT], Scope.HORIZON))
    if undelivered:
        notices.append(delivery_notice(undelivered, _NOBODY_ONLINE.text if is_alone else ""))
    elif has_notes and is_alone:
        notices.append(_NOBODY_ONLINE)
    return NoticeBoard(notices, "/notices")


def _news_heading(looked: int | None, now: int, *, has_news: bool) -> str:
    if looked is None:
        return "New" if has_news else "Nothing new"
    time = format_relative_time(looked, now)
    return f"Since {time}" if has_news else f"Nothing new since {time}"


def _describe_search_readers(context: WebContext, scope: Scope) -> str:
    """Say who gets the words of a search. Return "" if no other computer does."""
    names = _list_query_recipient_names(context, scope)
    if not names:
        return ""
    unnamed_count = len(names) - _MAX_NAMED_RECIPIENTS
    if unnamed_count > 1:
        names = [*names[:_MAX_NAMED_RECIPIENTS], f"{unnamed_count} more friends and colleagues"]
    if scope is Scope.TEAMS:
        return f"{join_with_and(names)} can see your words."
    forwarding = "That computer forwards" if len(names) == 1 else "Their computers forward"
    return f"{join_with_and(names)} can see your words. {forwarding} them to friends, without your name."


def _list_query_recipient_names(context: WebContext, scope: Scope) -> list[str]:
    """List the names of all people to whom a search query may be sent right now."""
    view = context.social.people.view
    peers = context.search.queries.choose_recipients(scope, None).peers
    people = {connection.peer.author for connection in peers.values()} - {view.me}
    return sorted(map(view.peer_label, people))


async def needs_personal_home(context: WebContext) -> bool:
    """Tell whether the start page must be the user's personal home view, and not their team's.

    That is so if the user has no name yet, or waits to be let into a team. It is also so if there is news
    about access rights, such as a member's removal, which must not wait until the user opens the inbox.
    """
    news = await context.search.news.news(limit=1, bundled=True)
    if news.roles or news.refused or news.trusting or not all(change.present for change in news.members):
        return True
    joins = (await context.network.joins.list_joins()).joins
    return any(join.awaits_admin for join in joins) or await context.items.identity.needs_name()


async def _mark_news_seen(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    upto = form_field(fields, "upto")
    searches_upto = form_field(fields, "searches_upto") or "0"
    if not (_is_number(upto) and _is_number(searches_upto)):
        raise DomainError(ErrorCode.BAD_REQUEST, "the form does not say which news were shown")
    await context.search.news.mark_seen(
        int(upto), entries=form_field(fields, "entries").split(), searches_upto=int(searches_upto)
    )
    return redirect_to("/inbox" if "inbox" in fields else "/")


def _is_number(text: str) -> bool:
    return text.isascii() and text.isdigit() and len(text) < _MAX_NUMBER_CHARS


def _hash_home_page_state(news: News, questions_hash: str, undelivered: object, joins: object) -> str:
    return digest(
        (
            news.upto,
            news.total,
            news.trusting,
            news.joined,
            news.members,
            news.refused,
            news.roles,
            news.deleted_files,
            news.searches,
            questions_hash,
            undelivered,
            joins,
        )
    )


async def _stream_home_changes(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]

    async def read_digest() -> str:
        news = await context.search.news.news(limit=_MAX_NEWS_LINES, bundled=True)
        undelivered = await context.network.deliveries.undelivered()
        joins = (await context.network.joins.list_joins()).joins
        return _hash_home_page_state(news, await questions_digest(context), undelivered, joins)

    return await send_changes(request, read_digest)
