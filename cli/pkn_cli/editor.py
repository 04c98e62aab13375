"""The user's text editor, and the temporary file that it edits.

The file is deleted only when that loses none of the user's text.
"""

import os
import subprocess
import tempfile
import time
from contextlib import suppress
from pathlib import Path

import click

from pkn_cli.context import EDITOR_FILES_KEY
from pkn_cli.failures import Failure
from pkn_system import system

_INSTANT_EXIT_SECONDS = 2.0
"""Time below which an editor's exit without a save counts as immediate.

Such an editor command has probably opened a window and returned without waiting for the user.
"""
_MTIME_RESOLUTION_SECONDS = 2
_CANNOT_RUN_EXIT_STATUSES = (126, 127)


class EditorFile:
    """Temporary file that holds a text for the editor. Only the user can read the file."""

    def __init__(self, text: str) -> None:
        # A private folder also hides the editor's backups, and a file that the editor replaces on saving.
        folder = Path(tempfile.mkdtemp(prefix="pkn-text-"))
        system.make_private(folder)
        self.path = folder / "text.md"
        self._original_bytes = text.encode("utf-8", "replace")
        self._editor_may_be_open = False
        self.is_saved = False
        with os.fdopen(system.open_descriptor(self.path, os.O_WRONLY | os.O_CREAT | os.O_EXCL), "wb") as file:
            file.write(self._original_bytes)

    def edit(self) -> None:
        """Run the editor on the file, and wait until the editor exits.

        Raises:
            Failure: the editor did not start, or it ended with an error.
        """
        started_at = time.monotonic()  # noqa: TID251 - the command has no Environment
        # Backdating the file makes a save visible even where file times are coarse.
        backdated_mtime = self.path.stat().st_mtime - _MTIME_RESOLUTION_SECONDS
        os.utime(self.path, (backdated_mtime, backdated_mtime))
        mtime_before = self._mtime_ns()
        run_editor(self.path)
        self.is_saved = self.is_changed or self._mtime_ns() not in (mtime_before, None)
        seconds = time.monotonic() - started_at  # noqa: TID251
        self._editor_may_be_open = not self.is_saved and seconds < _INSTANT_EXIT_SECONDS

    @property
    def is_changed(self) -> bool:
        try:
            return self.path.read_bytes() != self._original_bytes
        except FileNotFoundError:
            return False

    def check_editor_waited(self) -> None:
        """Raise Failure if the editor exited at once without saving, instead of waiting for the user."""
        if self._editor_may_be_open:
            raise Failure(
                "unchanged",
                "the editor returned at once and you changed nothing, so nothing was published",
                'an editor with its own window has to wait, as in EDITOR="code --wait"',
            )

    def keep_if_needed(self) -> str | None:
        """Keep the file after a command has failed, and return a sentence that tells the user its path.

        If the file is unchanged and the editor has closed, delete the file and return None.
        """
        if not (self.is_changed or self._editor_may_be_open):
            self.remove()
            return None
        with suppress(FileNotFoundError):
            self.path.chmod(0o600)
        return (
            f"your text is in {self.path}" if self.is_changed else f"what you save there stays in {self.path}"
        )

    def remove(self) -> None:
        """Delete the file. Its folder is deleted too, unless the editor left a swap file there."""
        import shutil

        # An editor's swap file may be all that is left of a text.
        if any(file.suffix.startswith((".sw", ".save")) for file in self.path.parent.iterdir()):
            system.delete(self.path)
        else:
            shutil.rmtree(self.path.parent, ignore_errors=True)

    def _mtime_ns(self) -> int | None:
        try:
            return self.path.stat().st_mtime_ns
        except FileNotFoundError:
            return None


def run_editor(path: Path, *, outcome: str = "nothing was published") -> None:
    """Run the user's editor on a file, and raise Failure if it does not start or ends with an error."""
    editor = os.environ.get("VISUAL") or os.environ.get("EDITOR") or system.default_editor()
    try:
        status = system.run_editor(editor, path)
    except (OSError, subprocess.SubprocessError) as error:
        raise Failure("editor-failed", f'the editor "{editor}" did not start: {error}') from error
    if status in _CANNOT_RUN_EXIT_STATUSES:
        raise Failure("editor-failed", f'the editor "{editor}" did not start', "check VISUAL and EDITOR")
    if status:
        raise Failure("editor-failed", f'the editor "{editor}" ended with an error, so {outcome}')


def open_editor(text: str) -> EditorFile:
    """Let the user edit a text in a temporary file, and return that file.

    If the running command succeeds, the file is deleted. If the command fails, the user is told the file's
    path.
    """
    if text and not text.endswith("\n"):
        # What an editor appends begins on a line of its own.
        text += "\r\n" if "\r\n" in text else "\n"
    file = EditorFile(text)
    click.get_current_context().meta.setdefault(EDITOR_FILES_KEY, []).append(file)
    file.edit()
    return file
