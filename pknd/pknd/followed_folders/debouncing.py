"""Debouncing of file changes.

A changed file is published only when it has "settled": its text has stayed the same for a set time, the rest
period.
"""

from collections.abc import Mapping, Sequence

from pkn_protocol.values import dataclass, value_class

MAX_DEBOUNCE_PERIODS = 60
"""A file that keeps changing is published after this many rest periods: an hour by default."""
MIN_MISSING_S = 0.25
"""A file is missing or empty for a moment while an editor saves it, however short the rest period is."""


@value_class
class FileState:
    """State of a file at one moment."""

    stamp: bytes
    """A hash of the file's path and metadata. It changes with each save."""
    content_digest: bytes
    """A hash that changes only when the file's text changes."""
    size: int
    age_s: float = 0.0
    """Seconds since the file's last change."""


@dataclass(slots=True)
class _WaitingFile:
    """A changed file that is not published yet.

    Times are in seconds. The file causes no scan before `deferred_until`.
    """

    state: FileState
    first_change_at: float
    last_change_at: float
    deferred_until: float = 0.0


class ChangeDebouncer:
    """Waiting list of one folder's changed files. Each waits until it is unchanged for `rest_s` seconds.

    Saving the same text again does not restart the wait, since editors also save open files that have not
    changed.
    """

    def __init__(self, rest_s: float) -> None:
        self._debounce_seconds = rest_s
        self._files: dict[str, _WaitingFile] = {}

    def __len__(self) -> int:
        return len(self._files)

    def __contains__(self, path: str) -> bool:
        return path in self._files

    @property
    def waiting_files(self) -> dict[str, FileState]:
        """The files that wait, as they were last seen."""
        return {path: waiting.state for path, waiting in self._files.items()}

    def update(self, changed: Mapping[str, FileState], now: float, event_at: float | None = None) -> None:
        """Record the states of all changed files at the time `now`, and forget all other files.

        `event_at` is the time of the file system event that caused the scan. A large folder is scanned
        seconds after the event, and that delay counts towards the rest period.
        """
        for path in self._files.keys() - changed.keys():
            del self._files[path]
        for path, state in changed.items():
            waiting_file = self._files.get(path)
            if waiting_file is None:
                since = now if event_at is None else max(event_at, now - state.age_s)
                self._files[path] = _WaitingFile(state, since, since)
                continue
            if waiting_file.state.content_digest != state.content_digest:
                waiting_file.last_change_at = now
            waiting_file.state = state

    def rest_together(self, paths: Sequence[str]) -> None:
        """Count the latest change of any of these files as a change of each."""
        files = [self._files[path] for path in paths if path in self._files]
        last_change_at = max((waiting.last_change_at for waiting in files), default=0.0)
        for waiting in files:
            waiting.last_change_at = last_change_at

    def settled_files(self, now: float) -> dict[str, FileState]:
        """Return the files that have waited long enough by `now`.

        Deferred attachments are included, since the note that they wait for may have settled by now.
        """
        return {
            path: waiting.state for path, waiting in self._files.items() if self._settle_time(waiting) <= now
        }

    def discard(self, path: str) -> None:
        """Forget a file that has been handled."""
        self._files.pop(path, None)

    def defer(self, path: str, until: float) -> None:
        """Keep a settled file waiting until a later time."""
        self._files[path].deferred_until = until

    @property
    def next_due_time(self) -> float | None:
        """The time at which the next file will have settled, or None if no file waits."""
        return min(
            (max(waiting.deferred_until, self._settle_time(waiting)) for waiting in self._files.values()),
            default=None,
        )

    def _settle_time(self, waiting: _WaitingFile) -> float:
        if not waiting.state.size:
            return waiting.last_change_at + max(self._debounce_seconds, MIN_MISSING_S)
        return min(
            waiting.last_change_at + self._debounce_seconds,
            waiting.first_change_at + MAX_DEBOUNCE_PERIODS * self._debounce_seconds,
        )
