"""Additions to a rendered text that has a recording: links for its times, and previews of its films."""

from __future__ import annotations

import asyncio
import re

from markupsafe import Markup

from pkn_protocol.amounts import format_duration
from pkn_protocol.control.items import ItemDetail
from pknd.faces.web.face import Face

_MAX_PREVIEWS = 20
"""Each costs the browser a decoder and some requests."""
_PLAYER = re.compile(r'<(?:audio|video) [^<>]*?src="/items/(bafyrei[a-z2-7]{52})/content"[^<>]*>')
_TAG = re.compile(r"""(<(?>[^<>"]|"[^"]*")*+>)""")
_CLOSED = re.compile(r"<(/?)(?:a|code|pre|math|button|summary|audio|video)[ >]")
"""Elements in which a time is no link."""
_TIME = re.compile(
    r"(?<![\w:.,/#])(?:(\d{1,2}):(?=\d\d:))?(\d{1,3}):([0-5]\d)"
    r"(?!\w|[:.]\d| ?(?:[ap]\.?m\b|uhr\b|utc\b|gmt\b))",
    re.IGNORECASE,
)


async def with_players(face: Face, item: ItemDetail, text: Markup | None) -> Markup | None:
    """Adapt clean HTML. The renderings are cached without this, since a file may arrive at any time."""
    embedded = _PLAYER.findall(text or "")
    if text is None or not (embedded or item.recordings):
        return text
    items, html = face.library.items, str(text)
    known = await items.playables(embedded[:_MAX_PREVIEWS])

    def previewed(player: re.Match[str]) -> str:
        is_stored, length = known.get(player[1], (False, None))
        if not is_stored:
            # An attribute, since a quoted passage must have the same words for all readers.
            return (
                f'<span data-length="{format_duration(round(length / 1000))}"></span>{player[0]}'
                if length
                else player[0]
            )
        # WebKit draws no picture until the film has moved.
        start = '/content#t=0.001"' if player[0].startswith("<video") else '/content"'
        return player[0].replace('preload="none"', 'preload="metadata"').replace('/content"', start)

    played = [one.item for one in item.recordings[:1]] or embedded
    if len(played) == 1 and _TIME.search(html):
        length = await items.duration_ms(played[0])
        html = await asyncio.to_thread(with_time_links, html, length)
    return Markup(_PLAYER.sub(previewed, html))  # noqa: S704 - the new parts are constants and numbers


def with_time_links(html: str, duration_ms: int | None) -> str:
    """Link each time such as 12:30 or 1:02:09 that may lie within the recording."""

    def linked(time: re.Match[str]) -> str:
        seconds = 3600 * int(time[1] or 0) + 60 * int(time[2]) + int(time[3])
        is_within = duration_ms is None or 1000 * seconds <= duration_ms
        return f'<a href="#t={seconds}">{time[0]}</a>' if is_within else time[0]

    parts, depth = _TAG.split(html), 0
    for at, part in enumerate(parts):
        if at % 2 and (tag := _CLOSED.match(part)):
            depth += -1 if tag[1] else 1
        elif not (at % 2 or depth):
            parts[at] = _TIME.sub(linked, part)
    return "".join(parts)
