"""Streaming of multipart forms with files of any size."""

from collections.abc import AsyncIterator

from aiohttp import BodyPartReader, MultipartReader, web
from aiohttp.http_exceptions import HttpProcessingError

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.frontends.web.common.form_errors import TOKEN_FIELD
from pknd.frontends.web.context import CONTEXT

DAMAGED_FORM_ERRORS = (ValueError, RuntimeError, HttpProcessingError)
"""The errors of aiohttp for a damaged form."""
_CHUNK_BYTES = 1024 * 1024
_MAX_TOKEN_BYTES = 1024


@value_class
class FormStart:
    """The state of a multipart form after its first field, the CSRF token, has been read."""

    token: str
    first_part: BodyPartReader | MultipartReader | None
    """The part that follows the token. Its content is still unread."""
    parts: MultipartReader
    """The reader of the remaining parts."""


_FORM_START_REQUEST_KEY = web.RequestKey("start of the form", FormStart)


def incomplete_upload_error() -> DomainError:
    return DomainError(ErrorCode.BAD_REQUEST, "the files did not arrive whole", "try again")


async def read_form_start(request: web.Request) -> FormStart:
    """Read a form up to its first file. Later calls for the request reuse the result. Raises DomainError."""
    if _FORM_START_REQUEST_KEY not in request:
        if request.content_type != "multipart/form-data":
            raise DomainError(ErrorCode.BAD_REQUEST, "choose a file")
        try:
            parts = await request.multipart()
            field = await parts.next()
            token = b""
            if isinstance(field, BodyPartReader) and field.name == TOKEN_FIELD:
                while len(token) < _MAX_TOKEN_BYTES and not field.at_eof():
                    token += await field.read_chunk()
            first_part = await parts.next() if 0 < len(token) < _MAX_TOKEN_BYTES else None
        except DAMAGED_FORM_ERRORS as error:
            raise incomplete_upload_error() from error
        request[_FORM_START_REQUEST_KEY] = FormStart(token.decode(errors="replace"), first_part, parts)
    return request[_FORM_START_REQUEST_KEY]


async def read_uploaded_file(request: web.Request) -> AsyncIterator[bytes]:
    """Check a form's token, and return the chunks of the file that follows it. Raises DomainError."""
    form_start = await read_form_start(request)
    request.app[CONTEXT].check_token(request, form_start.token)
    if isinstance(form_start.first_part, BodyPartReader) and form_start.first_part.filename:
        return _read_chunks(form_start.first_part)
    raise DomainError(ErrorCode.BAD_REQUEST, "choose a file")


async def _read_chunks(file: BodyPartReader) -> AsyncIterator[bytes]:
    while not file.at_eof():
        yield await file.read_chunk(_CHUNK_BYTES)
