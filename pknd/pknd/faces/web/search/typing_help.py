"""Help while the user types: people to mention, and answers to a question. This machine alone is asked."""

from __future__ import annotations

import re

from aiohttp import web

from pkn_protocol.control.discovering import WhoRequest
from pkn_protocol.control.people import Trust
from pkn_protocol.control.query import QueryRequest, Scope
from pknd.faces.web.face import FACE, field
from pknd.finding.search.unquoted_retry import final_result

_TEXTS, _PEOPLE, _WORDS = 4, 3, 24
_WORD = re.compile(r"""[^\s"“”„*:()?!,#-]+""")
"""A question's signs are no operators of a query."""
_MENTION = re.compile(r"@\S+")
_UNFINISHED = re.compile(r"(?:^|\s)[^\W_]{3,}$")
"""A plain word at the very end: no filter, no word to leave out, no end of a phrase.

Two letters begin too many words to say anything.
"""


def routes() -> list[web.RouteDef]:
    return [
        web.get("/complete/people", _people),
        web.post("/complete/mentions", _mentions),
        web.get("/complete/question", _question),
    ]


def plain_words(typed: str) -> str:
    """Make a query without operators from a typed sentence. It is empty if that has no letter or digit."""
    words = " ".join(_WORD.findall(_MENTION.sub("", typed.lower()))[:_WORDS])
    return words if any(map(str.isalnum, words)) else ""


def ends_unfinished(typed: str) -> bool:
    return _UNFINISHED.search(typed) is not None


async def _people(request: web.Request) -> web.StreamResponse:
    typed, to, item = (request.query.get(name, "") for name in ("q", "to", "item"))
    offers = await request.app[FACE].library.items.mentions.complete(typed, to, item=item)
    return web.json_response(
        [{"label": one.label, "detail": one.detail, "insert": one.insert} for one in offers]
    )


async def _mentions(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    texts, to, item = [*map(str, fields.getall("text", []))], field(fields, "to"), field(fields, "item")
    return web.json_response(await face.library.items.mentions.find_spans(texts, to, item=item))


async def _question(request: web.Request) -> web.StreamResponse:
    face, services = request.app[FACE], request.app[FACE].services
    if not (words := plain_words(request.query.get("q", ""))):
        return web.Response(content_type="text/html")
    result = await final_result(
        services.finding.queries.query(
            QueryRequest(words, limit=2 * _TEXTS, scope=Scope.LOCAL, words_only=True, leads=False)
        )
    )
    experts = (
        await services.finding.expert_search.find_experts(
            WhoRequest(words, audience=request.query.get("to"), question=True)
        )
    ).people
    people = [one for one in experts if one.trust is not Trust.SELF and (one.distance or one.circles)]
    return face.render(
        request,
        "asking_hints.html",
        near=await face.speakers(),
        found=[one for one in result.hits if not (one.media_type or "").startswith("image/")][:_TEXTS],
        people=[
            (one, services.library.items.mentions.format_mention(one.author)) for one in people[:_PEOPLE]
        ],
    )
