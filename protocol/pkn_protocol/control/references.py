"""References to items, as people type them."""

import re

VERSION_MARK = "@"
"""The separator between an item's reference and the number of one of its versions."""
FIRST_VERSION = f"{VERSION_MARK}1"
"""The suffix that names an item's first version.

That version's id is also the item's id, so without the suffix the id means the newest version.
"""
SHORT_REFERENCE_CHARS = 10
"""The characters of an id that lists show. They are 48 bits, so two of a million items rarely share them."""
_ID_PREFIX = "bafyrei"
_SHORT_REFERENCE = re.compile(rf"[a-h][a-z2-7]{{{SHORT_REFERENCE_CHARS - 1}}}")
PAGE_PORT = 7868
"""The web interface's usual port. Links for colleagues use this port, even if the writer uses another."""
ITEM_LINK = re.compile(
    r"http://(?:127\.0\.0\.1|localhost):[0-9]{1,5}/items/(bafyrei[a-z2-7]{52})((?:@|%40)[0-9]{1,6})?"
    r"(?![\w/])(#[\w%-]*)?"
)
"""The pattern of an item's address in anybody's web interface. Its groups are id, version and fragment."""
_QUERY_OR_FRAGMENT = re.compile(r"[?#]\S*")
_VERSIONED_REFERENCE = re.compile(r"(.*)@([0-9]+)|((?:pkn:)?[a-z2-7]*)@(.*)", re.DOTALL)


def short_reference(item: str) -> str:
    """Return the part of an item's id that lists show."""
    return item.removeprefix(_ID_PREFIX)[:SHORT_REFERENCE_CHARS]


def is_short_reference(text: str) -> bool:
    return _SHORT_REFERENCE.fullmatch(text) is not None


def is_reference_to(name: str, item: str) -> bool:
    """Tell whether a link's name is an item's reference, even an old one, and no word like "background"."""
    return is_short_reference(name) and (name == short_reference(item) or not name.isalpha())


def item_link(item: str) -> str:
    """Return the address that opens an item on each reader's own computer."""
    return f"http://127.0.0.1:{PAGE_PORT}/items/{item}"


def without_address(typed: str) -> str:
    """Extract the reference from an item's web address. Return any other text unchanged."""
    # A link to a passage has its position in a query, and its words in the fragment.
    link = ITEM_LINK.fullmatch(_QUERY_OR_FRAGMENT.sub("", typed.strip().strip("<>")))
    return typed if link is None else link[1] + (link[2] or "").replace("%40", VERSION_MARK)


def split_version(typed: str) -> tuple[str, str | None]:
    """Split a reference such as `ITEM@3` into the item and the version, which is None if absent.

    An `@` that belongs to a title stays in the item's part.
    """
    reference = without_address(typed).strip()
    match = _VERSIONED_REFERENCE.fullmatch(reference)
    if match is None:
        return reference, None
    return (match[1], match[2]) if match[2] else (match[3], match[4])
