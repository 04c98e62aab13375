"""Lines on who has the user's item, and who may still have a deleted one."""

from typing import TYPE_CHECKING

from pkn_cli.context import App
from pkn_cli.output.amounts import ago
from pkn_cli.output.references import worded
from pkn_cli.output.safe_text import sanitized
from pkn_protocol.control.deliveries import STAGE_WORDS, stage_mark
from pkn_protocol.control.readership import Holders
from pkn_protocol.readership_words import ReaderWords, has_counted_group

if TYPE_CHECKING:
    from pkn_protocol.control.items import ItemDetail

_WORDS = ReaderWords(worded, ago)


def describe_readership(item: ItemDetail, *, show_all: bool) -> str:
    if item.readership is None:
        return ""
    text = _WORDS.describe(
        item.readership, is_edited=item.versions > 1, is_file=item.kind == "file", in_full=show_all
    )
    if item.file_stage in STAGE_WORDS:
        helpers = {helper for reader in item.readership.readers for helper in reader.left_with}
        stage = stage_mark(item.file_stage, sorted(map(sanitized, helpers)))
        text += f" {'The file itself' if item.kind == 'file' else 'A file in it'} is {stage}."
    return f"{text} (--all names them)" if has_counted_group(item.readership) and not show_all else text


def note_holders(app: App, holders: Holders | None) -> None:
    """Say who has not confirmed the user's deletions."""
    if holders is not None:
        app.tell(_WORDS.describe_holders(holders))


def note_absent_holders(app: App, holders: Holders | None) -> None:
    """After a deletion, say who may still have the items. Connected readers get the deletion at once."""
    note_holders(app, holders.without_connected() if holders else None)
