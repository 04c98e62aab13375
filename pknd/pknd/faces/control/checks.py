"""Rules for the bodies of requests that their types cannot express."""

from __future__ import annotations

from dataclasses import fields
from pathlib import Path
from typing import Any, NoReturn

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.feeds import MOST_ITEMS, AddFeedRequest, ExportFeedRequest, FeedChoice
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.news import SeenRequest
from pkn_protocol.control.pages import CutRequest
from pkn_protocol.control.work import ImportRequest, RetractRequest
from pkn_protocol.records.limits import TIME_MOST
from pknd.base.errors import DomainError
from pknd.formats.capture.files.regular_files import refuse_database


def check(body: Any) -> None:
    """Raise DomainError for a number out of bounds, an unusable path, or fields that do not go together."""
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
        case RetractRequest(items=(), paths=(), last_import=False):
            _refuse("nothing to retract", "give items, paths or last_import")
        case ImportRequest(paths=()):
            _refuse("nothing to import", "give files or folders")
        case SeenRequest() if not 0 <= body.upto <= TIME_MOST:
            _refuse("use the upto of the news that were shown")
        case AddFeedRequest() if (body.address is None) == (body.path is None):
            _refuse("give either an address or a path")
        case FeedChoice() if not 1 <= body.limit <= MOST_ITEMS:
            _refuse(f"a feed has 1 to {MOST_ITEMS:,} items", "change the limit")
        case ExportFeedRequest():
            check(body.choice)


def _refuse(message: str, hint: str = "") -> NoReturn:
    raise DomainError(ErrorCode.BAD_REQUEST, message, hint)
