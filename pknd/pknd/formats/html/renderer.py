"""Texts rendered by `pknd.formats.html.rendering`, a process that is ended when it takes too long."""

from __future__ import annotations

import asyncio
import contextlib
import html
import json
import struct
import sys

SECONDS = 3.0
HEAD = struct.Struct(">I")


class Renderer:
    """The process that renders. It begins with the first text, and again after one that took too long."""

    def __init__(self, *, seconds: float = SECONDS) -> None:
        self._seconds = seconds
        self._process: asyncio.subprocess.Process | None = None
        self._turn = asyncio.Lock()

    async def markdown(self, text: str, title: str = "") -> str:
        """Render a Markdown text, without a first heading that only repeats the title.

        A text that takes too long is returned as it was written, in HTML that says so by its looks.
        """
        async with self._turn:
            try:
                async with asyncio.timeout(self._seconds):
                    return await self._asked(json.dumps([text, title]).encode())
            except (TimeoutError, asyncio.IncompleteReadError, ConnectionError):
                await self._end()
            except asyncio.CancelledError:
                # Its answer would be taken for the next one's.
                await self._end()
                raise
        return as_written(text)

    async def close(self) -> None:
        await self._end()

    async def _asked(self, request: bytes) -> str:
        if self._process is None or self._process.returncode is not None:
            self._process = await asyncio.create_subprocess_exec(
                *(sys.executable, "-P", "-m", "pknd.formats.html.rendering"),
                stdin=asyncio.subprocess.PIPE,
                stdout=asyncio.subprocess.PIPE,
                env={},
            )
        source, target = self._process.stdout, self._process.stdin
        if source is None or target is None:
            raise ConnectionError("the process has no pipes")
        target.write(HEAD.pack(len(request)) + request)
        await target.drain()
        (length,) = HEAD.unpack(await source.readexactly(HEAD.size))
        return (await source.readexactly(length)).decode()

    async def _end(self) -> None:
        process, self._process = self._process, None
        if process is not None and process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            await process.wait()


def as_written(text: str) -> str:
    """Show a text letter by letter."""
    return f"<pre><code>{html.escape(text)}</code></pre>"
