"""Retraction of several items after one question, which says who has them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from pkn_cli.client import JsonObject, read
from pkn_cli.context import App
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of
from pkn_cli.output.references import claimed_name, item_ref
from pkn_cli.output.terminal import clip, prose_columns
from pkn_cli.work import run_work
from pkn_protocol.control.losses import INSIDE_WORDS, WordHit
from pkn_protocol.control.work import (
    RETRACT_ALL,
    AttachmentOutcome,
    FormerReader,
    RetractRequest,
    RetractSummary,
)

_MAX_TITLES = 5


def planned_retraction(app: App, request: RetractRequest) -> RetractSummary:
    """Ask the daemon which items a request means, without retracting them."""
    plan = replace(request, dry_run=True)
    return read(RetractSummary, run_work(app, RETRACT_ALL, plan, "finding the items"))


def described(planned: RetractSummary) -> Iterator[str]:
    """Name a few of the items, one a line, and say who has them."""
    named = len(planned.items) if len(planned.items) <= _MAX_TITLES + 1 else _MAX_TITLES
    if any(one.hits for one in planned.items):
        named = len(planned.items)
        yield from hit_lines(planned)
    else:
        yield from (clip(f"  {title_of(one.title)}", prose_columns()) for one in planned.items[:named])
    if more := len(planned.items) - named:
        yield f"  and {count(more, 'other')}"
    yield f"{count(len(planned.items), 'item')}: {', '.join(_who_has(planned))}"
    for note, number in Counter(note for one in planned.items for note in one.notes).items():
        yield sanitized(note if len(planned.items) == 1 else f"{count(number, 'item')}: {note}")
    yield from map(sanitized, planned.warnings)
    yield from attachment_lines(planned.attachments)


def hit_lines(summary: RetractSummary) -> Iterator[str]:
    """Show the erased words in their lines, then those that stay."""
    for one in summary.items:
        if one.hits:
            yield f"  {title_of(one.title)} ({sanitized(one.audience)})"
            yield from map(_hit_line, one.hits)
    inside = [one for one in summary.left if one.reason == INSIDE_WORDS]
    for left in summary.left:
        if left.reason != INSIDE_WORDS:
            yield f"  not erased: {title_of(left.title)} ({sanitized(left.audience)})"
            yield from map(_hit_line, left.hits)
    if inside:
        yield "  not erased without --inside-words, such as:"
        yield from map(_hit_line, [hit for one in inside for hit in one.hits][:_MAX_TITLES])


def _hit_line(hit: WordHit) -> str:
    passage = sanitized(f"{hit.before}{hit.words}{hit.after}", prose=True)
    return f"    {sanitized(hit.place)}: {passage}"


def attachment_lines(attachments: Sequence[AttachmentOutcome]) -> Iterator[str]:
    """Say what becomes of attachments; of many with one outcome, name a few."""
    for note in dict.fromkeys(one.note for one in attachments):
        same = [one for one in attachments if one.note == note]
        for one in same[:_MAX_TITLES]:
            yield f"attachment {item_ref(one.id)} {title_of(one.title)!r} {sanitized(note)}"
        if len(same) > _MAX_TITLES:
            yield f"and {len(same) - _MAX_TITLES} more like this"


def _who_has(planned: RetractSummary) -> Iterator[str]:
    """Count the items for everybody, for trusted people and for the user alone."""
    for audience, number in sorted(Counter(one.audience for one in planned.items).items()):
        if audience == "trusted":
            people = (
                count(planned.readers, "trusted person", "trusted people")
                if planned.readers
                else "nobody yet"
            )
            yield f"{number} shared with {people}"
        elif audience.startswith("did:key:"):
            yield f"{number} sent to the author of a sealed item"
        else:
            yield f"{number} {sanitized(audience)}"


def name_former_readers(app: App, readers: Sequence[FormerReader]) -> None:
    """Say who may keep a retracted text."""
    for reachable, words in (
        (True, "former readers keep their copy until a current pkn of theirs connects to you or a reader"),
        (False, "the retraction does not reach these people, who keep their copy"),
    ):
        names = [
            claimed_name(one.name) if one.claimed else sanitized(one.name)
            for one in readers
            if one.reachable is reachable
        ]
        if names:
            app.note(f"{words}: {', '.join(names)}")


def name_archived(app: App, items: list[str], *, is_erased: bool = False) -> None:
    for item in items:
        app.say(f"{item_ref(item)}  put into the trash")
    if items:
        refs = [item_ref(item) for item in items]
        app.note(f"to bring it back: {typed('trash restore {}', refs)}")
        if not is_erased:
            app.note(f"to erase it: {typed('erase {}', refs)}")


def retract_items(app: App, request: RetractRequest) -> JsonObject:
    """Retract the items with a status line, and return the summary."""
    return run_work(app, RETRACT_ALL, request, "retracting")
