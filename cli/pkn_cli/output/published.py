"""Output after publishing an item, a comment, a rating or tags: one line, then the daemon's warnings."""

from __future__ import annotations

from pkn_cli.context import App
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count, size
from pkn_cli.output.deliveries import note_written
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.terminal import accent, bold, clip, columns, display_width
from pkn_protocol.control.items import Published
from pkn_protocol.control.remarks import Remark

# A text without a title has its first line for one.
_TITLE_COLUMNS = 80
_MIN_TITLE_WIDTH = 16


def print_published(app: App, item: Published) -> None:
    """Print reference and title, kind and size, and who may read it."""
    if item.kind == "comment" and not item.size:
        outcome = "suggested change, public" if item.audience == "public" else "change sent to the author"
        _print(app, item, item_ref(item.id), [outcome])
        return
    parts = [sanitized(item.kind), *([size(item.size)] if item.size else []), _readers(item)]
    # The item's own reference: that of a version changes with each edit.
    _print(app, item, item_ref(item.item), parts)
    if (
        item.item not in (None, "", item.id)
        and item.audience != "private"
        and item.kind != "comment"
        and not item.unchanged
    ):
        drop = typed("history {} --drop-old", item_ref(item.item or item.id))
        app.note(f"its old versions stay readable; to drop them: {drop}")


def print_remark(app: App, remark: Remark, what: str) -> None:
    """Print what was said about which item, and who may read it."""
    # Comments and shares have references of their own.
    own = remark.kind in ("comment", "share", "bookmark", "question")
    _print(app, remark, item_ref(remark.id if own else remark.item), [what, _readers(remark)])


def _print(app: App, written: Published | Remark, reference: str, parts: list[str]) -> None:
    facts = ", ".join([*parts, "unchanged"] if written.unchanged else parts)
    room = columns()
    most = _TITLE_COLUMNS
    if room is not None:
        most = max(min(most, room - display_width(f"{reference}    ({facts})")), _MIN_TITLE_WIDTH)
    app.say(f"{accent(reference)}  {bold(clip(title_of(written.title), most))}  ({facts})")
    for warning in written.warnings:
        app.note(f"pkn: {warning}")
    note_written(app, written.undelivered)
    if written.audience == "trusted" and written.readers == 0:
        app.note(
            "you trust nobody yet; each person whom you trust or invite later can read it; "
            f"to keep it to yourself: {typed('move {} --to private', item_ref(written.item))}"
        )


def _readers(item: Published | Remark) -> str:
    if item.audience == "public":
        return "public"
    if isinstance(item, Remark) and item.audience.startswith("did:key:"):
        return "to everybody who can read the item, with your name"
    if item.audience == "private" or item.readers is None:
        return sanitized(item.audience)
    return f"to {sanitized(item.audience)}: {count(item.readers, 'person', 'people')}"


def old_versions_note() -> str:
    """Word the warning for the moment when earlier items get a new reader."""
    return f"old versions of edited items are readable too; to drop them: {typed('history ITEM --drop-old')}"
