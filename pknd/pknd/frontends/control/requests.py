"""Reading of control API requests: bodies and parameters, with size limits and strict decoding."""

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
from pknd.items.publishing.consent import current_consent
from pknd.items.publishing.inputs import list_inputs

# Every request without a text is far smaller than this.
MAX_BODY_BYTES = 64 * 1024
# A text typed or piped in travels in the body; what is longer is published as a file, by its path.
MAX_TEXT_BODY_BYTES = 16 * 1024 * 1024
# SQLite has no larger integers.
_MAX_NUMBER_BITS = 63

_LONG_QUERY_HINT = "a question has at most 8,192 characters: use fewer words"
_LONG_TEXT_HINT = "save a long text as a file and publish its path"
_WEB_SCHEMES = ("http://", "https://")
_MAX_PODCAST_DESCRIPTION_BYTES = 4000
"""The longest podcast description that Apple accepts."""


async def read_arguments(route: Route[Any, Any], request: web.Request, *switches: str) -> list[Any]:
    """Parse a request into the arguments for a service: the path's references, the query, and the body.

    An argument is left out if the route does not declare that part. `switches` names further flags that the
    query may have.

    Raises:
        DomainError: a reference, a query parameter or the body is too large or malformed.
    """
    arguments: list[Any] = [_check_reference(request.match_info[name]) for name in route.names]
    known_fields = (
        {parameter_name(field): field for field in fields(route.parameters)} if route.parameters else {}
    )
    for name in request.query:
        if name in switches:
            _parse_flag(name, request.query[name])
        elif name not in known_fields:
            known_names = ", ".join(sorted([*known_fields, *switches])) or "none"
            raise _parameter_error(name, f"is unknown here; known are {known_names}")
    if known_fields:
        given_fields = [
            (field, request.query.getall(name))
            for name, field in known_fields.items()
            if name in request.query
        ]
        arguments.append(
            _decode_shape(
                route.parameters,
                {field.name: _parse_parameter(field, texts) for field, texts in given_fields},
            )
        )
    if route.body:
        too_large_hint = _LONG_QUERY_HINT if hasattr(route.body, "query") else _LONG_TEXT_HINT
        body = await _read_body(
            request, MAX_TEXT_BODY_BYTES if route.large else MAX_BODY_BYTES, too_large_hint
        )
        arguments.append(_decode_shape(route.body, _parse_json(body) if body else {}))
        _check_body(arguments[-1])
        values = {field.name: getattr(arguments[-1], field.name) for field in fields(route.body)}
        current_consent().inputs += list_inputs(values)
    elif (body := await _read_body(request, MAX_BODY_BYTES, "send no body")) and _parse_json(body):
        raise DomainError(ErrorCode.BAD_REQUEST, f"{route} takes no body", "see docs/control-api.md")
    return arguments


def _decode_shape(shape: type, value: object) -> object:
    try:
        return from_json(shape, value, strict=True)
    except BadShape as error:
        raise DomainError(ErrorCode.BAD_REQUEST, str(error), "see docs/control-api.md") from None


async def _read_body(request: web.Request, max_bytes: int, too_large_hint: str) -> bytes:
    body = bytearray()
    async for chunk in request.content.iter_any():
        body += chunk
        if len(body) > max_bytes:
            raise DomainError(
                ErrorCode.TOO_LARGE, f"the request has more than {max_bytes} bytes", too_large_hint
            )
    return bytes(body)


def _parse_json(body: bytes) -> Json:
    try:
        value: Json = json.loads(
            body.decode("utf-8"), parse_constant=_refuse_nan_and_infinity, parse_int=_parse_int
        )
    except (ValueError, RecursionError) as error:
        raise DomainError(ErrorCode.BAD_REQUEST, f"the body is not JSON: {error}") from None
    return value


def _parse_int(digits: str) -> int:
    number = int(digits)
    if number.bit_length() > _MAX_NUMBER_BITS:
        raise DomainError(
            ErrorCode.BAD_REQUEST, f"the number {digits[:40]} is too large", "give a smaller one"
        )
    return number


def _refuse_nan_and_infinity(name: str) -> NoReturn:
    raise ValueError(f"{name} is not JSON")


def _parse_parameter(field: Field[Any], texts: list[str]) -> object:
    if field.default == ():
        return texts
    text, *repeated_values = texts
    if repeated_values:
        raise _parameter_error(field.name, "may be given once")
    if field.metadata:
        minimum = field.metadata["minimum"]
        maximum = field.metadata["maximum"]
        if not (_is_number(text) and minimum <= int(text) <= maximum):
            raise _parameter_error(field.name, f"must be a whole number from {minimum} to {maximum}")
        return int(text)
    return _parse_flag(field.name, text) if isinstance(field.default, bool) else text


def _parse_flag(name: str, text: str) -> bool:
    if text not in ("0", "1"):
        raise _parameter_error(name, "must be 0 or 1")
    return text == "1"


def _parameter_error(name: str, problem: str) -> DomainError:
    return DomainError(ErrorCode.BAD_REQUEST, f"the parameter {name!r} {problem}", "see docs/control-api.md")


def _check_reference(text: str) -> str:
    if not text.strip() or len(text) > 600 or not text.isprintable():
        raise DomainError(ErrorCode.BAD_REFERENCE, f"{text[:80]!r} is not a reference")
    return text


def parse_number_ref(description: str, reference: str) -> int:
    """Parse a reference that must be a number, or raise DomainError.

    `description`, such as "an invitation", names the numbered thing in the error.
    """
    if not _is_number(reference):
        raise DomainError(ErrorCode.BAD_REFERENCE, f"{reference!r} is not the number of {description}")
    return int(reference)


def _is_number(text: str) -> bool:
    return text.isascii() and text.isdigit() and len(text) <= 16


def _check_body(body: Any) -> None:
    """Apply the rules that the type of a body cannot express.

    Raises:
        DomainError: a number out of bounds, an unusable path, or fields that do not go together.
    """
    for field in fields(body):
        if (value := getattr(body, field.name)) is None:
            continue
        if field.metadata and not field.metadata["minimum"] <= value <= field.metadata["maximum"]:
            _refuse_request(
                "{} must be a whole number from {minimum} to {maximum}".format(field.name, **field.metadata)
            )
        for path in {"path": [value], "paths": value}.get(field.name, ()):
            # The daemon's working folder is not the user's.
            if not Path(path).is_absolute() or "\0" in path:
                _refuse_request(f"the path {path!r} is not absolute", "give the whole path")
            refuse_database(Path(path))
    match body:
        case PublishRequest(path=None, text=None, url=None):
            _refuse_request("nothing to publish", "give a path, a text or a url")
        case PublishRequest(path=str(), text=str()) | PublishRequest(path=str(), url=str()):
            _refuse_request("path cannot be combined with text or url")
        case EditRequest() if body == EditRequest():
            _refuse_request("nothing to change", "give a path, a text, a title or tags")
        case EditRequest(restore=True) if not (body.path is body.text is body.base is None):
            _refuse_request("restore goes with neither path, text nor base")
        case EditRequest(path=str(), text=str()):
            _refuse_request("path cannot be combined with text")
        case CutRequest() if (body.path is None) == (body.text is None):
            _refuse_request("a cutting needs a text", "give one of path and text")
        case RetractRequest(from_trash=True):
            if body.conditions or body.folder or body.words is not None or not body.erases:
                _refuse_request("from_trash erases, and goes only with items")
        case RetractRequest(folder=str()):
            if body.conditions or body.erases:
                _refuse_request("a folder goes with archive or trash, and with no filter")
        case RetractRequest(conditions=(_, *_)):
            if body.items or body.paths or body.last_import or body.erases or body.words is not None:
                _refuse_request("filters go with archive or trash, and with nothing else")
        case RetractRequest(words=str()):
            if body.circle is None or body.items or body.paths or body.last_import or body.trash:
                _refuse_request("words go with a team, and with nothing else")
        case RetractRequest(items=(), paths=(), last_import=False):
            _refuse_request("nothing to retract", "give items, paths or last_import")
        case ImportRequest(paths=()):
            _refuse_request("nothing to import", "give files or folders")
        case SeenRequest() if not 0 <= body.upto <= TIME_MOST:
            _refuse_request("use the upto of the news that were shown")
        case AddFeedRequest() if (body.address is None) == (body.path is None):
            _refuse_request("give either an address or a path")
        case FeedChoice() if not 1 <= body.limit <= MAX_ITEMS:
            _refuse_request(f"a feed has 1 to {MAX_ITEMS:,} items", "change the limit")
        case FeedChoice(podcast=Podcast() as podcast):
            _check_podcast(podcast)
        case ExportFeedRequest():
            _check_body(body.choice)
            if body.choice.podcast and not body.base.startswith(_WEB_SCHEMES):
                _refuse_request(
                    "a podcast needs the web address of its folder, since players take no relative ones",
                    "give a base such as https://example.org/show/",
                )


def _check_podcast(podcast: Podcast) -> None:
    if podcast.cover and not podcast.cover.startswith(_WEB_SCHEMES):
        _refuse_request(
            f'the cover "{podcast.cover}" is not a web address', "put it on your site, and give its address"
        )
    if len(podcast.description.encode("utf-8", "replace")) > _MAX_PODCAST_DESCRIPTION_BYTES:
        _refuse_request(
            f"a podcast's description may have {_MAX_PODCAST_DESCRIPTION_BYTES:,} bytes", "shorten it"
        )


def _refuse_request(message: str, hint: str = "") -> NoReturn:
    raise DomainError(ErrorCode.BAD_REQUEST, message, hint)
