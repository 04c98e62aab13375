"""Mermaid diagrams in rendered texts, as pictures. `pknd.formats.html.drawing` draws them."""

from __future__ import annotations

import html
import math
import re
import secrets  # noqa: TID251 - a mark for this process, which no text can know
import time
from base64 import b64encode
from importlib.util import find_spec

from pknd.base.memo import Memo, Slot
from pknd.base.worker import Worker, WorkerFailed
from pknd.formats.capture.syntax.entities import unescape

UNDRAWN = '<pre class="mermaid">'
DRAWN = f"drawn-{secrets.token_hex(8)}/"
"""Beginning of a picture's address whose rest is its SVG in base64. No text can know it."""

_BLOCK = re.compile(f"{UNDRAWN}<code>([^<]*)</code></pre>")
_TITLE = re.compile(r"^[ \t]*(?:accTitle|title)[: ]+(.{1,200})", re.MULTILINE)
_PARSER = re.compile(r"^Diagram parse error \([\w-]+\): ")
_MAX_SOURCE_CHARS = 50_000
"""Mermaid's own limit."""
_MAX_PICTURE_CHARS = 8 * 1024 * 1024
"""Of the cache, and of one text's pictures: about 200 diagrams."""
_REASON_CHARS = 200
_IDLE_SECONDS = 120.0
_RETRY_SECONDS = 120.0
"""After this time a diagram that took too long is tried again: the machine may have been busy."""


class Diagrams:
    """The process that draws, and its latest pictures. All methods block; one thread draws."""

    def __init__(self, *, seconds: float, start_seconds: float) -> None:
        self._worker = Worker(
            "pknd.formats.html.drawing",
            seconds=seconds,
            start_seconds=start_seconds,
            idle_seconds=_IDLE_SECONDS,
        )
        self._seconds = seconds
        self._drawn = Memo(_MAX_PICTURE_CHARS)

    def drawn_in(self, rendered: str) -> str:
        """Replace the diagrams of a text by their pictures. Any other keeps its source, below the reason."""
        seconds, room = self._seconds, _MAX_PICTURE_CHARS

        def replaced(block: re.Match[str]) -> str:
            nonlocal seconds, room
            source = unescape(block[1])
            slot: Slot[tuple[str, float]] = self._drawn.slot(source)
            drawn = slot.value[0] if slot.value and time.perf_counter() < slot.value[1] else None
            if room <= 0 or (seconds <= 0 and drawn is None):
                return _undrawn(source, "the text has too many to draw at once")
            if drawn is None:
                if not self._start():
                    seconds = 0 if find_spec("mmdr") else seconds
                    return _undrawn(source, "pkn cannot draw diagrams on this computer")
                began = time.perf_counter()
                try:
                    drawn, until = self._draw(source), math.inf
                except WorkerFailed:
                    drawn = _undrawn(source, "it takes too much time or memory")
                    until = time.perf_counter() + _RETRY_SECONDS
                slot.keep((drawn, until), len(drawn))
                seconds -= time.perf_counter() - began
            room -= len(drawn)
            return drawn

        return _BLOCK.sub(replaced, rendered)

    def close(self) -> None:
        self._worker.close()

    def _start(self) -> bool:
        """Start the process, so that loading its library counts against no diagram."""
        try:
            return self._worker.pid is not None or bool(find_spec("mmdr") and self._worker.ask(b""))
        except WorkerFailed:
            return False

    def _draw(self, source: str) -> str:
        if len(source) > _MAX_SOURCE_CHARS:
            return _undrawn(source, "it is too large")
        reply = self._worker.ask(source.encode(errors="replace"))
        if reply.startswith(b"!"):
            return _undrawn(source, _PARSER.sub("", reply[1:_REASON_CHARS].decode(errors="replace")))
        words = f"Diagram: {html.escape(title[1])}" if (title := _TITLE.search(source)) else "Diagram"
        picture = f'<img alt="{words}" src="{DRAWN}{b64encode(reply).decode()}">'
        return (
            f'<div class="wide diagram" tabindex="0">{picture}</div>'
            f'<details class="diagram-source"><summary>Diagram as text</summary>{_code(source)}</details>'
        )


def _undrawn(source: str, reason: str) -> str:
    said = html.escape(reason[:1].lower() + reason[1:].rstrip("."))
    return f'<div class="diagram-source">This diagram is not drawn: {said}.{_code(source)}</div>'


def _code(source: str) -> str:
    return f"<pre><code>{html.escape(source)}</code></pre>"
