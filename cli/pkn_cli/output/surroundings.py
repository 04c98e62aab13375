"""Fields below an item's text: ratings, tags and cuttings by others, links to it, and its record."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from pkn_cli.output.amounts import ago, count, date, moment, size
from pkn_cli.output.foreign import harmless
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref, name_of
from pkn_cli.output.terminal import clip, columns
from pkn_protocol.control.items import Cutting, ItemDetail, Reference, TextState

_MOST_NAMED = 5
"""People or items that a field names, unless all are asked for."""
_NAME_COLUMNS = 11

Field = tuple[str, str]


def near_fields(item: ItemDetail, *, every: bool) -> Iterator[Field]:
    """Yield versions, ratings, tags by others, and the items that are connected with this one."""
    if item.versions > 1:
        people = [name_of(one, own=one.own) for one in item.contributors]
        yield "versions", f"{item.versions} by {_some(people, every)}"
    yield "rated", _rating(item, every)
    tags = defaultdict[str, list[str]](list)
    for tag in item.tags_by:
        tags[harmless(tag.tag)].append(name_of(tag, own=tag.own))
    yield "tagged", _some([f"#{tag} ({_some(names, every)})" for tag, names in tags.items()], every)
    shares = [
        f"{name_of(one, own=one.own)}, {ago(one.time)}{f': {harmless(one.note)}' if one.note else ''}"
        for one in item.shares
    ]
    yield from _rows("shared by", shares, every)
    if item.cut_from is not None:
        yield from _rows("cut from", [_named(item.cut_from)], every)
    else:
        yield "cut from", item_ref(item.derived_from) if item.derived_from else ""
    yield from _rows("cuttings", [_named(one) for one in item.cuttings], every)
    # Each item once.
    named = {one.id for one in item.cuttings}
    links = [one for one in item.backlinks if one.id not in named]
    near = [_named(one) for one in links if every or not one.stranger]
    yield from _rows("linked by", near, every, of=len(links))
    named |= {one.id for one in links}
    yield from _rows("related", [_named(one) for one in item.related if one.id not in named], every)


def record_fields(item: ItemDetail) -> Iterator[Field]:
    """Yield the fields of the item's record, and where its content is."""
    content = [harmless(item.media_type or ""), size(item.size) if item.size else ""]
    yield "item", harmless(item.id)
    yield "author", harmless(item.author)
    yield "written", moment(item.time)
    yield "dated", "" if item.dated is None else date(item.dated)
    yield "expires", "" if item.expires is None else moment(item.expires)
    yield "content", ", ".join([*filter(None, content), whereabouts(item)]) if item.size else ""
    yield "language", harmless(item.lang or "")
    yield "file", harmless(item.name or "")
    yield "links to", ", ".join(map(item_ref, item.links))
    yield "earlier", ", ".join(map(item_ref, item.earlier))
    yield "moved to", item_ref(item.moved_to) if item.moved_to else ""
    yield "signature", "good" if item.verified else "not checked"


def whereabouts(item: ItemDetail) -> str:
    """Say where the content is."""
    if item.have_payload:
        return "on this machine"
    held = count(len(item.sources), "peer") if item.sources else "no known peer"
    absent = "; no online peer has it" if item.text_state is TextState.UNREACHABLE else ""
    return f"not on this machine, held by {held}{absent}"


def _rating(item: ItemDetail, every: bool) -> str:
    """Write the mean and each person's rating. A reply names the newest ratings alone."""
    if item.ratings.mean is None:
        return ""
    by = [f"{name_of(one, own=one.own)} {one.value}" for one in item.ratings.by]
    people = _some(by, every, of=item.ratings.count) if by else count(item.ratings.count, "rating")
    return f"{item.ratings.mean:.1f} of 5 ({people})"


def _some(names: Sequence[str], every: bool, *, of: int = 0) -> str:
    """Join the first names, and count the others."""
    named = names if every else names[:_MOST_NAMED]
    more = max(of, len(names)) - len(named)
    return ", ".join([*named, *([f"{more} more"] if more else [])])


def _rows(name: str, rows: Sequence[str], every: bool, *, of: int = 0) -> Iterator[Field]:
    """Yield a line for each item, cut to the terminal's width, and count the others."""
    room = columns()
    shown = [row if room is None else clip(row, room - _NAME_COLUMNS) for row in rows]
    if not every:
        shown = shown[:_MOST_NAMED]
    if more := max(of, len(rows)) - len(shown):
        shown.append(f"{more} {'more' if shown else 'by strangers'}: --all")
    for number, row in enumerate(shown):
        yield "" if number else name, row


def _named(item: Reference | Cutting) -> str:
    by = f", by {name_of(item, own=item.own)}" if isinstance(item, Cutting) else ""
    return f"{item_ref(item.id)}  {title_of(item.title)}{by}"
