"""Unsent comments follow an erasure as drafts do. Their tab keeps them (static/workplace/typed.js)."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from aiohttp import web
from cachetools import LRUCache

from pkn_protocol.live.drafts import Content
from pknd.base.errors import DomainError
from pknd.faces.web.editors.draft_forms import start_of
from pknd.faces.web.face import FACE, digest, field
from pknd.library.drafts.rebasing import origin_of
from pknd.library.drafts.service import Form
from pknd.storage.store.private_drafts import PrivateDraft, base_text

_MOST_PAGES = 32


def routes() -> list[web.RouteDef]:
    return [web.post("/items/{item}/unsent", partial(_follow, LRUCache(_MOST_PAGES)))]


async def _follow(starts: LRUCache[str, str], request: web.Request) -> web.StreamResponse:
    """Take out of a text what its page has lost since `start`.

    The tab gets a start without the page's text. That stays in `starts`, and so reaches no disk.
    """
    face, ref = request.app[FACE], request.match_info["item"]
    fields = await face.form(request)
    text, start = field(fields, "text"), field(fields, "start")
    try:
        origin = starts.get(start, start) or await start_of(
            face, await face.library.items.show(ref, fetch=False, timeout_s=0, related=False)
        )
    except DomainError:
        origin = ""
    name, drafts = digest((ref, text)), face.library.drafts
    draft = PrivateDraft(
        name,
        None,
        Content(text=text),
        face.now(),
        place="/write",
        fields={"origin": origin},
        stamp=f"{name}.0",
    )
    outcome = await drafts.check(Form(draft))
    fate = outcome.fate.name.lower()
    if base := origin_of(outcome.draft):
        start = base_text(replace(base, content=None))
        starts[start] = outcome.draft.fields["origin"]
    elif field(fields, "shown"):
        fate = "stands"
    else:
        # The page is gone, and its field with it.
        fate = "ended"
        await drafts.save(Form(replace(draft, present=outcome.draft.present, fields={"to": "private"})))
    return web.json_response({"text": outcome.draft.present.text, "start": start, "fate": fate})
