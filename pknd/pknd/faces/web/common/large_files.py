"""A form with files of any size, which are read as they arrive."""

from __future__ import annotations

from collections.abc import AsyncIterator

from aiohttp import BodyPartReader, MultipartReader, web
from aiohttp.http_exceptions import HttpProcessingError

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, TOKEN_FIELD

DAMAGED = (ValueError, RuntimeError, HttpProcessingError)
"""The errors of aiohttp for a damaged form."""
_CHUNK_BYTES = 1024 * 1024
_TOKEN_BYTES = 1024


@value_class
class FormStart:
    """A form's token, the unread part behind it, and the reader of the further parts."""

    token: str
    first: BodyPartReader | MultipartReader | None
    parts: MultipartReader


_START = web.RequestKey("start of the form", FormStart)


def not_whole() -> DomainError:
    return DomainError(ErrorCode.BAD_REQUEST, "the files did not arrive whole", "try again")


async def form_start(request: web.Request) -> FormStart:
    """Read a form up to its first file, once for each request. Raises DomainError."""
    if _START not in request:
        if request.content_type != "multipart/form-data":
            raise DomainError(ErrorCode.BAD_REQUEST, "choose a file")
        try:
            parts = await request.multipart()
            field, token = await parts.next(), b""
            if isinstance(field, BodyPartReader) and field.name == TOKEN_FIELD:
                while len(token) < _TOKEN_BYTES and not field.at_eof():
                    token += await field.read_chunk()
            first = await parts.next() if 0 < len(token) < _TOKEN_BYTES else None
        except DAMAGED as error:
            raise not_whole() from error
        request[_START] = FormStart(token.decode(errors="replace"), first, parts)
    return request[_START]


async def sent_file(request: web.Request) -> AsyncIterator[bytes]:
    """Check the form's first field, its token, and return the chunks of the second. Raises DomainError."""
    start = await form_start(request)
    request.app[FACE].check_token(request, start.token)
    if isinstance(start.first, BodyPartReader) and start.first.filename:
        return _chunks(start.first)
    raise DomainError(ErrorCode.BAD_REQUEST, "choose a file")


async def _chunks(file: BodyPartReader) -> AsyncIterator[bytes]:
    while not file.at_eof():
        yield await file.read_chunk(_CHUNK_BYTES)
