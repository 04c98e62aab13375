"""The facts about an item that every reader and writer uses. `rules` computes them."""

from __future__ import annotations

from typing import NamedTuple

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import EARLIER_ITEMS
from pkn_protocol.records.rosters import name_in
from pkn_protocol.text.ancestry import MergePlan

PAGE = "page"


class Position(NamedTuple):
    """A setting of an item's folder and rank. The greatest counts."""

    time: int = -1
    id: bytes = b""
    path: str | None = None
    rank: str | None = None


class TrashSetting(NamedTuple):
    """A setting of the trash, with the heads that its author saw. The greatest counts."""

    time: int = -1
    id: bytes = b""
    author: AuthorId | None = None
    heads: tuple[Cid, ...] = ()


class TextMerge(NamedTuple):
    """The versions that readers see as one text, with its title and tags."""

    plan: MergePlan[Cid] = ()
    title: str = ""
    tags: tuple[str, ...] = ()
    unmerged: tuple[Cid, ...] = ()
    """The current versions that cannot be merged into the text, newest first."""
    awaited: tuple[Cid, ...] = ()
    """The versions whose missing texts would change the text."""

    @property
    def merged(self) -> tuple[Cid, ...]:
        """The versions that make the text, newest first. An edit replaces these."""
        return tuple(version for version, _ in reversed(self.plan))


class ItemState(NamedTuple):
    """The state of one item. Its size does not depend on the number of versions that count."""

    item: Cid
    owner: AuthorId | None = None
    creator: AuthorId | None = None
    """The owner, or else the author of the oldest version that counts. It gives no right."""
    created_at: int = 0
    """The time of the oldest version that counts."""
    audience: str | None = None
    kind: str = ""
    heads: tuple[Cid, ...] = ()
    """Newest first. An item whose place another has taken has none."""
    text_merge: TextMerge = TextMerge()
    head_position: Position = Position()
    """The greatest setting among the heads."""
    placed_position: Position = Position()
    """The greatest setting among the `place` records."""
    trash: TrashSetting = TrashSetting()
    earlier_items: tuple[Cid, ...] = ()
    editors: str | None = None
    name_hashes: tuple[bytes, ...] = ()
    """Hashes of its titles and file names, the latest first."""
    is_attached: bool = False
    missing_replaced: tuple[Cid, ...] = ()
    """The missing versions that a drop says were replaced."""
    has_move_notice: bool = False
    """The owner has written a notice of a move. The heads need not follow it, nor all that it follows."""
    ended: str | None = None
    """An admin has "erased" or "moved" the item. Its heads are only placeholders, and in the trash."""
    level: int = 0
    """The level of the heads. Each erasure of words raises it."""
    max_level: int = 0
    """The greatest level that any record states. It is above `level` while a version is on its way."""
    late_versions: tuple[Cid, ...] = ()
    """The versions that missed an erasure of words, newest first. They do not count."""

    @property
    def circle(self) -> str | None:
        """The audience, if that is a named circle."""
        return self.audience if name_in(self.audience or "") is not None else None

    @property
    def position(self) -> Position:
        return max(self.head_position, self.placed_position)

    @property
    def path(self) -> str | None:
        return self.position.path

    @property
    def is_trashed(self) -> bool:
        """An edit that the trash does not name brings the item back, even a concurrent one."""
        return bool(self.heads) and (self.ended is not None or set(self.heads) <= set(self.trash.heads))

    @property
    def main_head(self) -> Cid | None:
        """The head that stands for the item in lists, trees and references."""
        return next(
            (version for version in (*self.text_merge.merged, *self.heads) if version in self.heads), None
        )

    @property
    def readable_versions(self) -> tuple[Cid, ...]:
        """The current versions for a reader. Earlier ones stand in for a head whose text is on its way."""
        current = (*self.text_merge.merged, *self.text_merge.unmerged)
        return tuple(dict.fromkeys((*(head for head in self.heads if head in current), *current)))

    @property
    def lineage(self) -> tuple[Cid, ...]:
        """The `earlier_items` of an item that takes this one's place.

        Of too many, the first and the latest stay.
        """
        ids = tuple(dict.fromkeys((self.item, *self.earlier_items)))
        return ids if len(ids) <= EARLIER_ITEMS else (*ids[: EARLIER_ITEMS - 1], ids[-1])

    def is_current(self, version: Cid) -> bool:
        """Tell whether a reader of this version is to get the item's text."""
        return version == self.main_head or version in self.text_merge.merged
