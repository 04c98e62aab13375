"""The routes that a paired browser may use. Any route that is not listed, such as a new one, is refused.

A listed route must not take a file path, fetch a URL or show a secret. It must not change a setting, whom the
user trusts, or a circle's members.

Templates hide the links to other routes when their variable `on_phone` is set.
"""

from __future__ import annotations

import re
from urllib.parse import urlsplit

_GET_PATHS = (
    "/entries",
    *("/", "/events", "/inbox", "/inbox/events", "/inbox/unread", "/notifications/events", "/open/{path:.+}"),
    *("/questions", "/questions/events", "/folder/questions", "/notices", "/circle/notices"),
    *("/search", "/tags", "/who", "/unconfirmed", "/looking/{number}"),
    *("/circle", "/mine", "/people/{person}", "/folder", "/folder/progress", "/recent", "/trash"),
    *("/circle/people", "/tree", "/tree/events", "/sidebar", "/viewed", "/templates"),
    *("/items/{item}/pictures/{number}", "/items/{item}/threads", "/complete/folders"),
    *("/items/{item}/writers", "/items/{item}/live", "/pulse", "/drafts", "/drafts/file"),
    *("/complete/titles", "/complete/people", "/complete/question", "/pending/{key}/content"),
    *("/items/{item}" + part for part in ("", "/events", "/content", "/small", "/changes")),
    *("/items/{item}/" + part for part in ("history", "links", "similar", "signed", "since")),
)
_GET_AND_POST_PATHS = (
    "/write",
    "/watched",
    *("/move", "/folder/new", "/folder/trash"),
    *("/items/{item}/" + part for part in ("edit", "suggest", "merge", "cut", "ask", "enclose")),
)
_POST_PATHS = (
    *("/complete/mentions", "/items/{item}/passages", "/items/{item}/quotable", "/items/{item}/unsent"),
    *("/items/{item}/" + part for part in ("sign", "approve", "remind", "end-request")),
    *("/items/{item}/live/" + part for part in ("merge", "shared", "files")),
    *("/drafts/" + part for part in ("save", "discard", "difference")),
    *("/questions", "/questions/{item}/{act:close|reopen|skip|unskip}", "/items/{item}/onward"),
    *("/preview", "/folder/restore", "/news/seen", "/entries", "/searches", "/searches/{name}/remove"),
    *("/looking", "/looking/{number}/remove"),
    *("/items/{item}/" + part for part in ("comments", "rating", "tags", "tasks", "verdict")),
    *("/items/{item}/" + part for part in ("decline", "restore", "retract", "favourite", "pin", "template")),
)
ALLOWED_ROUTES = frozenset(
    {("GET", path) for path in _GET_PATHS + _GET_AND_POST_PATHS}
    | {("POST", path) for path in _GET_AND_POST_PATHS + _POST_PATHS}
)


def is_open_to_phones(address: str) -> bool:
    """Tell whether a link leads to a view that a phone can open."""
    path = urlsplit(address).path
    return any(
        re.fullmatch(re.sub(r"\{.*?\}", "[^/]+", route), path) for route in _GET_PATHS + _GET_AND_POST_PATHS
    )
