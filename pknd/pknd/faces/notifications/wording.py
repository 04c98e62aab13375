"""The words of a notification. Bystanders and the system's history see them, so they spare sections."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import date

from pkn_protocol.control.items import Comment
from pkn_protocol.control.news import ERASURE_LATE, LATE, NewsLine
from pkn_protocol.control.sign_offs import ReadRequest
from pkn_protocol.control.summaries import Contributor, ItemSummary
from pkn_protocol.values import value_class
from pknd.faces.news_words import entry

_TITLE_CHARS, _BODY_CHARS = 120, 200
_UNNAMED = "a restricted page"
_NO_TEXT = re.compile(r"[\s\x00-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]+")
"""Spaces, controls, overrides of direction, and code points that a bus or XML refuses."""


@value_class
class Notification:
    """Two lines of plain text, and the view that a click opens."""

    title: str
    body: str
    address: str


def word_news(line: NewsLine, *, is_restricted: bool) -> Notification:
    told = entry(line)
    act = f"{_name(line.by or line.comment or line.item)} {told.act}"
    if is_restricted:
        return _plain(f"{act} {_UNNAMED}", "", told.address)
    # The system would keep the erased words that such a title may have.
    title = "a page" if line.event in (LATE, ERASURE_LATE) else line.item.title
    return _plain(f"{act} {title}", line.event_words[1] if line.event else told.quote, told.address)


def word_request(
    request: ReadRequest, today: date, *, is_restricted: bool, is_repeated: bool
) -> Notification:
    """With `is_repeated` the user knows the request, and only its date is news."""
    title, note = (_UNNAMED, "") if is_restricted else (request.title, request.note)
    address = f"/items/{request.item}"
    if request.shut_out and not is_repeated:
        return _plain(f"A new member cannot open {title}", "", f"{address}/signed")
    due = _due(date.fromisoformat(request.due), today) if request.due else ""
    if is_repeated:
        return _plain(f"{due}: read and sign {title}", note, address)
    act = "reminds" if request.reminded else "asks"
    return _plain(
        f"{_name(request.asker)} {act} you to read {title}", f"{due}. {note}" if due else note, address
    )


def word_burst(first: Sequence[Notification], count: int) -> Notification:
    """Join `count` entries into one notification, which names the first few."""
    if count == 1:
        return first[0]
    titles = dict.fromkeys(one.title for one in first)
    return _plain(f"{count:,} new entries in your inbox", " · ".join(titles), "/inbox")


def _due(due: date, today: date) -> str:
    days = (due - today).days
    return "Overdue" if days < 0 else "Due " + {0: "today", 1: "tomorrow"}.get(days, f"on {due.day} {due:%B}")


def _name(person: Contributor | Comment | ItemSummary) -> str:
    return f"“{person.author_name}”" if person.author_claimed else person.author_name


def _plain(title: str, body: str, address: str) -> Notification:
    return Notification(_one_line(title, _TITLE_CHARS), _one_line(body, _BODY_CHARS), address)


def _one_line(text: str, most: int) -> str:
    line = _NO_TEXT.sub(" ", text).strip()
    return line if len(line) <= most else line[: most - 1] + "…"
