"""Rules that say who owns an item and who may change it (SPEC, Pages, Counting and Owner)."""

from collections.abc import Callable, Sequence

from pkn_protocol.pages.state import PAGE
from pkn_protocol.records.drops import Drop
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import value_class


@value_class
class ItemContext:
    """The facts that are needed to compute an item's state, besides the item's own records."""

    me: AuthorId | None
    first_author: AuthorId | None
    """The author of the first version, if this machine has ever seen it."""
    is_near: Callable[[AuthorId], bool]
    """Tells whether an author is near the user, such as a person within the horizon."""
    has_admin_right: Callable[[Record], bool]
    has_text: Callable[[Record], bool]
    """Tells whether a version's text is stored completely. True for a version that is not a text."""


@value_class
class Rights:
    """The permissions on one item."""

    owner: AuthorId | None
    audience: str | None
    is_open_to_edits: bool
    """Whether the item is a page, which other people than its owner can edit."""
    context: ItemContext

    @property
    def in_circle(self) -> bool:
        return _is_circle(self.audience)

    def is_by_owner_or_admin(self, record: Record) -> bool:
        """Tell whether a record is by the item's owner, or was written as an admin of the item's circle."""
        return record.author == self.owner or self.is_by_admin(record)

    def is_by_admin(self, record: Record) -> bool:
        """Tell whether a record was written with the rights of an admin of the item's circle."""
        return self.in_circle and record.audience == self.audience and self.context.has_admin_right(record)

    def may_change(self, record: Record) -> bool:
        """Tell whether a version, drop or `place` record is authorised, and so counts for the item."""
        if not record.understood:
            return False
        if self.is_by_owner_or_admin(record):
            return True
        if self.in_circle and record.audience != self.audience:
            return False
        if self.owner is None:
            return True
        is_writer = self.in_circle or self.context.is_near(record.author)
        return self.is_open_to_edits and is_writer and (record.kind == PAGE or not record.is_item)

    def may_extend_ancestry(self, drop: Record, survivor_author: AuthorId | None) -> bool:
        """Tell whether a drop (a deletion record) may name further ancestors of the version that stays.

        A stranger's drop may do so only if the stranger also wrote the version that stays.
        """
        is_author_known = self.in_circle or drop.author == self.owner or self.context.is_near(drop.author)
        return self.may_change(drop) and (is_author_known or drop.author == survivor_author)

    def replacement_group(self, later: Record) -> tuple[AuthorId, bool] | None:
        """Return a key for grouping versions by which earlier versions they are allowed to replace.

        None means that `later` may replace any version.
        """
        if self.in_circle or (later.author == self.owner and self.context.is_near(later.author)):
            return None
        return later.author, later.kind == PAGE and self.context.is_near(later.author)

    def may_replace(self, later: Record, earlier: Record) -> bool:
        """Tell whether a valid version may replace another. Strangers replace only their own versions."""
        group = self.replacement_group(later)
        return group is None or earlier.author == later.author or (group[1] and earlier.kind == PAGE)


def rights_of(versions: Sequence[Record], drops: Sequence[Drop], context: ItemContext) -> Rights:
    """Work out an item's audience and owner, and whether it is a page. `versions` are oldest first."""
    first_versions = [version for version in versions if version.item is None]
    understood = [record for record in (*versions, *(drop.record for drop in drops)) if record.understood]
    owner = first_versions[0].author if first_versions else context.first_author
    # Anybody can name the item in a record for another audience, and give it any date.
    evidence = [record for record in understood if record.author == owner] or understood
    audience = next(
        (record.audience for record in (*first_versions, *filter(_is_in_circle, evidence), *evidence)), None
    )
    if owner is None:
        claimed_owners = (
            _claimed_owners_in_circle(audience, versions, drops)
            if _is_circle(audience)
            else _claimed_owners_outside_circle(versions, drops, context)
        )
        owner = claimed_owners.pop() if len(claimed_owners) == 1 else None
    rights_if_not_page = Rights(owner, audience, False, context)
    kinds = {
        version.kind
        for version in versions
        if (version.understood or version.item is None) and rights_if_not_page.is_by_owner_or_admin(version)
    }
    # A member without the past may hold no version by the owner.
    return Rights(owner, audience, PAGE in kinds or (rights_if_not_page.in_circle and not kinds), context)


def _claimed_owners_in_circle(
    circle: str | None, versions: Sequence[Record], drops: Sequence[Drop]
) -> set[AuthorId]:
    """Collect the people whom an item's versions and drops name as its owner.

    Only the records whose audience is `circle` count.
    """
    claims = [(version, version.body.owner) for version in versions if isinstance(version.body, Item)]
    claims += [(drop.record, drop.claimed_owner) for drop in drops]
    return {owner for record, owner in claims if owner and record.understood and record.audience == circle}


def _claimed_owners_outside_circle(
    versions: Sequence[Record], drops: Sequence[Drop], context: ItemContext
) -> set[AuthorId]:
    """Collect the people who claim to own an item that belongs to no circle.

    Anybody can write records for such an item. A claim by the user overrides all others.
    """
    claims = {drop.record.author for drop in drops if drop.record.item in drop.record.replaces}
    if any(context.is_near(version.author) for version in versions):
        claims = set(filter(context.is_near, claims))
    if context.me in claims:
        return {context.me}
    if all(version.audience not in (None, "private") for version in versions):
        # Only its owner writes a sealed item's versions, and her ancestry record may wait for an upgrade.
        writers = {version.author for version in versions if version.understood}
        return (claims & writers or claims) if drops else writers
    return claims


def _is_circle(audience: str | None) -> bool:
    return name_in(audience or "") is not None


def _is_in_circle(record: Record) -> bool:
    return _is_circle(record.audience)
