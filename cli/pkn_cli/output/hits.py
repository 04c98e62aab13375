"""Query results on a terminal: a block for each, with the matching words marked in its passage."""

import os
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace

import click

from pkn_cli.output.amounts import ago, size
from pkn_cli.output.items import age_of, describe_verdict, ref_of, title_of, writers_of
from pkn_cli.output.passages import INDENT, passage_rows, piped_passage_rows
from pkn_cli.output.references import item_ref, relationship_labels, worded
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import (
    accent,
    bold,
    clip,
    dim,
    is_piped,
    prose_width,
    terminal_height,
    terminal_width,
)
from pkn_cli.output.wrapping import wrap
from pkn_protocol.control.query import (
    MAX_VARIANTS,
    FoundComment,
    FurtherPassage,
    Hit,
    Suggestion,
    Variant,
)
from pkn_protocol.naming import name_commenter
from pkn_protocol.search.passage_lines import ShownLine, shown_lines, shown_order

_SEPARATOR = " · "
_FURTHER_MARK = "› "
_MAX_SECTION_COLUMNS = 40
_PREVIEW_RESERVED_ROWS = 2
"""The rows of the typed command and of the status line."""


@contextmanager
def preview_hits(hits: Sequence[Hit]) -> Iterator[None]:
    """Show the headlines of search results on a terminal, and erase them when the `with` block ends."""
    visible_hits: Sequence[Hit] = ()
    height = terminal_height()
    if height is not None and os.environ.get("TERM") != "dumb":
        # The cursor cannot return to a line that has left the screen.
        visible_hits = hits[: max(0, height - _PREVIEW_RESERVED_ROWS)]
    for rank, hit in enumerate(visible_hits, 1):
        click.echo(headline(rank, hit))
    yield
    if visible_hits:
        click.echo(f"\x1b[{len(visible_hits)}A\x1b[J", nl=False, color=True)  # ECMA-48 CUU and ED


def headline(rank: int, hit: Hit) -> str:
    """Return the row with a result's rank, reference and title. The title of a weak one is not bold."""
    reference = ref_of(hit)
    prefix = f"{rank:2}  {reference}  "
    title = title_of(f"{hit.title} › {hit.section}" if hit.section else hit.title)
    width = terminal_width()
    if width is not None:
        title = clip(title, width - len(prefix))
    return f"{rank:2}  {accent(reference)}  {title if hit.weak else bold(title)}"


def hit_rows(rank: int, hit: Hit) -> list[str]:
    """Return all rows of one search result. A pipe gets further passages only for a question."""
    passage_count = 1 if is_piped() and not hit.quotes_on else 1 + len(hit.further_passages)
    return [*head_rows(rank, hit), *quoted_rows(hit, (None,) * passage_count), *tail_rows(hit)]


def head_rows(rank: int, hit: Hit) -> list[str]:
    """Return a row with a result's rank, reference and title, and those with its author, age and tags."""
    return [headline(rank, hit), *_indented(dim_rows(_SEPARATOR.join(_list_hit_details(hit))))]


def quoted_rows(hit: Hit, limits: Sequence[int | None]) -> list[str]:
    """Return the rows of a result's best passages, one for each limit on its rows.

    A further one names its section, if that is new.
    """
    best = hit if hit.passage else replace(hit, passage=hit.excerpt)
    passages: list[Hit | FurtherPassage] = [best, *hit.further_passages]
    first, *others = shown_order(passages[: len(limits)])
    rows = _passage_rows(passages[first], "", limits[first])
    for number in others:
        passage = passages[number]
        section = clip(sanitized(passage.section), _MAX_SECTION_COLUMNS).strip()
        if section and passage.section != hit.section:
            rows += _passage_rows(passage, f"{_FURTHER_MARK}{section}: ", limits[number])
        else:
            rows += passage_rows(shown_lines(passage), limits[number], bullet=_FURTHER_MARK)
    return _indented(rows)


def tail_rows(hit: Hit, max_passage_rows: int | None = None) -> list[str]:
    """Return the rows below a result's passages: its matching comment, its copies and its score."""
    rows = []
    for comment in hit.remarks[:1]:
        rows += _passage_rows(comment, f"└ {worded(name_commenter(comment))}: ", max_passage_rows)
    if hit.variants:
        rows.append(dim(_describe_duplicates_of_hit(hit.variants)))
    if hit.explain is not None:
        factors = ", ".join(f"{sanitized(name)} {value:.3g}" for name, value in hit.explain.items())
        if hit.text_parts:
            parts = " + ".join(f"{sanitized(name)} {value:.3g}" for name, value in hit.text_parts.items())
            factors += f"; text is {parts}"
        rows += dim_rows(f"score {hit.score:.3g}: {factors}")
        if hit.signals:
            shares = ", ".join(f"{sanitized(name)} {value:+.3g}" for name, value in hit.signals.items())
            rows += dim_rows(f"signals of text: {shares}")
        if hit.moves:
            moves = ", ".join(f"{sanitized(name)} {places:+}" for name, places in hit.moves.items())
            rows += dim_rows(f"places up or down: {moves}")
    return _indented(rows)


def _indented(rows: Sequence[str]) -> list[str]:
    return [INDENT + row for row in rows]


def dim_rows(text: str) -> list[str]:
    return [dim(row) for row in wrap(text, prose_width() - len(INDENT))]


def _passage_rows(found: Hit | FurtherPassage | FoundComment, prefix: str, max_rows: int | None) -> list[str]:
    """Return the rows of a passage, after a `prefix` that names its writer or its section."""
    if not (found.passage or prefix):
        return []
    if is_piped():
        lines = shown_lines(found)
        has_code = any(line.is_code for line in lines)
        return piped_passage_rows(
            lines if has_code else [ShownLine(found.passage or "", found.marks)], prefix
        )
    return passage_rows(shown_lines(found), max_rows, prefix)


def _list_hit_details(hit: Hit) -> list[str]:
    parts = [writers_of(hit), *relationship_labels(hit)]
    if hit.mail_from:
        address = f" <{hit.mail_address}>" if hit.mail_address not in (None, hit.mail_from) else ""
        parts.append(sanitized(f'mail from "{hit.mail_from}"{address}'))
    if hit.changed_original:
        parts.append(f"a copy; its original {item_ref(hit.changed_original)} has changed")
    if hit.sent:
        parts.append("sent with an answer")
    if hit.doubted:
        parts.append("author has sent false summaries")
    parts.append(age_of(hit) if hit.dated is not None else ago(hit.time))
    parts.extend(map(describe_verdict, hit.verdicts[:1]))
    if hit.by_meaning:
        parts.append("found by meaning")
    if not hit.confirmed:
        parts.append("phrase not confirmed")
    if hit.kind != "note":
        parts.append(sanitized(hit.kind))
    if hit.attached_to is not None:
        parts.append(f"attached to {title_of(hit.attached_to.title)}")
    elif hit.folder != "/":
        parts.append(sanitized(hit.folder[1:]) + "/")
    if hit.size and not hit.have_payload:
        parts.append(f"{size(hit.size)}, not downloaded" if hit.kind == "file" else "preview only")
    parts.extend(f"#{sanitized(tag)}" for tag in hit.tags)
    return parts


def _describe_duplicates_of_hit(variants: Sequence[Variant]) -> str:
    """Describe the other items that have a search result's text, and say how to see them.

    They are counted by kind, such as exact copies and cuttings (items made from a part of another item).
    """
    counts = Counter(sanitized(variant.likeness) for variant in variants)
    names = {"same": ("copy", "copies"), "cutting": ("copy or excerpt", "copies or excerpts")}
    parts = [
        f"{number} {names.get(name, (name, name + 's'))[number != 1]}" for name, number in counts.items()
    ]
    more_text = ", and more" if len(variants) == MAX_VARIANTS else ""
    return f"also as {', '.join(parts)}{more_text}; --all shows each"


def describe_correction(correction: Suggestion) -> str:
    return f"no item has {sanitized(correction.word)}; searched for {sanitized(correction.instead)}"
