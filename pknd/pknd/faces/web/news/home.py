"""The home view: news, and questions that wait for an answer."""

from __future__ import annotations

import asyncio
from typing import Any

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.news import News, NewsReason
from pkn_protocol.control.query import Scope
from pkn_protocol.control.status import GIVE_LEADS_WARNING, NEWER_RELEASE
from pkn_protocol.control.summaries import ListFilter
from pknd.base.advice import with_advice
from pknd.base.errors import DomainError
from pknd.faces.web.common.events import send_changes
from pknd.faces.web.face import FACE, ON_PHONE, Face, digest, form_field, redirect_to
from pknd.faces.web.questions.listing import questions_digest, urgent_questions

_MAX_NEWS_LINES = 12
_MAX_RECENT_ITEMS = 5
_MAX_NUMBER_CHARS = 16


def routes() -> list[web.RouteDef]:
    return [
        web.post("/news/seen", _mark_news_seen),
        web.get("/events", _stream_home_changes),
    ]


async def show_personal_home(request: web.Request) -> web.StreamResponse:
    """Show the user's own home view, or send a user without a name to the welcome view."""
    face = request.app[FACE]
    services = face.services
    on_phone = ON_PHONE in request.app
    if not on_phone and await services.library.identity.needs_name():
        return redirect_to("/welcome")
    questions_hash = await questions_digest(face)
    news, own_items, questions = await asyncio.gather(
        services.finding.news.news(limit=_MAX_NEWS_LINES, bundled=True),
        services.library.items.list_items(ListFilter(mine=True, limit=_MAX_RECENT_ITEMS, attachments=False)),
        urgent_questions(face),
    )
    # After the news: the view is renewed only for notes that its digest lacks.
    known_people = await face.known_people_with_counts()
    undelivered_groups = await services.network.deliveries.undelivered()
    return face.render(
        request,
        "home.html",
        near=known_people,
        news=[line for line in news.lines if line.reason is not NewsReason.QUESTION],
        upto=news.upto,
        looked=news.looked,
        left=news.left,
        unseen=news,
        questions=questions,
        digest=_hash_home_page_state(news, questions_hash, undelivered_groups),
        undelivered=undelivered_groups,
        circles=[
            team for team in await face.joined_circles(counted=True) if team.name not in face.teams_of_two()
        ],
        viewed=await services.library.shelf.recently_viewed(_MAX_RECENT_ITEMS),
        mine=own_items.items,
        notes=sum(person.items for person in known_people.people),
        **await alerts_context(request),
        strangers=[
            person
            for person in known_people.people
            if person.distance is None and person.online and not person.circles
        ],
        colleagues_online=any(person.online and person.circles for person in known_people.people),
        within_reach=_list_query_recipient_names(face),
    )


def _list_query_recipient_names(face: Face) -> list[str]:
    """List the names of all people to whom a search query may be sent right now."""
    view = face.social.people.view
    peers = face.finding.queries.choose_recipients(Scope.HORIZON, None).peers
    people = {connection.peer.author for connection in peers.values()} - {view.me}
    return sorted(map(view.peer_label, people))


async def needs_personal_home(face: Face) -> bool:
    """Tell whether the start page must be the user's personal home view, and not their team's.

    That is so if the user has no name yet. It is also so if there is news about access rights, such as a new
    role or a member's removal. Such news must not wait until the user opens the inbox.
    """
    news = await face.finding.news.news(limit=1, bundled=True)
    if news.roles or news.refused or news.trusting or not all(change.present for change in news.members):
        return True
    return await face.library.identity.needs_name()


async def alerts_context(request: web.Request) -> dict[str, Any]:
    """Gather the template context of alerts.html.

    A phone gets no alerts, because they name file paths and network addresses.
    """
    if ON_PHONE in request.app:
        return {"problems": (), "alerts": ()}
    services = request.app[FACE].services
    alerts = [
        alert
        for alert in await services.status.alerts()
        if with_advice(alert.next) or alert.code == NEWER_RELEASE
    ]
    undismissed_defaults = await services.status.undismissed_defaults()
    return {
        "problems": services.problems(),
        "alerts": alerts,
        "open_defaults": undismissed_defaults,
        "leads": await services.status.undismissed_leads(),
        "partners_learn": GIVE_LEADS_WARNING,
    }


async def _mark_news_seen(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.read_form(request)
    upto = form_field(fields, "upto")
    if not (upto.isascii() and upto.isdigit() and len(upto) < _MAX_NUMBER_CHARS):
        raise DomainError(ErrorCode.BAD_REQUEST, "the form does not say which news were shown")
    await face.finding.news.mark_seen(int(upto), entries=form_field(fields, "entries").split())
    return redirect_to("/inbox" if "inbox" in fields else "/")


def _hash_home_page_state(news: News, questions_hash: str, undelivered: object) -> str:
    return digest(
        (
            news.upto,
            news.total,
            news.trusting,
            news.joined,
            news.members,
            news.refused,
            news.roles,
            questions_hash,
            undelivered,
        )
    )


async def _stream_home_changes(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]

    async def read_digest() -> str:
        news = await face.finding.news.news(limit=_MAX_NEWS_LINES, bundled=True)
        return _hash_home_page_state(
            news, await questions_digest(face), await face.network.deliveries.undelivered()
        )

    return await send_changes(request, read_digest)
