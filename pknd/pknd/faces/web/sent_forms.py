"""A browser's form acts once, however often it is sent, and ends in a redirect.

Each view has a token of its own, so equal fields mean the same form. Programs get the handler's plain answer.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from aiohttp import web
from cachetools import TTLCache
from yarl import URL

from pknd.faces.control.acts import Acts
from pknd.faces.control.replies import Handler
from pknd.faces.web.common.large_files import form_start
from pknd.faces.web.face import COOKIE, SHOWN, TOKEN_FIELD, WARNINGS, Face, digest, go_to, own_address

_TICKET = "outcome"
_MAX_FORMS = 64
_KEPT_MS = 3600_000
_VIEW_SECONDS = 60
"""A view may have recovery words or erased ones, so it does not stay in memory."""
_SHOWN_ONCE = "the answer to a form is shown only once, and nothing was sent again"
_UPLOADS = ("/import", "/signatures", "/restore/file")
"""These forms are read as they arrive, so their token and the name of their first file stand for them."""


@dataclass
class _Outcome:
    """The address that a form has led to, or its view and the address that it came from."""

    turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    address: str = ""
    warnings: Sequence[str] | None = None
    view: tuple[web.Response, tuple[str, Mapping[str, Any]]] | None = None

    def keep_briefly(self) -> None:
        asyncio.get_running_loop().call_later(_VIEW_SECONDS, setattr, self, "view", None)


async def _sent_values(request: web.Request) -> tuple[str, object]:
    """Return a form's token, and the values that tell it from the other forms of its view."""
    if request.path in _UPLOADS:
        start = await form_start(request)
        return start.token, (start.token, start.first and start.first.headers.get("Content-Disposition"))
    fields = await request.post()
    values = [(name, getattr(value, "filename", value)) for name, value in fields.items()]
    return str(fields.get(TOKEN_FIELD)), values


class SentForms:
    def __init__(self, face: Face, acts: Acts) -> None:
        self._face, self._acts = face, acts
        self._outcomes = TTLCache[str, _Outcome, int](_MAX_FORMS, _KEPT_MS, face.now)
        self._tickets = TTLCache[tuple[str, str], _Outcome, int](_MAX_FORMS, _KEPT_MS, face.now)

    @web.middleware
    async def once(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        if COOKIE in request and request.method == "GET" and _TICKET in request.query:
            return self._show(request)
        is_form = request.method == "POST" and request.headers.get("Sec-Fetch-Mode") == "navigate"
        if not is_form or COOKIE not in request:
            return await handler(request)
        # A second click ends the first request.
        return await self._acts.whole(partial(self._act, handler=handler))(request)

    async def _act(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        token, values = await _sent_values(request)
        if "." not in token:
            return await handler(request)
        outcome = self._outcomes.setdefault(digest((request[COOKIE], request.path_qs, values)), _Outcome())
        async with outcome.turn:
            if not outcome.address:
                response = await handler(request)
                outcome.address = response.headers.get("Location", "")
                outcome.warnings = request.get(WARNINGS)
                is_view = response.status == web.HTTPOk.status_code and SHOWN in request
                if not (is_view and isinstance(response, web.Response)):
                    # A refused form or a download may be tried again.
                    return response
                outcome.view = response, request[SHOWN]
                outcome.address = own_address(URL(request.headers.get("Referer", "")).raw_path_qs) or "/"
                outcome.warnings = [_SHOWN_ONCE]
                outcome.keep_briefly()
        # A browser that is still sending its files would miss the answer.
        await request.release()
        if outcome.view:
            return self._lead_to_view(request, outcome)
        if outcome.warnings is None:
            return go_to(outcome.address)
        return self._face.saved(request, outcome.address, outcome.warnings)

    def _lead_to_view(self, request: web.Request, outcome: _Outcome) -> web.Response:
        ticket = self._face.random_bytes(8).hex()
        self._tickets[request[COOKIE], ticket] = copy = replace(outcome)
        copy.keep_briefly()
        return go_to(str(request.rel_url.update_query({_TICKET: ticket})))

    def _show(self, request: web.Request) -> web.Response:
        """Show a form's view once. Its words may be erased by the time of Back or a reload."""
        outcome = self._tickets.get((request[COOKIE], request.query[_TICKET]), _Outcome())
        if outcome.view is None:
            has_view = request.match_info.http_exception is None
            address = str(request.rel_url.without_query_params(_TICKET)) if has_view else outcome.address
            address = own_address(address) or "/"
            is_seen = request.headers.get("Sec-Fetch-Mode") == "navigate"
            return self._face.saved(request, address, [_SHOWN_ONCE]) if is_seen else go_to(address)
        (response, request[SHOWN]), outcome.view = outcome.view, None
        return web.Response(body=response.body, headers=response.headers)
