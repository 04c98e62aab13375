"""Temporary storage for files that were uploaded with an editor's form, and are not published yet.

When a form is shown again after an error or a preview, the browser leaves its file field empty. So the files
wait here, and the form refers to them by their keys.
"""

from collections.abc import Callable, Collection
from pathlib import Path, PurePosixPath, PureWindowsPath
from shutil import copyfileobj, rmtree
from tempfile import TemporaryDirectory
from threading import Lock
from typing import IO

from pkn_protocol.control.items import MAX_COPIED_BYTES
from pkn_protocol.values import value_class
from pknd.items.publishing.uploads import safe_file_name

_MAX_BYTES = 4 * MAX_COPIED_BYTES
"""The limit on the size of all pending files, which is enough for four forms of the largest size.

Beyond the limit the oldest files are deleted, and the user is asked to upload them again.
"""
_MAX_FILES = 2000


@value_class
class PendingFile:
    """An uploaded file that is not published yet. The editor's text refers to it by `name`."""

    key: str
    name: str
    path: Path
    size: int


class PendingFiles:
    """The uploaded files that are not published yet, in a temporary folder.

    Every method except `get` does blocking I/O.
    """

    def __init__(self, random_bytes: Callable[[int], bytes]) -> None:
        self._random_bytes = random_bytes
        self._folder: TemporaryDirectory[str] | None = None
        self._files: dict[str, PendingFile] = {}
        self._lock = Lock()

    def get(self, key: str) -> PendingFile | None:
        return self._files.get(key)

    def add(self, given_name: str, content: IO[bytes], used_names: Collection[str]) -> PendingFile:
        """Store an uploaded file, under a name that is not in `used_names`."""
        key = self._random_bytes(8).hex()
        name = choose_file_name(given_name, used_names)
        with self._lock:
            # The system may have swept the folder of a daemon that runs for weeks.
            if self._folder is None or not Path(self._folder.name).is_dir():
                self._folder = TemporaryDirectory(prefix="pkn-upload-", ignore_cleanup_errors=True)
            path = Path(self._folder.name, key, safe_file_name(name))
            path.parent.mkdir()
            with path.open("wb") as target:
                copyfileobj(content, target)
                file = self._files[key] = PendingFile(key, name, path, target.tell())
            files = self._files.values()
            while len(files) > _MAX_FILES or sum(other_file.size for other_file in files) > _MAX_BYTES:
                self._remove(next(iter(files)))
        return file

    def remove(self, files: Collection[PendingFile]) -> None:
        with self._lock:
            for file in files:
                self._remove(file)

    def close(self) -> None:
        if self._folder is not None:
            self._folder.cleanup()

    def _remove(self, file: PendingFile) -> None:
        self._files.pop(file.key, None)
        rmtree(file.path.parent, ignore_errors=True)


def choose_file_name(given_name: str, used_names: Collection[str]) -> str:
    """Return the name that an upload gets beside the other files of its form."""
    name = PureWindowsPath(given_name).name or "file"
    original = PurePosixPath(name)
    number = 1
    while name in used_names:
        number += 1
        name = f"{original.stem}-{number}{original.suffix}"
    return name
