"""One item as people read it: its text first, then what others said, then what is near it."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_cli.output.amounts import ago, count, date, size
from pkn_cli.output.foreign import harmless
from pkn_cli.output.items import title_of
from pkn_cli.output.references import (
    after_first_writer,
    item_ref,
    key_ref,
    name_of,
    place_of_item,
    version_ref,
)
from pkn_cli.output.surroundings import near_fields, record_fields, whereabouts
from pkn_cli.output.tables import field_lines
from pkn_cli.output.terminal import accent, bold, columns, dim, display_width
from pkn_cli.output.texts import text_lines
from pkn_cli.output.threads import thread_lines
from pkn_cli.output.verdicts import verdict_words
from pkn_cli.output.wrapping import wrap
from pkn_protocol.control.items import ItemDetail, TextState
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.people import Trust
from pkn_protocol.control.references import item_link

_MARKDOWN = "text/markdown"


def detail_lines(item: ItemDetail, *, every: bool = False) -> Iterator[str]:
    """Lay out an item, with its excerpt where the text is not here. `every` adds what is folded away, and all
    fields of the item's record."""
    title = title_of(item.title)
    yield from map(bold, _wrapped(title))
    yield from _about(item)
    is_piped = columns() is None
    if is_piped:
        # Scripts look for the fields of the record.
        yield from field_lines([*record_fields(item), ("link", item_link(harmless(item.item)))], styled=dim)
    text = item.excerpt if item.text is None and not item.has_page else item.text
    if text:
        markdown = item.text is not None and (item.media_type or "").startswith(_MARKDOWN)
        for number, line in enumerate(text_lines(text, markdown=markdown, title=title, targets=item.targets)):
            if number == 0:
                yield ""
            yield line
    if item.text_state is TextState.CUT:
        yield ""
        yield f"(cut here; to get the whole text: pkn get {reference_of(item)} -o FILE)"
    if item.has_page:
        yield ""
        yield dim("From the page:" if item.page_text is None else "The page, as saved on this machine:")
        yield from text_lines(item.page_text or item.excerpt, markdown=False, title=title)
    one = "answer" if item.kind == Kind.QUESTION else "comment"
    yield from thread_lines(item.comments, one, every=every, verdicts=item.verdicts, decides=item.decides)
    fields = [*near_fields(item, every=every), *(record_fields(item) if every and not is_piped else ())]
    if lines := field_lines(fields, styled=dim):
        yield ""
        yield from lines
    if not is_piped:
        # In one piece, so that it can be clicked and copied.
        yield ""
        yield dim(item_link(harmless(item.item)))


def reference_of(item: ItemDetail) -> str:
    """Return the reference of the version that is shown."""
    return version_ref(item.id, item.item, current=item.id in item.heads)


def _about(item: ItemDetail) -> Iterator[str]:
    """Yield a line with reference, author, age, readers and tags, then lines for anything unusual."""
    reference = reference_of(item)
    own = item.trust is Trust.SELF
    parts = [
        reference,
        after_first_writer(item.begun_by, name_of(item, own=own))
        + (f", {key_ref(item.author)}" if item.author_claimed and not own else ""),
        "" if own else place_of_item(item)[0],
        ago(item.time) if item.dated is None else date(item.dated),
        "" if item.expires is None else f"expires {ago(item.expires)}",
        "" if item.kind == Kind.NOTE else harmless(item.kind),
        f"{harmless(item.media_type or '')} {size(item.size)}"
        if item.text_state is TextState.NONE and item.size
        else "",
        f"{item.width} × {item.height} pixels" if item.width and item.height else "",
        "" if item.duration_ms is None else length_of(item.duration_ms),
        "" if item.pages is None else count(item.pages, "page"),
        harmless(item.audience),
        "" if item.folder == "/" else harmless(item.folder[1:]) + "/",
        "" if item.attached_to is None else f"attached to {title_of(item.attached_to.title)}",
        *(f"#{harmless(tag)}" for tag in item.tags),
    ]
    first, *others = _wrapped(" · ".join(filter(None, parts)))
    yield accent(reference) + dim(first.removeprefix(reference))
    yield from map(dim, others)
    for verdict in item.verdicts:
        yield from _wrapped(verdict_words(verdict) + (f" · {item_ref(verdict.id)}" if verdict.own else ""))
    if item.url:
        yield harmless(item.url)
    heads = ", ".join(map(item_ref, item.heads))
    if item.heads and item.id not in item.heads:
        yield from _wrapped(f"this is an earlier version; the current one is {heads}")
    elif len(item.heads) > max(len(item.shown), 1):
        yield from _wrapped(
            f"{len(item.heads)} current versions: {heads}; to combine them: pkn merge {item_ref(item.item)}"
        )
    if item.size and not item.have_payload:
        yield from _wrapped(whereabouts(item))


def length_of(duration_ms: int) -> str:
    """Return `3:05 min` or `1:02:09 h`."""
    minutes, seconds = divmod(round(duration_ms / 1000), 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02}:{seconds:02} h" if hours else f"{minutes}:{seconds:02} min"


def _wrapped(text: str) -> list[str]:
    return wrap(text, columns() or display_width(text))
