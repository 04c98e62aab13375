"""Short references to items, people and devices, and people's names for display.

A name that a person gave themselves is marked as such, because anybody can claim any name.
"""

import re
from typing import TYPE_CHECKING

from pkn_cli.output.safe_text import sanitized
from pkn_protocol.amounts import join_with_and
from pkn_protocol.control.kinds import Trust
from pkn_protocol.control.references import FIRST_VERSION, VERSION_MARK, short_reference
from pkn_protocol.control.summaries import ItemSummary
from pkn_protocol.naming import Authored, PersonName, name_author, name_go_between

if TYPE_CHECKING:
    from pkn_protocol.control.items import ItemDetail

_ITEM_ID_PREFIX = "bafyrei"
_PERSON_KEY_PREFIX = "did:key:z6Mk"
_PERSON_REF_CHARS = 10
_DEVICE_REF_CHARS = 12
_DISTANCE_LABELS = {1: "friend", 2: "friend's friend"}
_READERS_LABELS = {
    "public": "public",
    "private": "private",
    "trusted": "shared with friends",
    "me": "shared with you",
}
_SHELL_SPECIAL_CHAR_PATTERN = re.compile(r"[\s'\"\\$`!*?\[\](){}<>|&;#~]")


def item_ref(identifier: str) -> str:
    """Return the beginning of an item's id, as `pkn show` takes it."""
    return sanitized(short_reference(identifier) if identifier.startswith(_ITEM_ID_PREFIX) else identifier)


def short_ref(reference: str) -> str:
    """Shorten the id in a reference, which may name a version."""
    identifier, version_separator, number = reference.partition(VERSION_MARK)
    return item_ref(identifier) + version_separator + number


def version_ref(identifier: str, item: str, *, current: bool) -> str:
    """Return the short reference of a version.

    An item's first version has the same id as the item, and that id alone means the newest version. So a
    first version that is no longer current gets the suffix `FIRST_VERSION`.
    """
    return item_ref(identifier) + (FIRST_VERSION if identifier == item and not current else "")


def device_ref(device: str) -> str:
    return sanitized(device[:_DEVICE_REF_CHARS])


def key_ref(person: str) -> str:
    """Return the beginning of a person's key, as `pkn trust` takes it."""
    if not person.startswith(_PERSON_KEY_PREFIX):
        return sanitized(person)
    return sanitized(person[len(_PERSON_KEY_PREFIX) : len(_PERSON_KEY_PREFIX) + _PERSON_REF_CHARS])


def person_argument(person: str, petname: str | None) -> str:
    """Return the word for a person in a command: their petname, else the beginning of their key."""
    return petname or key_ref(person)


def person_ref(person: str, petname: str | None) -> str:
    """Return a person's petname or key prefix for a table, quoted where a shell needs it."""
    if not petname:
        return key_ref(person)
    name = sanitized(petname)
    return "'" + name.replace("'", "'\\''") + "'" if _SHELL_SPECIAL_CHAR_PATTERN.search(name) else name


def mark_claimed(name: str) -> str:
    # The first character still marks the name where a narrow column cuts off the rest.
    return f"“{name}” (unverified)"


def worded(person: PersonName) -> str:
    """Word a person for the terminal: the name, its mark if it is only claimed, and the go-between."""
    return sanitized(person.words(mark_claimed))


def claimed_name(name: str) -> str:
    """Mark a name that a person gave themselves, so that it is not taken for one that the user chose."""
    return worded(PersonName(name, claimed=True)) if name else "no name"


def name_of(authored: Authored, *, own: bool | None = None) -> str:
    """Name the person who signed an item or a remark."""
    return worded(name_author(authored, own=own))


def person_name(petname: str | None, name: str | None) -> str:
    """Return the petname of a person, else the name that they claim, marked as claimed."""
    return worded(PersonName(petname or name or "", claimed=not petname)) if petname or name else ""


def distance_label(distance: int | None, *, blocked: bool = False, circles: tuple[str, ...] = ()) -> str:
    """Return a label for how close a person is to the user in the web of trust.

    Examples: `you`, `friend`, `in team aero`, `stranger`.
    """
    if blocked:
        return "blocked"
    if circles and distance not in (0, 1):
        return f"in team {sanitized(', '.join(circles))}"
    if distance is None:
        return "stranger"
    if distance == 0:
        return "you"
    return _DISTANCE_LABELS.get(distance, f"{distance} friends away")


def relationship_labels(item: ItemSummary | ItemDetail) -> list[str]:
    """Return labels for how an item's author is related to the user, and for the item's audience."""
    if item.trust is Trust.NONE and item.distance == 1:
        return _member_labels(item)
    is_blocked = item.trust is Trust.BLOCKED
    relation = "" if item.trust is Trust.SELF else distance_label(item.distance, blocked=is_blocked)
    go_between = name_go_between(item)
    if item.colleague:
        relation = "colleague"
    elif go_between and not is_blocked:
        relation = f"through {sanitized(str(go_between))}"
    unconfirmed_label = "" if item.unconfirmed_since is None else "possibly outdated"
    return [part for part in (relation, unconfirmed_label, audience_label(item)) if part]


def _member_labels(item: ItemSummary | ItemDetail) -> list[str]:
    """Return the labels of an item whose author is near only as one of its readers."""
    readers = readers_label(item)
    if item.audience == "me":
        return [readers]
    return ["former colleague" if item.author_left else "colleague", readers]


def audience_label(item: ItemSummary | ItemDetail) -> str | None:
    """Name an item's readers if they are a team or one person. Return None for any other audience."""
    if item.audience in ("public", "trusted", "private"):
        return None
    return readers_label(item)


def readers_label(item: ItemSummary | ItemDetail) -> str:
    """Say who can read an item, as in `public`, `shared with Bea` or `shared with team aero`."""
    if item.named_readers:
        names = [str(name_author(reader)) for reader in item.named_readers]
        return f"shared with {sanitized(join_with_and(names))}"
    readers = f"team {item.audience}" if item.in_circle else item.audience
    return _READERS_LABELS.get(item.audience, f"shared with {sanitized(readers)}")
