"""Rules for the records that count for an item (SPEC, Pages, Counting and Owner)."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from pkn_protocol.pages.state import PAGE
from pkn_protocol.records.drops import Drop
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class


@value_class
class Knowledge:
    """The facts that a machine has beside an item's records."""

    me: AuthorId | None
    first_author: AuthorId | None
    """The author of the first version, if this machine has ever seen it."""
    is_near: Callable[[AuthorId], bool]
    has_admin_right: Callable[[Record], bool]
    has_text: Callable[[Record], bool]


@value_class
class Rights:
    """The people who may change one item. `is_open`: it is a page."""

    owner: AuthorId | None
    audience: str | None
    is_open: bool
    known: Knowledge

    @property
    def in_circle(self) -> bool:
        return _is_circle(self.audience)

    def governs(self, record: Record) -> bool:
        """Tell whether a record is by the owner, or has admin right in the item's circle."""
        return record.author == self.owner or self.is_admins(record)

    def is_admins(self, record: Record) -> bool:
        """Tell whether a record has admin right in the item's circle."""
        return self.in_circle and record.audience == self.audience and self.known.has_admin_right(record)

    def may_change(self, record: Record) -> bool:
        """Tell whether a version, drop or `place` record counts."""
        if not record.understood:
            return False
        if self.governs(record):
            return True
        if self.in_circle and record.audience != self.audience:
            return False
        if self.owner is None:
            return True
        is_writer = self.in_circle or self.known.is_near(record.author)
        return self.is_open and is_writer and (record.kind == PAGE or not record.is_item)

    def may_bridge(self, drop: Record, author_of_kept: AuthorId | None) -> bool:
        """Tell whether a drop adds to the ancestry. A stranger speaks only for a version of their own."""
        is_known = self.in_circle or drop.author == self.owner or self.known.is_near(drop.author)
        return self.may_change(drop) and (is_known or drop.author == author_of_kept)

    def replacer(self, later: Record) -> tuple[AuthorId, bool] | None:
        """Group versions that may replace the same ones. None stands for those that may replace any."""
        if self.in_circle or (later.author == self.owner and self.known.is_near(later.author)):
            return None
        return later.author, later.kind == PAGE and self.known.is_near(later.author)

    def may_replace(self, later: Record, earlier: Record) -> bool:
        """Tell whether one counting version may replace another. A stranger replaces only their own."""
        group = self.replacer(later)
        return group is None or earlier.author == later.author or (group[1] and earlier.kind == PAGE)


def rights_of(versions: Sequence[Record], drops: Sequence[Drop], known: Knowledge) -> Rights:
    """Work out an item's audience and owner, and whether it is a page. `versions` are oldest first."""
    firsts = [one for one in versions if one.item is None]
    said = [one for one in (*versions, *(drop.record for drop in drops)) if one.understood]
    owner = firsts[0].author if firsts else known.first_author
    # Anybody can name the item in a record for another audience, and give it any date.
    witnesses = [one for one in said if one.author == owner] or said
    audience = next((one.audience for one in (*firsts, *filter(_is_in_circle, witnesses), *witnesses)), None)
    if owner is None:
        claims = (
            _claims_in(audience, versions, drops) if _is_circle(audience) else _claims(versions, drops, known)
        )
        owner = claims.pop() if len(claims) == 1 else None
    closed = Rights(owner, audience, False, known)
    kinds = {one.kind for one in versions if (one.understood or one.item is None) and closed.governs(one)}
    # A member without the past may hold no version by the owner.
    return Rights(owner, audience, PAGE in kinds or (closed.in_circle and not kinds), known)


def _claims_in(circle: str | None, versions: Sequence[Record], drops: Sequence[Drop]) -> set[AuthorId]:
    claims = [(one, one.body.owner) for one in versions if isinstance(one.body, Item)]
    claims += [(drop.record, drop.claimed_owner) for drop in drops]
    return {owner for one, owner in claims if owner and one.understood and one.audience == circle}


def _claims(versions: Sequence[Record], drops: Sequence[Drop], known: Knowledge) -> set[AuthorId]:
    """Collect the claims outside circles, where anybody can write. None counts against the user's own."""
    claims = {drop.record.author for drop in drops if drop.record.item in drop.record.replaces}
    if any(known.is_near(one.author) for one in versions):
        claims = set(filter(known.is_near, claims))
    return {one for one in claims if one == known.me} or claims


def _is_circle(audience: str | None) -> bool:
    return name_in(audience or "") is not None


def _is_in_circle(record: Record) -> bool:
    return _is_circle(record.audience)
