"""The checks that cbor2 5 lacks. Intel Macs get that release, since no later one has a wheel for them."""

from __future__ import annotations

LINK_TAG = 42
_STRINGS, _TAG = (2, 3), 6


def check_heads(block: bytes) -> None:
    """Raise ValueError for an indefinite length, or a tag other than a link's.

    cbor2 5 would act on such a tag, and for one it compiles a regular expression.
    """
    place = 0
    while place < len(block):
        major, number = divmod(block[place], 32)
        place += 1
        if number > 27:
            raise ValueError("an indefinite length")
        if number >= 24:
            size = 1 << (number - 24)
            number = int.from_bytes(block[place : place + size])
            place += size
        if major in _STRINGS:
            place += number
        elif major == _TAG and number != LINK_TAG:
            raise ValueError("a tag other than that of links")
    if place > len(block):
        raise ValueError("it ends too early")
