"""What is news to somebody, and in how many lines it is told (SPEC, Search, News): pure decisions."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from enum import StrEnum

from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.values import value_class

BUNDLE_ABOVE = 5
"""More of one kind by one person are told in one line: a first meeting brings a thousand items at once."""


class Reason(StrEnum):
    """Why something is news, the most personal first: in this order news are told."""

    VERSION = "version"  # somebody else's new version of what the reader wrote or took part in
    COMMENT = "comment"  # somebody within the horizon said something about that
    CUTTING = "cutting"  # … or made something of their own of it
    QUESTION = "question"  # a question by somebody trusted, on a subject that the reader published on
    MATCH = "match"  # it matches a saved question
    PUBLISHED = "published"  # somebody trusted published or shared it
    FEED = "feed"  # an entry of a feed that the reader follows


REMARKS = frozenset({"comment", "rating", "share"})
"""The kinds of remarks that may be news."""
_PLACE = {reason: place for place, reason in enumerate(Reason)}


@value_class
class Arrival:
    """An item or a remark that came, as seen by its reader.

    `near`: by somebody within the horizon; `later`: it is not the item's first version; `took_part`: the
    reader wrote a version of the item, or something about it; `cutting`: it is derived from an item of which
    that is true. `remark`: its kind, if it is no item. Of a rating or a share `took_part` says that the
    reader wrote a version of the item. `told_before`: it changes a remark that the reader has seen. `feed`:
    it is an entry of a feed that the reader has not seen yet.
    """

    own: bool
    trusted: bool
    near: bool = False
    remark: str = ""
    told_before: bool = False
    cutting: bool = False
    question: bool = False
    later: bool = False
    took_part: bool = False
    feed: bool = False


def reason_for(arrival: Arrival, may_know: Callable[[], bool]) -> Reason | None:
    """Why an arrival is news, saved questions apart; `may_know` is asked only where it decides."""
    if arrival.own:
        return Reason.FEED if arrival.feed else None
    if arrival.remark:
        # Anybody may write anything about an item: of strangers the reader is not told.
        if arrival.told_before or not arrival.near:
            return None
        if arrival.took_part:
            return Reason.COMMENT
        return Reason.PUBLISHED if arrival.remark == "share" and arrival.trusted else None
    if arrival.later and arrival.took_part:
        return Reason.VERSION
    if arrival.cutting and arrival.near and not arrival.later:
        return Reason.CUTTING
    if not arrival.trusted:
        return None
    # A question that was only edited has been told before.
    if arrival.question and not arrival.later and may_know():
        return Reason.QUESTION
    return Reason.PUBLISHED


@value_class
class NewsPiece:
    """An item or a remark that is news. `seq` numbers news in the order of arrival, `time` is its own (ms);
    `watches` are the saved questions that it matches. `remark` is the kind of a remark on `item`, `feed` the
    number of the feed that it is an entry of."""

    seq: int
    author: AuthorId
    time: int
    reason: Reason
    watches: tuple[str, ...] = ()
    remark: str = ""
    item: Cid | None = None
    feed: int = 0


@value_class
class Line:
    """One line of news: a piece, or several of one kind, of which `newest` is shown."""

    newest: NewsPiece
    count: int
    first: int
    """The least `seq` of them."""


@value_class
class Told:
    """`lines` in the order to be shown; `left` lines found no room. `upto`: whoever has seen these lines has
    seen all news up to that `seq`."""

    lines: tuple[Line, ...]
    left: int
    upto: int


def lines_of(pieces: Sequence[NewsPiece], *, limit: int, bundle_above: int | None = BUNDLE_ABOVE) -> Told:
    """News in at most `limit` lines: most personal first, then newest first.

    More than `bundle_above` pieces of one reason by one person (or for one saved question) are one line, and
    so are all ratings of an item and all entries of a feed; None bundles nothing. Where there are still too
    many lines, bundles are made of two pieces and more; and then the lines that came last wait for the next
    time.
    """
    if not pieces:
        return Told((), 0, 0)
    lines = _bundled(pieces, bundle_above)
    if len(lines) > limit and bundle_above is not None:
        lines = _bundled(pieces, 1)
    lines.sort(key=lambda line: line.first)
    shown, waiting = lines[:limit], lines[limit:]
    last = max(piece.seq for piece in pieces)
    upto = waiting[0].first - 1 if waiting else last
    shown.sort(key=_order)
    return Told(tuple(shown), len(waiting), upto)


def _order(line: Line) -> tuple[int, bool, int, int]:
    newest = line.newest
    return _PLACE[newest.reason], newest.remark == "rating", -newest.time, -newest.seq


def _bundled(pieces: Iterable[NewsPiece], above: int | None) -> list[Line]:
    groups: dict[tuple[object, ...], list[NewsPiece]] = defaultdict(list)
    for piece in pieces:
        # What matches several questions is told with the first: their combinations may be many.
        about: object = piece.watches[:1] if piece.reason is Reason.MATCH else piece.author
        if piece.remark == "rating":
            about = piece.item
        elif piece.reason is Reason.FEED:
            about = piece.feed
        groups[piece.reason, piece.remark, about].append(piece)
    lines: list[Line] = []
    for group in groups.values():
        most = 1 if group[0].remark == "rating" or group[0].reason is Reason.FEED else above
        if above is not None and most is not None and len(group) > most:
            newest = max(group, key=lambda piece: (piece.time, piece.seq))
            lines.append(Line(newest, len(group), min(piece.seq for piece in group)))
        else:
            lines += [Line(piece, 1, piece.seq) for piece in group]
    return lines
