"""Facts that a picture, a recording, a film or a PDF states about itself."""

from __future__ import annotations

import json
from dataclasses import asdict

from pkn_protocol.values import value_class


@value_class
class Facts:
    """`width` and `height` in pixels, as it is shown; `text` is all that can be read in it; `cover`: a
    recording has a picture."""

    title: str = ""
    width: int | None = None
    height: int | None = None
    duration_ms: int | None = None
    pages: int | None = None
    text: str = ""
    cover: bool = False


def packed(facts: Facts) -> bytes:
    return json.dumps(asdict(facts)).encode("utf-8", "replace")


def unpacked(data: bytes) -> Facts:
    """Read facts that a process sent, which a damaged file may have taken over.

    Raises:
        ValueError: they are none.
    """
    given = json.loads(data)
    if not isinstance(given, dict) or given.keys() != asdict(Facts()).keys():
        raise ValueError("these are no facts")
    numbers = (given["width"], given["height"], given["duration_ms"], given["pages"])
    for number in numbers:
        if number is not None and (type(number) is not int or not 0 <= number < 2**48):
            raise ValueError(f"{number!r} is no size or duration")
    if (
        not isinstance(given["title"], str)
        or not isinstance(given["text"], str)
        or type(given["cover"]) is not bool
    ):
        raise ValueError("title and text are texts, and cover is true or false")
    return Facts(**given)
