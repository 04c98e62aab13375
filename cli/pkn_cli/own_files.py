"""The user's own file in a followed folder, which `pkn open` and `pkn edit` take in place of a copy."""

from collections.abc import Callable
from pathlib import Path

from pkn_cli.context import App
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask, is_piped
from pkn_protocol.control.folders import ITEM_FILE, ItemFile


def find_own_file(app: App, item: str, is_usable: Callable[[ItemFile], bool]) -> Path | None:
    """Return an item's followed file for a person at a terminal. A script always works on a copy."""
    if app.json or is_piped() or not can_ask():
        return None
    file = app.client.call(ITEM_FILE.of(item))
    if not (file.path and is_usable(file)):
        return None
    if file.lacks_changes:
        app.tell(f"this is pkn's copy, since {sanitized(file.path)} lacks changes that were made in pkn")
        return None
    return Path(file.path)
