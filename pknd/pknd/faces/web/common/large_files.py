"""A form with one file of any size, which is read as it arrives."""

from __future__ import annotations

from collections.abc import AsyncIterator

from aiohttp import BodyPartReader, web

from pkn_protocol.control.errors import ErrorCode
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE

_CHUNK_BYTES = 1024 * 1024


async def sent_file(request: web.Request) -> AsyncIterator[bytes]:
    """Check the form's first field, its token, and return the chunks of the second. Raises DomainError."""
    if request.content_type == "multipart/form-data":
        parts = await request.multipart()
        first = await parts.next()
        token = await first.read_chunk() if isinstance(first, BodyPartReader) else b""
        request.app[FACE].check_token(request, token.decode(errors="replace"))
        if isinstance(file := await parts.next(), BodyPartReader) and file.filename:
            return _chunks(file)
    raise DomainError(ErrorCode.BAD_REQUEST, "choose a file")


async def _chunks(file: BodyPartReader) -> AsyncIterator[bytes]:
    while not file.at_eof():
        yield await file.read_chunk(_CHUNK_BYTES)
