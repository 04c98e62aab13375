"""Query results on a terminal: a block for each, with the matching words marked in its passage."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import click

from pkn_cli.output.amounts import ago, size
from pkn_cli.output.items import age_of, describe_verdict, ref_of, title_of, writers_of
from pkn_cli.output.piped import wording
from pkn_cli.output.references import author_name, relationship_labels
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import (
    accent,
    bold,
    can_use_colour,
    clip,
    dim,
    is_piped,
    prose_width,
    terminal_width,
)
from pkn_cli.output.wrapping import BOLD_OFF, BOLD_ON, wrap
from pkn_protocol.control.query import MAX_VARIANTS, FoundComment, Hit, Mark, Suggestion, Variant

_INDENT = "    "
_SEPARATOR = " · "


@contextmanager
def preview_hits(hits: Sequence[Hit]) -> Iterator[None]:
    """Show the headlines of search results on a terminal, and erase them when the `with` block ends."""
    visible_hits: Sequence[Hit] = ()
    if hits and terminal_width() and os.environ.get("TERM") != "dumb":
        import shutil

        # The cursor cannot return to a line that has left the screen.
        visible_hits = hits[: max(0, shutil.get_terminal_size().lines - 2)]
    for rank, hit in enumerate(visible_hits, 1):
        _print_headline(rank, hit)
    yield
    if visible_hits:
        click.echo(f"\x1b[{len(visible_hits)}A\x1b[J", nl=False, color=True)  # ECMA-48 CUU and ED


def _print_headline(rank: int, hit: Hit) -> None:
    reference = ref_of(hit)
    prefix = f"{rank:2}  {reference}  "
    title = title_of(f"{hit.title} › {hit.section}" if hit.section else hit.title)
    width = terminal_width()
    if width is not None:
        title = clip(title, width - len(prefix))
    click.echo(f"{rank:2}  {accent(reference)}  {bold(title)}")


def print_hit(rank: int, hit: Hit) -> None:
    """Print one search result.

    The first line has its rank, reference and title. The second has its author, the author's relation to
    the user, its age and its tags. The matching passage follows.
    """
    _print_headline(rank, hit)
    for line in wrap(_SEPARATOR.join(_list_hit_details(hit)), prose_width() - len(_INDENT)):
        click.echo(f"{_INDENT}{dim(line)}")
    text, highlight_spans = (hit.passage, hit.marks) if hit.passage else (hit.excerpt, ())
    for line in highlight_passage(text or "", highlight_spans):
        click.echo(f"{_INDENT}{line}")
    for comment in hit.remarks[:1]:
        for line in _comment_lines(comment):
            click.echo(f"{_INDENT}{line}")
    if hit.variants:
        click.echo(f"{_INDENT}{dim(_describe_duplicates_of_hit(hit.variants))}")
    if hit.explain is not None:
        factors = ", ".join(f"{sanitized(name)} {value:.3g}" for name, value in hit.explain.items())
        if hit.text_parts:
            parts = " + ".join(f"{sanitized(name)} {value:.3g}" for name, value in hit.text_parts.items())
            factors += f"; text is {parts}"
        for line in wrap(f"score {hit.score:.3g}: {factors}", prose_width() - len(_INDENT)):
            click.echo(f"{_INDENT}{dim(line)}")


def _comment_lines(comment: FoundComment) -> list[str]:
    """Return the matching passage of a comment, after the name of its author."""
    own = comment.own
    claimed = comment.author_claimed
    prefix = f"└ {author_name(comment.author, comment.author_name, claimed=claimed, own=own)}: "
    highlight_spans = [Mark(mark.start + len(prefix), mark.end + len(prefix)) for mark in comment.marks]
    return highlight_passage(prefix + comment.passage, highlight_spans)


def _list_hit_details(hit: Hit) -> list[str]:
    parts = [writers_of(hit), *relationship_labels(hit)]
    if hit.sent:
        parts.append("sent with an answer")
    if hit.doubted:
        parts.append(wording("author has sent false summaries"))
    parts.append(age_of(hit) if is_piped() or hit.dated is not None else ago(hit.time))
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
        absence = "{size}, not downloaded" if hit.kind == "file" else "preview only"
        parts.append(wording(absence, size=size(hit.size)))
    parts.extend(f"#{sanitized(tag)}" for tag in hit.tags)
    return parts


def _describe_duplicates_of_hit(variants: Sequence[Variant]) -> str:
    """Describe the other items that have a search result's text, and say how to see them.

    They are counted by kind, such as exact copies and cuttings (items made from a part of another item).
    """
    counts = Counter(sanitized(variant.likeness) for variant in variants)
    names = {"same": ("copy", "copies")}
    if not is_piped():
        names["cutting"] = ("copy or excerpt", "copies or excerpts")
    parts = [
        f"{number} {names.get(name, (name, name + 's'))[number != 1]}" for name, number in counts.items()
    ]
    more_text = ", and more" if len(variants) == MAX_VARIANTS else ""
    return f"also as {', '.join(parts)}{more_text}; --all shows each"


def highlight_passage(passage: str, marks: Sequence[Mark]) -> list[str]:
    """Wrap a passage into lines, and highlight the words that `marks` points to.

    The words are bold if colours can be used, and stand between ** otherwise. Sanitizing replaces characters
    one for one, so the offsets in `marks` stay valid.
    """
    text = sanitized(passage, prose=True)
    bold_on, bold_off = (BOLD_ON, BOLD_OFF) if can_use_colour() else ("**", "**")
    pieces = []
    position = 0
    for mark in sorted(marks, key=lambda mark: mark.start):
        if position <= mark.start < mark.end <= len(text):
            pieces += [text[position : mark.start], bold_on, text[mark.start : mark.end], bold_off]
            position = mark.end
    lines = wrap("".join([*pieces, text[position:]]), prose_width() - len(_INDENT))
    return [_apply_bold(line.strip(" ")) for line in lines if line.strip(" ")]


def _apply_bold(line: str) -> str:
    return line.replace(BOLD_ON, "\x1b[1m").replace(BOLD_OFF, "\x1b[0m")


def describe_correction(correction: Suggestion) -> str:
    return f"no item has {sanitized(correction.word)}; searched for {sanitized(correction.instead)}"
