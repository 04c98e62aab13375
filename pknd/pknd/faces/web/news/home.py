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
from pknd.base.advice import in_words
from pknd.base.errors import DomainError
from pknd.faces.web.common.events import send_changes
from pknd.faces.web.face import FACE, ON_PHONE, Face, digest, field, go_to
from pknd.faces.web.questions.listing import first_questions, questions_digest

_NEWS_LINES = 12
_LATELY = 5
_NUMBER_CHARS = 16


def routes() -> list[web.RouteDef]:
    return [
        web.post("/news/seen", _seen),
        web.get("/events", _events),
    ]


async def own_home(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    services = face.services
    on_phone = ON_PHONE in request.app
    if not on_phone and await services.library.identity.needs_name():
        return go_to("/welcome")
    asked = await questions_digest(face)
    news, mine, questions = await asyncio.gather(
        services.finding.news.news(limit=_NEWS_LINES, bundled=True),
        services.library.items.list_items(ListFilter(mine=True, limit=_LATELY, attachments=False)),
        first_questions(face),
    )
    # After the news: the view is renewed only for notes that its digest lacks.
    near, undelivered = await face.near(), await services.network.deliveries.undelivered()
    return face.render(
        request,
        "home.html",
        near=near,
        news=[line for line in news.lines if line.reason is not NewsReason.QUESTION],
        upto=news.upto,
        looked=news.looked,
        left=news.left,
        unseen=news,
        questions=questions,
        digest=_digest(news, asked, undelivered),
        undelivered=undelivered,
        circles=[team for team in await face.circles(counted=True) if team.name not in face.pairs()],
        viewed=await services.library.shelf.recently_viewed(_LATELY),
        mine=mine.items,
        notes=sum(one.items for one in near.people),
        **await warnings_of(request),
        strangers=[one for one in near.people if one.distance is None and one.online and not one.circles],
        colleagues_online=any(one.online and one.circles for one in near.people),
        within_reach=_searched_people(face),
    )


def _searched_people(face: Face) -> list[str]:
    """Name all who may get the words of a search now."""
    view, peers = face.social.people.view, face.finding.queries.choose_recipients(Scope.HORIZON, None).peers
    people = {connection.peer.author for connection in peers.values()} - {view.me}
    return sorted(map(view.peer_label, people))


async def needs_own_home(face: Face) -> bool:
    """Tell whether a name is missing, or a change of rights must not wait until the user opens the inbox."""
    news = await face.finding.news.news(limit=1, bundled=True)
    if news.roles or news.refused or news.trusting or not all(one.present for one in news.members):
        return True
    return await face.library.identity.needs_name()


async def warnings_of(request: web.Request) -> dict[str, Any]:
    """Gather what alerts.html shows. It names paths and addresses, so a phone gets none of it."""
    if ON_PHONE in request.app:
        return {"problems": (), "alerts": ()}
    services = request.app[FACE].services
    alerts = [
        one for one in await services.status.alerts() if in_words(one.next) or one.code == NEWER_RELEASE
    ]
    defaults = await services.status.untold_defaults()
    return {
        "problems": services.problems(),
        "alerts": alerts,
        "open_defaults": defaults,
        "leads": await services.status.untold_leads(),
        "partners_learn": GIVE_LEADS_WARNING,
    }


async def _seen(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    upto = field(fields, "upto")
    if not (upto.isascii() and upto.isdigit() and len(upto) < _NUMBER_CHARS):
        raise DomainError(ErrorCode.BAD_REQUEST, "the form does not say which news were shown")
    await face.finding.news.mark_seen(int(upto), entries=field(fields, "entries").split())
    return go_to("/inbox" if "inbox" in fields else "/")


def _digest(news: News, questions: str, undelivered: object) -> str:
    return digest(
        (
            news.upto,
            news.total,
            news.trusting,
            news.joined,
            news.members,
            news.refused,
            news.roles,
            questions,
            undelivered,
        )
    )


async def _events(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]

    async def current() -> str:
        news = await face.finding.news.news(limit=_NEWS_LINES, bundled=True)
        return _digest(news, await questions_digest(face), await face.network.deliveries.undelivered())

    return await send_changes(request, current)
