"""Unsent comments follow an erasure as drafts do. Their tab keeps them (static/workplace/typed.js)."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import replace
from functools import partial

from aiohttp import web
from cachetools import LRUCache

from pkn_protocol.live.drafts import DraftContent
from pkn_protocol.records.ids import parse_cid
from pknd.base.errors import DomainError
from pknd.faces.web.editors.draft_forms import start_of
from pknd.faces.web.face import FACE, Face, digest, field
from pknd.library.drafts.rebasing import copied_from
from pknd.library.drafts.service import DraftForm
from pknd.storage.store.private_drafts import DraftCause, PrivateDraft, decode_base, encode_base

_MAX_CACHED_ORIGINS = 32
_KEPT_SECONDS = 24 * 3600


def routes() -> list[web.RouteDef]:
    return [web.post("/items/{item}/unsent", partial(_follow, LRUCache(_MAX_CACHED_ORIGINS)))]


async def _origin(face: Face, ref: str, start: str) -> str:
    """Describe the page's text, unless it has lost words since `start`."""
    with suppress(DomainError, ValueError):
        now = await start_of(
            face, await face.library.items.show(ref, fetch=False, timeout_s=0, related=False)
        )
        old, new = decode_base(start or now), decode_base(now)
        if (old.item, old.level) == (new.item, new.level):
            return now
    return start


async def _follow(starts: LRUCache[str, str], request: web.Request) -> web.StreamResponse:
    """Take out of a text what its page has lost since `start`, and what the user has erased `since` then.

    The tab gets a start without the page's text. That stays in `starts`, and so reaches no disk.
    """
    face, ref = request.app[FACE], request.match_info["item"]
    fields = await face.form(request)
    text, start = field(fields, "text"), field(fields, "start")
    origin = starts.get(start) or await _origin(face, ref, start)
    now, since = face.now(), field(fields, "since")
    with suppress(ValueError):
        text = await face.library.items.deleting.erased_words.remove_from(text, parse_cid(ref), int(since))
    name, drafts = digest((ref, text)), face.library.drafts
    draft = PrivateDraft(
        name,
        None,
        DraftContent(text=text),
        now,
        place="/write",
        fields={"origin": origin},
        stamp=f"{name}.0",
    )
    outcome = await drafts.rebase_form(DraftForm(draft))
    fate = outcome.status.name.lower()
    if base := copied_from(outcome.draft):
        start = encode_base(replace(base, content=None))
        if base.content is not None and start not in starts:
            starts[start] = outcome.draft.fields["origin"]
            asyncio.get_running_loop().call_later(_KEPT_SECONDS, starts.pop, start, None)
    elif field(fields, "shown"):
        fate = "stands"
    else:
        # The page is gone, and its field with it.
        fate, draft = "ended", replace(draft, cause=DraftCause.MIXED) if origin == start else draft
        await drafts.save(DraftForm(replace(draft, content=outcome.draft.content, fields={"to": "private"})))
    return web.json_response(
        {"text": outcome.draft.content.text, "start": start, "since": str(now), "fate": fate}
    )
