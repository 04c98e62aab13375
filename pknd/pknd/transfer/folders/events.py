"""Events of the file system for a set of folders, through watchfiles."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from pathlib import Path

from pkn_system import system

_GROUP_MS = 400
"""Changes within this time are told together."""
_STEP_MS = 200
"""Between two looks of the watching thread at what the system has told it."""
_ROOT_MS = 2000
"""Time between checks of a tree's root. Windows does not report its renaming, and watches on there."""


def _identity(folder: str) -> tuple[int, int] | None:
    try:
        found = Path(folder).stat()
    except OSError:
        return None
    return found.st_dev, found.st_ino


def is_text(path: str) -> bool:
    """Tell whether a path is UTF-8, as watchfiles needs it."""
    return path.isascii() or not any("\udc80" <= one <= "\udcff" for one in path)


class FolderEvents:
    """Watch on folders. `changed` is called in the event loop's thread or any other, and says only that
    something has changed: names that are not UTF-8 have no event of their own."""

    def __init__(self, folders: Iterable[str], root: str, changed: Callable[[], None]) -> None:
        """Begin to watch; blocking.

        Raises:
            OSError: a folder is missing, or the system watches no more folders.
            WatchfilesRustInternalError: the system refuses for another reason.
        """
        from watchfiles._rust_notify import RustNotify

        # One watch a folder leaves out what imports leave out.
        whole = system.watches_trees
        paths = [root] if whole else [one for one in sorted(folders) if is_text(one)]
        self._root, self._identity = root, _identity(root) if whole else None
        self._notify = RustNotify(paths, False, False, 0, whole, False)
        self._changed = changed
        self._paths = frozenset(paths)
        self._stop = threading.Event()
        self.is_broken = False
        threading.Thread(target=self._watch, name="folder events", daemon=True).start()

    def close(self) -> None:
        """End the watch; the thread ends soon after."""
        self._stop.set()

    def _watch(self) -> None:
        from watchfiles import Change

        system.lower_thread_priority()
        whole = system.watches_trees
        with self._notify:
            while not self._stop.is_set():
                try:
                    found = self._notify.watch(_GROUP_MS, _STEP_MS, _ROOT_MS if whole else 0, self._stop)
                except Exception:
                    # Once it has met a name that it cannot decode, it tells nothing else.
                    self.is_broken = True
                    self._changed()
                    return
                if whole and _identity(self._root) != self._identity:
                    self.is_broken = True
                    self._changed()
                    return
                if isinstance(found, set):
                    # A watch ends with its folder, even if another one takes the name at once.
                    self.is_broken |= any(
                        kind == Change.deleted and path in self._paths for kind, path in found
                    )
                    self._changed()
