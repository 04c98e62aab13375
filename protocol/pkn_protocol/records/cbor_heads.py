"""The checks that cbor2 5 lacks. Intel Macs get that release, since no later one has a wheel for them."""

from __future__ import annotations

LINK_TAG = 42
_STRING_MAJOR_TYPES = (2, 3)
_TAG_MAJOR_TYPE = 6


def check_heads(block: bytes) -> None:
    """Raise ValueError for an indefinite length, or a tag other than a link's.

    cbor2 5 would act on such a tag, and for one it compiles a regular expression.
    """
    offset = 0
    while offset < len(block):
        major, argument = divmod(block[offset], 32)
        offset += 1
        if argument > 27:
            raise ValueError("an indefinite length")
        if argument >= 24:
            size = 1 << (argument - 24)
            argument = int.from_bytes(block[offset : offset + size])
            offset += size
        if major in _STRING_MAJOR_TYPES:
            offset += argument
        elif major == _TAG_MAJOR_TYPE and argument != LINK_TAG:
            raise ValueError("a tag other than that of links")
    if offset > len(block):
        raise ValueError("it ends too early")
