"""Reader of requests: bodies and parameters, bounded and strictly decoded."""

from __future__ import annotations

import json
from dataclasses import Field, fields
from pathlib import Path
from typing import Any, NoReturn

from aiohttp import web

from pkn_protocol.control.codec import BadShape, Json, from_json
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.feeds import MAX_ITEMS, AddFeedRequest, ExportFeedRequest, FeedChoice, Podcast
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.news import SeenRequest
from pkn_protocol.control.pages import CutRequest
from pkn_protocol.control.routes import Route, parameter_name
from pkn_protocol.control.work import ImportRequest, RetractRequest
from pkn_protocol.records.limits import TIME_MOST
from pknd.base.errors import DomainError
from pknd.formats.capture.files.regular_files import refuse_database

# Everything but a text fits many times over.
BODY_BYTES = 64 * 1024
# A text typed or piped in travels in the body; what is longer is published as a file, by its path.
TEXT_BODY_BYTES = 16 * 1024 * 1024
# SQLite has no larger integers.
_NUMBER_BITS = 63

_FEWER_WORDS = "a question has at most 8,192 characters: use fewer words"
_AS_FILE = "save a long text as a file and publish its path"
_WEB_SCHEMES = ("http://", "https://")
_MAX_DESCRIPTION_BYTES = 4000
"""Apple's limit for a podcast."""


async def read_arguments(route: Route[Any, Any], request: web.Request, *switches: str) -> list[Any]:
    """Read the references, the parameters and the body, as far as the route has them.

    Raises:
        DomainError: one of them is too large or has a wrong form.
    """
    arguments: list[Any] = [_reference(request.match_info[name]) for name in route.names]
    known = {parameter_name(one): one for one in fields(route.parameters)} if route.parameters else {}
    if route.strict:
        for name in request.query:
            if name in switches:
                _flag(name, request.query[name])
            elif name not in known:
                raise _bad(
                    name, f"is unknown here; known are {', '.join(sorted([*known, *switches])) or 'none'}"
                )
    if known:
        given = [(one, request.query.getall(name)) for name, one in known.items() if name in request.query]
        arguments.append(_shape(route.parameters, {one.name: _parameter(one, texts) for one, texts in given}))
    if route.body:
        shorter = _FEWER_WORDS if hasattr(route.body, "query") else _AS_FILE
        body = await _body(request, TEXT_BODY_BYTES if route.large else BODY_BYTES, shorter)
        arguments.append(_shape(route.body, _parsed(body) if body else {}))
        _check(arguments[-1])
    return arguments


def _shape(shape: type, value: object) -> object:
    try:
        return from_json(shape, value, strict=True)
    except BadShape as error:
        raise DomainError(ErrorCode.BAD_REQUEST, str(error), "see docs/control-api.md") from None


async def _body(request: web.Request, most_bytes: int, shorter: str) -> bytes:
    body = bytearray()
    async for chunk in request.content.iter_any():
        body += chunk
        if len(body) > most_bytes:
            raise DomainError(ErrorCode.TOO_LARGE, f"the request has more than {most_bytes} bytes", shorter)
    return bytes(body)


def _parsed(body: bytes) -> Json:
    try:
        value: Json = json.loads(body.decode("utf-8"), parse_constant=_refuse_constant, parse_int=_whole)
    except (ValueError, RecursionError) as error:
        raise DomainError(ErrorCode.BAD_REQUEST, f"the body is not JSON: {error}") from None
    return value


def _whole(digits: str) -> int:
    number = int(digits)
    if number.bit_length() > _NUMBER_BITS:
        raise DomainError(
            ErrorCode.BAD_REQUEST, f"the number {digits[:40]} is too large", "give a smaller one"
        )
    return number


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not JSON")


def _parameter(field: Field[Any], texts: list[str]) -> object:
    if field.default == ():
        return texts
    text, *more = texts
    if more:
        raise _bad(field.name, "may be given once")
    if field.metadata:
        least, most = field.metadata["minimum"], field.metadata["maximum"]
        if not (_is_number(text) and least <= int(text) <= most):
            raise _bad(field.name, f"must be a whole number from {least} to {most}")
        return int(text)
    return _flag(field.name, text) if isinstance(field.default, bool) else text


def _flag(name: str, text: str) -> bool:
    if text not in ("0", "1"):
        raise _bad(name, "must be 0 or 1")
    return text == "1"


def _bad(name: str, why: str) -> DomainError:
    return DomainError(ErrorCode.BAD_REQUEST, f"the parameter {name!r} {why}", "see docs/control-api.md")


def _reference(text: str) -> str:
    if not text.strip() or len(text) > 600 or not text.isprintable():
        raise DomainError(ErrorCode.BAD_REFERENCE, f"{text[:80]!r} is not a reference")
    return text


def number_of(what: str, reference: str) -> int:
    """Read a reference that must be a number, or raise DomainError."""
    if not _is_number(reference):
        raise DomainError(ErrorCode.BAD_REFERENCE, f"{reference!r} is not the number of {what}")
    return int(reference)


def _is_number(text: str) -> bool:
    return text.isascii() and text.isdigit() and len(text) <= 16


def _check(body: Any) -> None:
    """Apply the rules that the type of a body cannot express.

    Raises:
        DomainError: a number out of bounds, an unusable path, or fields that do not go together.
    """
    for field in fields(body):
        if (value := getattr(body, field.name)) is None:
            continue
        if field.metadata and not field.metadata["minimum"] <= value <= field.metadata["maximum"]:
            _refuse(
                "{} must be a whole number from {minimum} to {maximum}".format(field.name, **field.metadata)
            )
        for path in {"path": [value], "paths": value}.get(field.name, ()):
            # The daemon's working folder is not the user's.
            if not Path(path).is_absolute() or "\0" in path:
                _refuse(f"the path {path!r} is not absolute", "give the whole path")
            refuse_database(Path(path))
    match body:
        case PublishRequest(path=None, text=None, url=None):
            _refuse("nothing to publish", "give a path, a text or a url")
        case PublishRequest(path=str(), text=str()) | PublishRequest(path=str(), url=str()):
            _refuse("path cannot be combined with text or url")
        case EditRequest() if body == EditRequest():
            _refuse("nothing to change", "give a path, a text, a title or tags")
        case EditRequest(restore=True) if not (body.path is body.text is body.base is None):
            _refuse("restore goes with neither path, text nor base")
        case EditRequest(path=str(), text=str()):
            _refuse("path cannot be combined with text")
        case CutRequest() if (body.path is None) == (body.text is None):
            _refuse("a cutting needs a text", "give one of path and text")
        case RetractRequest(words=str()):
            if body.circle is None or body.items or body.paths or body.last_import or body.trash:
                _refuse("words go with a team, and with nothing else")
        case RetractRequest(items=(), paths=(), last_import=False):
            _refuse("nothing to retract", "give items, paths or last_import")
        case ImportRequest(paths=()):
            _refuse("nothing to import", "give files or folders")
        case SeenRequest() if not 0 <= body.upto <= TIME_MOST:
            _refuse("use the upto of the news that were shown")
        case AddFeedRequest() if (body.address is None) == (body.path is None):
            _refuse("give either an address or a path")
        case FeedChoice() if not 1 <= body.limit <= MAX_ITEMS:
            _refuse(f"a feed has 1 to {MAX_ITEMS:,} items", "change the limit")
        case FeedChoice(podcast=Podcast() as podcast):
            _check_podcast(podcast)
        case ExportFeedRequest():
            _check(body.choice)
            if body.choice.podcast and not body.base.startswith(_WEB_SCHEMES):
                _refuse(
                    "a podcast needs the web address of its folder, since players take no relative ones",
                    "give a base such as https://example.org/show/",
                )


def _check_podcast(podcast: Podcast) -> None:
    if podcast.cover and not podcast.cover.startswith(_WEB_SCHEMES):
        _refuse(
            f'the cover "{podcast.cover}" is not a web address', "put it on your site, and give its address"
        )
    if len(podcast.description.encode("utf-8", "replace")) > _MAX_DESCRIPTION_BYTES:
        _refuse(f"a podcast's description may have {_MAX_DESCRIPTION_BYTES:,} bytes", "shorten it")


def _refuse(message: str, hint: str = "") -> NoReturn:
    raise DomainError(ErrorCode.BAD_REQUEST, message, hint)
