"""Times, numbers, people and news in the words of the web interface."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import UTC, date, datetime, timedelta

from pkn_protocol import amounts
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.people import Person, Trust
from pkn_protocol.values import value_class

_MONTHS = (
    "January", "February", "March", "April", "May", "June", "July", "August", "September", "October",
    "November", "December",
)  # fmt: skip
_WEEKDAYS = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")
BUILTIN_AUDIENCES = ("private", "trusted", "public")
"""Any other audience is a circle or a person."""
STRANGER_DISTANCE = 3
"""How far a person is from the user: 0 you, 1 trusted, 2 through somebody or a past team, 3 a stranger."""


@value_class
class Speaker:
    """A person as views name them. `note` says how the user knows them."""

    id: str
    name: str
    distance: int
    note: str = ""
    has_left: bool = False
    is_trusted: bool = False
    is_feed: bool = False
    carrier: Speaker | None = None
    """The person who passed the words on. The user has only her word for the name."""

    @property
    def short_name(self) -> str:
        """The name without that of a carrier."""
        return self.id if self.carrier else self.name

    @property
    def own(self) -> bool:
        return self.distance == 0 and not self.is_feed

    @property
    def address(self) -> str:
        if self.carrier:
            return self.carrier.address
        return "/entries" if self.is_feed else f"/people/{self.id}"


def credit_speaker(name: str | None, author: Speaker) -> Speaker:
    """Credit the person `name`, if there is one, with words that their author only carries."""
    if name is None:
        return author
    carrier = "you" if author.own else author.name
    note = author.note if author.distance == STRANGER_DISTANCE else ""
    return Speaker(name, f"{name}, through {carrier}", max(author.distance, 1), note, carrier=author)


def build_speaker(
    author: str,
    name: str,
    *,
    claimed: bool,
    trust: Trust,
    distance: int | None,
    voucher_name: str | None = None,
    circles: tuple[str, ...] = (),
    former_circles: tuple[str, ...] = (),
    met_in: tuple[str, ...] = (),
) -> Speaker:
    """Place a person by their distance; `voucher_name` names who vouches for them."""
    if trust is Trust.SELF:
        return Speaker(author, "You", 0)
    if trust is Trust.TRUSTED:
        return Speaker(author, name, 1, "trusted", is_trusted=True)
    if trust is Trust.BLOCKED:
        return Speaker(author, f"“{name}”" if claimed else name, STRANGER_DISTANCE, "blocked")
    if circles:
        return Speaker(author, f"“{name}”" if claimed else name, 1, f"in {', '.join(circles)}")
    if distance is not None:
        return Speaker(author, name, 2, f"through {voucher_name}" if voucher_name else "near")
    if met_in:
        return Speaker(author, f"“{name}”" if claimed else name, 2, f"from {join_with_and(sorted(met_in))}")
    note = f"formerly in {', '.join(former_circles)}" if former_circles else "a stranger"
    return Speaker(author, f"“{name}”" if claimed else name, STRANGER_DISTANCE, note)


def speaker_from_person(person: Person, voucher_name: str | None = None) -> Speaker:
    """Place a person that the list of people has."""
    name = person.petname or person.member_name or person.name or person.id[-10:]
    claimed = not (person.petname or person.member_name)
    return build_speaker(
        person.id,
        name,
        claimed=claimed,
        trust=person.trust,
        distance=person.distance,
        voucher_name=voucher_name,
        circles=person.circles,
        former_circles=person.former_circles,
        met_in=person.met_in,
    )


def as_former_member(speaker: Speaker, circle: str) -> Speaker:
    """Place a person beside what they wrote for a circle before they left it."""
    return Speaker(speaker.id, speaker.name, 1, f"formerly in {circle}", has_left=True)


def format_relative_time(time_ms: int, now_ms: int) -> str:
    """Say a time as people do, in the machine's own time zone."""
    try:
        then, now = datetime.fromtimestamp(time_ms / 1000), datetime.fromtimestamp(now_ms / 1000)
    except (OverflowError, OSError, ValueError):
        return "at some time"
    age = now - then
    if timedelta(0) <= age < timedelta(minutes=1):
        return "just now"
    if timedelta(0) <= age < timedelta(hours=1):
        minutes = age.seconds // 60
        return "a minute ago" if minutes == 1 else f"{minutes} minutes ago"
    if then.date() == now.date():
        part_of_day = "morning" if then.hour < 12 else "afternoon" if then.hour < 18 else "evening"
        return f"this {part_of_day}"
    if then.date() == (now - timedelta(days=1)).date():
        return "last night" if then.hour >= 18 else "yesterday"
    if timedelta(0) <= age < timedelta(days=6):
        return _WEEKDAYS[then.weekday()]
    day_and_month = f"{then.day} {_MONTHS[then.month - 1]}"
    return day_and_month if then.year == now.year else f"{day_and_month} {then.year}"


def format_utc_date(time_ms: int) -> str:
    """Say the date that a text gives itself. It is the same in every time zone."""
    try:
        then = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=time_ms)
    except (OverflowError, OSError, ValueError):
        return "some day"
    return f"{then.day} {_MONTHS[then.month - 1]} {then.year}"


def format_calendar_day(text: str) -> str:
    """Say a day that is given as YYYY-MM-DD."""
    then = date.fromisoformat(text)
    return f"{_WEEKDAYS[then.weekday()]}, {then.day} {_MONTHS[then.month - 1]} {then.year}"


def format_date_time(time_ms: int) -> str:
    """Say a time to the minute, in the machine's own time zone."""
    try:
        then = datetime.fromtimestamp(time_ms / 1000)
    except (OverflowError, OSError, ValueError):
        return "at some time"
    return f"{then.day} {_MONTHS[then.month - 1][:3]} {then.year}, {then:%H:%M}"


def as_sentence(text: str) -> str:
    """Give a message of the daemon its capital letter and its full stop."""
    first_letter = text[:1] if text.startswith(("pkn ", "pknd ")) else text[:1].upper()
    return first_letter + text[1:] + ("" if text[-1:] in ".?!" else ".")


def join_with_and(words: list[str]) -> str:
    """Join words as a sentence has them: `a`, `a and b`, `a, b and c`."""
    return words[0] if len(words) == 1 else f"{', '.join(words[:-1])} and {words[-1]}" if words else ""


def describe_dimensions(item: ItemDetail) -> str:
    """How large or long a picture, a recording, a film or a PDF is; empty for others."""
    pixel_size = f"{item.width} × {item.height}" if item.width and item.height else ""
    duration = "" if item.duration_ms is None else amounts.format_duration(round(item.duration_ms / 1000))
    pages = "" if item.pages is None else amounts.count(item.pages, "page")
    return ", ".join(filter(None, (pixel_size, duration, pages)))


def describe_audience(audience: str, trusted_names: list[str], *, is_own: bool, author: str) -> str:
    """Say who can read an item, in a sentence."""
    if audience == "public":
        return "Everyone can read this."
    if audience == "private":
        return "Only you can read this."
    if audience != "trusted":
        return f"Only you and {author if audience == 'me' else audience} can read this."
    if not is_own:
        return f"You and others whom {author} trusts can read this."
    if not trusted_names:
        return "People you trust can read this; there are none yet."
    return f"{summarise_names(trusted_names)} can read this."


def summarise_names(names: list[str]) -> str:
    """Name three people, and count the others."""
    return join_with_and(names if len(names) <= 3 else [*names[:3], f"{len(names) - 3} more"])


def informative_tags(tags: Sequence[str], folder: str | None) -> list[str]:
    """Leave out the tags that only repeat an item's folder."""

    def normalise(path: str | None) -> str:
        return re.sub(r"[\s_-]", "", f"/{path or ''}/".casefold())

    return [tag for tag in tags if normalise(tag) not in normalise(folder)]
