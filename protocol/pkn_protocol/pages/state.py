"""The types that describe an item's state, for all code that reads or writes items.

The module `rules` computes the state.
"""

from enum import IntEnum
from typing import NamedTuple

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.limits import EARLIER_ITEMS
from pkn_protocol.records.rosters import name_in
from pkn_protocol.text.ancestry import MergePlan

PAGE = "page"


class Position(NamedTuple):
    """An item's folder (`path`) and its sort key in that folder (`rank`).

    `time` and `id` come from the record that set the position. Of two positions, the greater tuple wins.
    """

    time: int = -1
    id: bytes = b""
    path: str | None = None
    rank: str | None = None


class Trash(IntEnum):
    """The trash that holds an item, which says who still reads it and how it returns.

    The values are stored. All but `TEAM` are the owner's own trash, which expires.
    """

    TEAM = 0
    """Its readers can still open it. A folder that release 0.14.0 trashed outside teams is here too."""
    PRIVATE = 1
    """It had no readers."""
    HIDDEN = 2
    """Its readers keep it unseen, and it returns as the same item."""
    WITHDRAWN = 3
    """Its readers have deleted it and refuse its id, so it returns as a copy."""


class TrashSetting(NamedTuple):
    """A record's decision to trash or restore an item. The greatest (time, id) wins."""

    time: int = -1
    id: bytes = b""
    author: AuthorId | None = None
    heads: tuple[Cid, ...] = ()
    """The item's newest versions as the author saw them when trashing it. Empty for a restore."""
    kind: Trash = Trash.TEAM
    is_along: bool = False
    """Whether the item is there only as a part of another one, as an attachment is."""
    is_fileless: bool = False
    """Whether the item is there because its file is gone."""
    is_barred: bool = False
    """Whether that file was marked, ignored or emptied, rather than deleted."""


class TextMerge(NamedTuple):
    """The merge of versions that readers see as one text: its plan, and the resulting title and tags."""

    plan: MergePlan[Cid] = ()
    title: str = ""
    tags: tuple[str, ...] = ()
    unmerged: tuple[Cid, ...] = ()
    """The current versions that cannot be merged into the text, newest first."""
    awaited: tuple[Cid, ...] = ()
    """The versions whose texts have not arrived yet, and would change the merged text."""

    @property
    def merged(self) -> tuple[Cid, ...]:
        """The versions that are merged into the text, newest first. An edit replaces them."""
        return tuple(version for version, _ in reversed(self.plan))


class ItemState(NamedTuple):
    """The state of one item. Its size does not grow with the number of valid versions."""

    item: Cid
    owner: AuthorId | None = None
    creator: AuthorId | None = None
    """The owner, or else the author of the oldest version that counts. Being the creator gives no rights."""
    created_at: int = 0
    """The time of the oldest version that counts."""
    audience: str | None = None
    kind: str = ""
    heads: tuple[Cid, ...] = ()
    """The versions that no other version replaces, newest first.

    An item has no heads once another item has superseded it.
    """
    text_merge: TextMerge = TextMerge()
    head_position: Position = Position()
    """The latest position that the heads set or inherit."""
    placed_position: Position = Position()
    """The latest position that a `place` record sets."""
    trash: TrashSetting = TrashSetting()
    earlier_items: tuple[Cid, ...] = ()
    """The earlier items that this item supersedes."""
    editors: str | None = None
    """The people whose changes the author accepts without being asked; see `Item.editors`."""
    name_hashes: tuple[bytes, ...] = ()
    """Hashes of its titles and file names, the latest first."""
    is_attached: bool = False
    """Whether the item is a file that was published because a note shows it."""
    missing_replaced: tuple[Cid, ...] = ()
    """The versions that are not stored, but that a drop (a deletion record) lists as replaced."""
    has_move_notice: bool = False
    """True if the owner has written a version that redirects to the item's successor.

    Such a notice is not a head. So the notice, and some of its ancestors, may not be ancestors of any head.
    """
    ended: str | None = None
    """Either "erased" or "moved", if an admin has erased the item or moved it away.

    The item is then in the trash, and its heads are placeholder versions.
    """
    level: int = 0
    """The erasure level of the heads: a number that rises whenever words are erased from the item."""
    max_level: int = 0
    """The highest erasure level that any record states.

    It exceeds `level` until the version with that level has arrived.
    """
    late_versions: tuple[Cid, ...] = ()
    """The versions that were written without knowledge of an erasure of words, newest first.

    They have no effect on the rest of the state.
    """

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
        """Whether the item is in the trash.

        An edit that the trashing person had not seen restores it, unless its readers have lost sight of it.
        """
        stays = self.ended is not None or self.is_hidden_from_readers
        return bool(self.heads) and (stays or set(self.heads) <= set(self.trash.heads))

    @property
    def is_in_own_trash(self) -> bool:
        """Whether the item is in its owner's own trash."""
        return self.trash.kind is not Trash.TEAM and self.is_trashed

    @property
    def is_hidden_from_readers(self) -> bool:
        """Whether the owner has taken the item from its readers, who neither show it nor pass it on.

        An item without heads is then the earlier one of a moved or restored item, and holds its history.
        """
        return self.trash.kind in (Trash.HIDDEN, Trash.WITHDRAWN)

    @property
    def is_withdrawn(self) -> bool:
        return self.trash.kind is Trash.WITHDRAWN

    @property
    def waits_for_file(self) -> bool:
        """Whether the item is in a trash because its file is gone. It returns with the file."""
        return self.trash.is_fileless and self.is_trashed and not self.ended

    @property
    def main_head(self) -> Cid | None:
        """The head that represents the item in lists, trees and references."""
        return next(
            (version for version in (*self.text_merge.merged, *self.heads) if version in self.heads), None
        )

    @property
    def readable_versions(self) -> tuple[Cid, ...]:
        """The versions to show a reader. Earlier versions stand in for a head whose text is missing."""
        current = (*self.text_merge.merged, *self.text_merge.unmerged)
        return tuple(dict.fromkeys((*(head for head in self.heads if head in current), *current)))

    @property
    def lineage(self) -> tuple[Cid, ...]:
        """The ids of this item and of the items that it superseded, as the value of a successor's `was`.

        If there are too many ids, the oldest one and the latest ones are kept.
        """
        ids = tuple(dict.fromkeys((self.item, *self.earlier_items)))
        return ids if len(ids) <= EARLIER_ITEMS else (*ids[: EARLIER_ITEMS - 1], ids[-1])

    def is_current(self, version: Cid) -> bool:
        """Tell whether a request for this version should show the item's merged text."""
        return version == self.main_head or version in self.text_merge.merged
