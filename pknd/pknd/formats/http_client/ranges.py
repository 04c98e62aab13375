"""Resumption of interrupted downloads with range requests (RFC 9110, 14)."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Protocol

from pkn_protocol.values import value_class

_CONTENT_RANGE = re.compile(r"bytes (\d{1,18})-(\d{1,18})/(\d{1,18})")
_MAX_VALIDATOR_CHARS = 1024


@value_class
class BodyVersion:
    """The version of a body: its strong ETag or else its date, and its length."""

    validator: str
    size: int


class BodySink(Protocol):
    """Receiver of a body that is too large for memory. It holds the first `received` bytes of `version`."""

    received: int
    version: BodyVersion | None

    async def restart(self, version: BodyVersion | None) -> None:
        """Drop all bytes, since a whole body follows."""

    async def write(self, part: bytes) -> None: ...


class OtherVersion(Exception):
    """Error for a range from the server that does not continue the bytes received so far."""


def range_headers(sink: BodySink) -> dict[str, str]:
    if sink.version is None or not sink.received:
        return {}
    return {"Range": f"bytes={sink.received}-", "If-Range": sink.version.validator}


def body_version_of(headers: Mapping[str, str], size: int | None) -> BodyVersion | None:
    """Return the version of a complete body, or None without a usable validator and size to resume by."""
    etag = headers.get("ETag", "")
    validator = etag if etag and not etag.startswith("W/") else headers.get("Last-Modified", "")
    is_safe = validator.isascii() and validator.isprintable() and len(validator) <= _MAX_VALIDATOR_CHARS
    return BodyVersion(validator, size) if validator and is_safe and size else None


def check_resumed_range(headers: Mapping[str, str], sink: BodySink) -> None:
    """Check that a partial response continues the bytes in the sink. Some servers ignore `If-Range`.

    Raises:
        OtherVersion: it is not.
    """
    content_range = _CONTENT_RANGE.fullmatch(headers.get("Content-Range", ""))
    version = sink.version
    if content_range is None or version is None:
        raise OtherVersion
    first, last, size = map(int, content_range.groups())
    # The answer may leave out a date that the request had.
    is_same = body_version_of(headers, size) in (version, None)
    if not is_same or (first, last + 1, size) != (sink.received, version.size, version.size):
        raise OtherVersion
