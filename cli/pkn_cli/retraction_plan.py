"""Retraction of several items at once: the dry run, its description for the user, and the real run.

The description counts the items by audience.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from pkn_cli.client import JsonObject, read
from pkn_cli.context import App
from pkn_cli.output.amounts import count
from pkn_cli.output.command_hints import typed
from pkn_cli.output.items import title_of
from pkn_cli.output.references import claimed_name, item_ref
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import clip, prose_width
from pkn_cli.work import run_with_progress
from pkn_protocol.control.losses import INSIDE_WORDS, WordHit
from pkn_protocol.control.work import (
    RETRACT_ALL,
    RETRACTED,
    AttachmentOutcome,
    FormerReader,
    RetractRequest,
    RetractSummary,
)

_MAX_TITLES = 5


def plan_retraction(app: App, request: RetractRequest) -> RetractSummary:
    """Ask the daemon which items a request would affect, without retracting them."""
    dry_run_request = replace(request, dry_run=True)
    return read(RetractSummary, run_with_progress(app, RETRACT_ALL, dry_run_request, "finding the items"))


def retraction_plan_lines(plan: RetractSummary, request: RetractRequest) -> Iterator[str]:
    """Yield the titles of the first few items, then their audiences, notes and warnings."""
    listed_count = len(plan.items) if len(plan.items) <= _MAX_TITLES + 1 else _MAX_TITLES
    if any(item.hits for item in plan.items):
        listed_count = len(plan.items)
        yield from erased_word_lines(plan)
    else:
        yield from (clip(f"  {title_of(item.title)}", prose_width()) for item in plan.items[:listed_count])
    if unlisted_count := len(plan.items) - listed_count:
        yield f"  and {count(unlisted_count, 'other')}"
    yield f"{count(len(plan.items), 'item')}: {', '.join(_audience_counts(plan))}"
    for note, number in Counter(note for item in plan.items for note in item.notes).items():
        yield sanitized(
            note if len(plan.items) == 1 else f"{'each of ' * (number > 1)}{count(number, 'item')}: {note}"
        )
    yield from map(sanitized, plan.warnings)
    yield from attachment_lines(plan.attachments)
    yield from finality_lines(plan, request)


def finality_lines(plan: RetractSummary, request: RetractRequest) -> Iterator[str]:
    """Say what `pkn retract` deletes for good, since it puts other items into the trash."""
    final = [item for item in plan.items if item.act == RETRACTED]
    if final and not (request.erases or request.moved):
        line = f"{count(len(final), 'item')} will be deleted for good"
        has_trash = any(item.skips_trash for item in final)
        yield (
            f"{line}; {typed('trash add')} puts a team's items into its trash instead" if has_trash else line
        )


def erased_word_lines(summary: RetractSummary) -> Iterator[str]:
    """Yield lines that show each occurrence of the words to erase, with the text around it.

    The occurrences that will not be erased come last.
    """
    for item in summary.items:
        if item.hits:
            yield f"  {title_of(item.title)} ({sanitized(item.audience)})"
            yield from map(_hit_line, item.hits)
    inside_word_pages = [page for page in summary.left if page.reason == INSIDE_WORDS]
    for remaining_page in summary.left:
        if remaining_page.reason != INSIDE_WORDS:
            yield f"  not erased: {title_of(remaining_page.title)} ({sanitized(remaining_page.audience)})"
            yield from map(_hit_line, remaining_page.hits)
    if inside_word_pages:
        yield "  not erased without --inside-words, such as:"
        yield from map(_hit_line, [hit for page in inside_word_pages for hit in page.hits][:_MAX_TITLES])


def _hit_line(hit: WordHit) -> str:
    passage = sanitized(f"{hit.before}{hit.words}{hit.after}", prose=True)
    return f"    {sanitized(hit.place)}: {passage}"


def attachment_lines(attachments: Sequence[AttachmentOutcome]) -> Iterator[str]:
    """Yield lines that say what happens to each attachment.

    If many attachments have the same outcome, only the first few are named.
    """
    for note in dict.fromkeys(attachment.note for attachment in attachments):
        attachments_with_note = [attachment for attachment in attachments if attachment.note == note]
        for attachment in attachments_with_note[:_MAX_TITLES]:
            yield f"attachment {item_ref(attachment.id)} {title_of(attachment.title)!r} {sanitized(note)}"
        if len(attachments_with_note) > _MAX_TITLES:
            yield f"and {len(attachments_with_note) - _MAX_TITLES} more like this"


def _audience_counts(plan: RetractSummary) -> Iterator[str]:
    """Yield one phrase for each audience, with the number of the items that this audience can read."""
    for audience, number in sorted(Counter(item.audience for item in plan.items).items()):
        if audience == "trusted":
            people = count(plan.readers, "trusted person", "trusted people") if plan.readers else "nobody yet"
            yield f"{number} shared with {people}"
        elif audience.startswith("did:key:"):
            yield f"{number} sent to another item's author"
        else:
            yield f"{number} {sanitized(audience)}"


def print_former_readers(app: App, readers: Sequence[FormerReader]) -> None:
    """Print the names of the people who may keep a copy of a retracted text."""
    for is_reachable, message in (
        (True, "former readers keep their copy until a current pkn of theirs connects to you or a reader"),
        (False, "the retraction does not reach these people, who keep their copy"),
    ):
        names = [
            claimed_name(reader.name) if reader.claimed else sanitized(reader.name)
            for reader in readers
            if reader.reachable is is_reachable
        ]
        if names:
            app.tell(f"{message}: {', '.join(names)}")


def print_trashed_items(app: App, items: list[str], *, erase: bool = False) -> None:
    """Report the items that went into the trash, which is all that `erase` may do to some pages."""
    are_many = len(items) > _MAX_TITLES
    for label in [count(len(items), "item")] if are_many else [f"{item_ref(item)} " for item in items]:
        app.say(f"{label} put into the trash")
    if items:
        erasing = "" if erase else f", and {typed('erase')} deletes for good"
        app.advise("restore", f"{typed('trash restore')} undoes this{erasing}")


def retract_items(app: App, request: RetractRequest) -> JsonObject:
    """Retract the items with a status line, and return the summary."""
    return run_with_progress(app, RETRACT_ALL, request, "retracting")
