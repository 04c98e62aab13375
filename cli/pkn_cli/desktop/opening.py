"""Handling of a click on the desktop icon or on an invitation file."""

import os
import tempfile
import threading
import time
import zlib
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from pkn_cli.context import App
from pkn_cli.desktop.tab import Tab, View
from pkn_cli.failures import DidNotStart, Failure
from pkn_cli.invitation_file import read_invitation_file
from pkn_cli.release import Accepted
from pkn_cli.starting import START_TIMEOUT_SECONDS, ensure_daemon
from pkn_protocol.control.invitations import OPEN_INVITATION, OfferRequest
from pkn_protocol.control.status import OPEN_BROWSER
from pkn_system import system

_DOUBLE_CLICK_SECONDS = 5.0
"""Time after a click on the icon in which a second click is ignored.

A later click opens a new tab, because the user may have closed the first tab.
"""
_STARTING_VIEW = View("pkn is starting…", "This page goes on by itself.")
_SLOW_START_VIEW = View(
    "pkn is starting…", "This takes longer than usual. If it never ends, restart your computer."
)
_UPGRADING_TEXT = (
    "pkn is updating your pages for its new version. This happens once, and can take some minutes."
)
_FAILURE_ADVICE = (
    "Click the pkn icon to try again. If that fails after a restart of your computer too, "
    "show this page to whoever gave you pkn."
)


def open_pkn(app: App, file: Path | None) -> None:
    """Start the daemon, and open a browser tab that shows pkn, or shows why pkn did not start.

    Raises:
        Failure: no browser opened the tab, so the user has seen nothing.
    """
    with _debounce_click(app.home) as is_first_click:
        if is_first_click or file:
            with Tab(_STARTING_VIEW) as tab:
                tab.end_with(_start_daemon_for_tab(app, file, tab))


def _start_daemon_for_tab(app: App, file: Path | None, tab: Tab) -> str | View:
    """Start the daemon, and return the address that the tab is to open, or a view of the error."""
    try:
        invitation = None if file is None else read_invitation_file(file)
    except Failure as error:
        advice = "Save the file from the mail again, or ask your colleague for a new invitation."
        return View("This invitation does not open.", describe_error(error), advice)
    slow_start_deadline = time.monotonic() + START_TIMEOUT_SECONDS  # noqa: TID251

    def show_progress(upgrade_progress: str) -> None:
        if upgrade_progress:
            tab.show(View(_STARTING_VIEW.heading, _UPGRADING_TEXT, detail=upgrade_progress))
        elif time.monotonic() > slow_start_deadline:  # noqa: TID251
            tab.show(_SLOW_START_VIEW)

    try:
        ensure_daemon(app, [], show_progress)
        # The page is the daemon's own, so it works whatever the daemon's release.
        with app.client.accepting(Accepted.ANY_RELEASE):
            if invitation is None:
                return app.client.call(OPEN_BROWSER).url or ""
            return app.client.call(OPEN_INVITATION, OfferRequest(invitation)).url or ""
    except Exception as error:  # A traceback would reach nobody.
        files_hint = f"A text editor opens the settings (config.toml) and the log (pknd.log) in {app.home}"
        return View("pkn did not start.", describe_error(error), _FAILURE_ADVICE, files_hint)


def describe_error(error: Exception) -> str:
    """Return the text that tells the user of an error.

    For a `Failure`, the text has the message and the hint, each as a sentence.
    """
    if isinstance(error, Failure):
        parts = filter(None, (error.reason if isinstance(error, DidNotStart) else error.message, error.hint))
        return " ".join(f"{_capitalise(part).removesuffix('.')}." for part in parts)
    if isinstance(error, OSError) and error.filename:
        return f"{error.filename}: {error.strerror}."
    return f"{type(error).__name__}: {error}"


def _capitalise(text: str) -> str:
    starts_with_name = text.startswith("pkn") or not text.partition(" ")[0].isalpha()
    return text if starts_with_name else text[0].upper() + text[1:]


@contextmanager
def _debounce_click(home: Path) -> Iterator[bool]:
    """Yield whether this is the first click: False while a recent click is still opening its tab."""
    with ExitStack() as stack:
        try:
            # Not in the home, which only the daemon may make.
            file = Path(tempfile.gettempdir(), f"pkn-{zlib.crc32(bytes(home)):08x}.click")
            descriptor = system.open_descriptor(file, os.O_RDWR | os.O_CREAT, follow_link=False)
            stack.callback(os.close, descriptor)
            if system.is_own(file):
                system.lock_file(descriptor)
                stack.callback(system.delete, file)
            is_first_click = True
        except BlockingIOError:
            is_first_click = False
        except OSError:
            is_first_click = True  # Two tabs are better than none.
        release_timer = threading.Timer(_DOUBLE_CLICK_SECONDS, stack.close)
        release_timer.start()
        try:
            yield is_first_click
        finally:
            release_timer.cancel()
            release_timer.join()
