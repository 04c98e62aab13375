"""The inputs of the rules for questions: people, comments and items (SPEC, Questions)."""

from collections.abc import Collection, Mapping
from dataclasses import field
from functools import cached_property
from typing import NamedTuple, Protocol

from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.records.model import Comment, Item, Record, Referral
from pkn_protocol.records.referrals import referral_in
from pkn_protocol.values import dataclass


class KnownPeople(Protocol):
    """The user's knowledge of people and teams."""

    @property
    def me(self) -> AuthorId: ...

    @property
    def search_distances(self) -> Mapping[AuthorId, int]:
        """Each person's distance from the user in the trust network. Friends and colleagues are at 1."""

    @property
    def known_people(self) -> Collection[AuthorId]: ...

    @property
    def blocked(self) -> Collection[AuthorId]: ...

    @property
    def circles(self) -> Collection[str]:
        """The teams that the user is in."""

    @property
    def left_circles(self) -> Collection[str]:
        """The teams that the user was in."""

    @property
    def removed_devices(self) -> Collection[tuple[AuthorId, DeviceId]]: ...

    def readers(self, audience: str) -> frozenset[AuthorId]:
        """Return the other people who read what the user writes for an audience."""


class Post(NamedTuple):
    """A comment in its current version.

    `comment_id` and `time` come from the comment's first version.
    """

    comment_id: Cid
    time: int
    record: Record
    comment: Comment

    @property
    def author(self) -> AuthorId:
        return self.record.author


@dataclass(frozen=True)
class Side:
    """One side of a forwarded conversation: an item with its stored comments.

    The item is either the original question, or a referral (a forwarded copy of the question).
    """

    item: Cid
    version: Record | None = None
    """Its current version. None if it is missing or deleted."""
    owner: AuthorId | None = None
    comments: tuple[Record, ...] = ()
    """All comment versions that have effect, in any order."""
    arrival_times: Mapping[Cid, int] = field(default_factory=dict)
    """The time at which each comment arrived on this machine.

    A comment with a mark, such as `solved`, cannot claim a later time than its arrival.
    """
    dropped: frozenset[Cid] = frozenset()
    """The ids of the item's versions and comments that have been deleted by `drop` records."""
    has_ended: bool = False
    """True if the item was retracted, erased or moved. An item that is only missing has not ended."""
    is_trashed: bool = False
    retracted: frozenset[Cid] = frozenset()
    """The ids of the answers that were marked as the solution, and are known to be retracted."""

    @property
    def audience(self) -> str | None:
        return self.version.audience if self.version else None

    @property
    def referral(self) -> Referral | None:
        return referral_in(self.version) if self.version else None

    @property
    def relays(self) -> bool:
        """Whether the question may be passed on to teams too; see the flag `Item.relays`.

        On a referral, the flag says that the person who forwarded the question also forwards attached notes.
        """
        return self.version is not None and isinstance(self.version.body, Item) and self.version.body.relays

    @cached_property
    def comments_by_id(self) -> Mapping[Cid, Record]:
        return {record.id: record for record in self.comments}

    @cached_property
    def posts(self) -> Mapping[Cid, Post]:
        """The current comments by id, oldest first, without statuses."""
        return {post.comment_id: post for post in self._current_posts if post.comment.status is None}

    @cached_property
    def statuses(self) -> tuple[Post, ...]:
        """The comments in which people who passed the question on report its progress, oldest first."""
        return tuple(post for post in self._current_posts if post.comment.status is not None)

    @cached_property
    def _current_posts(self) -> list[Post]:
        replaced = {
            (record.author, replaced_id) for record in self.comments for replaced_id in record.replaces
        }
        newest_post_by_id: dict[Cid, Post] = {}
        for record in sorted(self.comments, key=lambda record: (record.time, record.id)):
            comment_id = record.replaces[0] if record.replaces else record.id
            first = self.comments_by_id.get(comment_id, record)
            # Nobody edits another person's comment by naming it.
            is_current = first.author == record.author and (record.author, record.id) not in replaced
            if is_current and isinstance(record.body, Comment):
                newest_post_by_id[comment_id] = Post(comment_id, first.time, record, record.body)
        return sorted(newest_post_by_id.values(), key=lambda post: (post.time, post.comment_id))
