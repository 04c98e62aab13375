"""Output after publishing an item, a comment, a rating or tags: one line, then the daemon's warnings."""

from collections.abc import Sequence

from pkn_cli.context import App
from pkn_cli.output.amounts import count, size
from pkn_cli.output.command_hints import shell_command, typed
from pkn_cli.output.deliveries import is_waiting
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import accent, bold, clip, display_width, terminal_width
from pkn_protocol.control.items import Published
from pkn_protocol.control.remarks import Remark

# A text without a title has its first line for one.
_TITLE_COLUMNS = 80
_MIN_TITLE_WIDTH = 16


def print_published(app: App, item: Published) -> None:
    """Print reference and title, kind and size, and who may read it."""
    if item.kind == "comment" and not item.size:
        outcome = "suggested change, public" if item.audience == "public" else "change sent to the author"
        _print_outcome(app, item, item_ref(item.id), [outcome])
        return
    parts = [sanitized(item.kind), *([size(item.size)] if item.size else []), _describe_readers(item)]
    # The item's own reference: that of a version changes with each edit.
    _print_outcome(app, item, item_ref(item.item), parts)
    if item.in_circle and item.item != item.id and not item.unchanged:
        drop_command = typed("history {} --drop-old", item_ref(item.item))
        app.advise("old-versions", f"its old versions stay readable; to drop them: {drop_command}")


def print_remark(app: App, remark: Remark, outcome: str) -> None:
    """Print the outcome of a remark, such as a comment or rating, with the item's title and the readers."""
    # Comments and shares have references of their own.
    has_own_ref = remark.kind in ("comment", "share", "bookmark", "question")
    _print_outcome(
        app, remark, item_ref(remark.id if has_own_ref else remark.item), [outcome, _describe_readers(remark)]
    )


def _print_outcome(app: App, published: Published | Remark, reference: str, parts: list[str]) -> None:
    undelivered = published.undelivered
    if undelivered and is_waiting(undelivered):
        parts = [*parts, sanitized(undelivered.mark)]
    details_text = ", ".join([*parts, "unchanged"] if published.unchanged else parts)
    width = terminal_width()
    title_width = _TITLE_COLUMNS
    if width is not None:
        title_width = max(
            min(title_width, width - display_width(f"{reference}    ({details_text})")), _MIN_TITLE_WIDTH
        )
    app.say(f"{accent(reference)}  {bold(clip(title_of(published.title), title_width))}  ({details_text})")
    for warning in published.warnings:
        app.tell(f"pkn: {warning}")
    if undelivered and undelivered.reason:
        app.note(f"{undelivered.mark}; {undelivered.reason}")
    if isinstance(published, Published) and published.offered_teams:
        warn_of_no_readers(app, published.offered_teams)
    elif published.audience == "trusted" and published.readers == 0:
        app.tell(
            "you trust nobody yet; each person whom you trust or invite later can read it; "
            f"to keep it to yourself: {typed('move {} --to private', item_ref(published.item))}"
        )


def warn_of_no_readers(app: App, teams: Sequence[str]) -> None:
    """Say, once for each command, that `trusted` has no reader, and name the option for each team."""
    if teams:
        options = " or ".join(shell_command("--to {}", team) for team in teams)
        app.warn(f"only people whom you trust later can read this; to reach your colleagues, use {options}")


def _describe_readers(item: Published | Remark) -> str:
    if item.audience == "public":
        return "public"
    if isinstance(item, Remark) and item.audience.startswith("did:key:"):
        return "to everybody who can read the item, with your name"
    if item.audience == "private" or item.readers is None:
        return sanitized(item.audience)
    return f"to {sanitized(item.audience)}: {count(item.readers, 'person', 'people')}"


def old_versions_note() -> str:
    """Return the warning that a team's new member can also read the old versions of its pages."""
    return f"old versions of edited items are readable too; to drop them: {typed('history ITEM --drop-old')}"
