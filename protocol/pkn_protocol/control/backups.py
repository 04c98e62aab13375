"""Shapes that tell whether the user could come back after losing this computer, and their wording."""

from collections.abc import Callable
from dataclasses import field

from pkn_protocol.amounts import count, join_with_and
from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.values import dataclass

WORDS_UNKNOWN = "unknown"
WORDS_UNSEEN = "unseen"
WORDS_SHOWN = "shown"
WORDS_CONFIRMED = "confirmed"
_TEXT_BY_WORDS = {
    WORDS_UNKNOWN: "this computer cannot tell whether you have written them down",
    WORDS_UNSEEN: "not written down yet",
    WORDS_SHOWN: "shown to you, but you have not tested your written copy",
    WORDS_CONFIRMED: "confirmed",
}

OTHER_DRIVE = "other-drive"
SAME_DISK = "same-disk"
CLOUD_FOLDER = "cloud-folder"
DOWNLOAD = "download"
MEMORY = "memory"
_LOCAL_PLACES = (SAME_DISK, MEMORY, DOWNLOAD)
_CAUTION_BY_PLACE = {
    SAME_DISK: "it is on the same disk as your notes, and would be lost with them",
    MEMORY: "it is in memory or other temporary storage, and will not last",
    CLOUD_FOLDER: "pkn cannot check that your cloud program has uploaded it",
    DOWNLOAD: "keep the downloaded file away from this computer",
}


@dataclass(frozen=True, slots=True)
class CheckedBackup:
    """A backup that lacked nothing, and whose contents matched their hashes.

    `time` is in ms since 1970. `place` is other-drive, same-disk, cloud-folder, memory or download, and
    later releases may add others. `file` is empty for a download.
    """

    time: int
    file: str
    place: str


@dataclass(frozen=True, slots=True)
class OnlyHere:
    """Counts of the user's things that neither the last backup nor another computer is known to have."""

    items: int = 0
    drafts: int = 0
    last_copies: int = 0
    """The files in the home's folder `last-copies`."""

    @property
    def total(self) -> int:
        return self.items + self.drafts + self.last_copies


@dataclass(frozen=True, slots=True)
class Safety:
    """The state that says whether the user could come back after losing this computer.

    `words` is what the user's computers know of the recovery words: unseen, shown, confirmed or unknown.
    `backup` is the last backup that passed its check, or null if there is none.
    """

    words: str
    backup: CheckedBackup | None
    only_here: OnlyHere
    has_passphrase: bool = False
    """Whether a passphrase opens this computer's backups too."""
    is_at_risk: bool = False
    """Whether the user has something to lose, and either the words or regular backups are missing."""
    needs_copy: bool = False
    """Whether something is only on this computer, and no backup of the last week may exist elsewhere."""
    is_copied_by_user: bool = False
    """Whether the user has said that they copy their backups elsewhere, which pkn cannot check."""
    is_failing: bool = False
    """Internal: whether nightly backups fail, wait for a review, or have long not passed their check."""


def describe_safety(safety: Safety, format_time: Callable[[int], str]) -> str:
    """Say the most urgent part of the state. A colleague's copy is no backup, so it never says "safe"."""
    backup = safety.backup
    verb = "is" if safety.only_here.total == 1 else "are"
    only_here = f"{describe_only_here(safety)} {verb} only on this computer" if safety.only_here.total else ""
    if safety.is_failing:
        return "your nightly backups need attention"
    if backup is None:
        return f"{only_here}, with no backup" if only_here else "you have no backup yet"
    if backup.place in _LOCAL_PLACES and not safety.is_copied_by_user:
        return "your last backup is not known to exist elsewhere"
    if safety.words != WORDS_CONFIRMED and not safety.needs_copy:
        return "your recovery words are not confirmed yet"
    return "; ".join(filter(None, (f"last backup: {format_time(backup.time)}", only_here)))


def describe_words(safety: Safety) -> str:
    text = _TEXT_BY_WORDS.get(safety.words, safety.words)
    return f"{text}; a passphrase opens your backups too" if safety.has_passphrase else text


def describe_backup(safety: Safety, format_time: Callable[[int], str]) -> str:
    backup = safety.backup
    if backup is None:
        return "pkn knows of no complete backup"
    text = f"{format_time(backup.time)}, checked and complete"
    caution = _CAUTION_BY_PLACE.get(backup.place)
    if safety.is_copied_by_user and backup.place in _LOCAL_PLACES:
        caution = "you copy it elsewhere yourself"
    return f"{text}; {caution}" if caution else text


def describe_only_here(safety: Safety) -> str:
    """List what exists on this computer alone, as in "3 items and 1 draft"."""
    only_here = safety.only_here
    counts = (
        (only_here.items, "item", None),
        (only_here.drafts, "draft", None),
        (only_here.last_copies, "last copy of an exported file", "last copies of exported files"),
    )
    listing = join_with_and([count(*amount) for amount in counts if amount[0]])
    return listing or "none of your items or drafts"


@dataclass(frozen=True, slots=True)
class CheckWordsRequest:
    """The recovery words from the user's paper, with or without their numbers."""

    words: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class RestoreNoteRequest:
    """A request to copy one item out of the backup at the absolute path `file`.

    `note` is the item's title, a part of the title, or its id. `secret` is the recovery words or the backup's
    passphrase. It is not needed if the identity's secret key is on this computer.
    """

    file: str
    note: str
    secret: str = field(default="", repr=False)


@dataclass(frozen=True, slots=True)
class RestoredNote:
    """The new private item with a backup's text. `made` is the time of the backup, in ms since 1970."""

    item: str
    title: str
    made: int
    files: tuple[str, ...] = ()
    """The names of the note's pictures and attachments that came back with it, as private items too."""
    warnings: tuple[str, ...] = ()


CHECK_WORDS = Route("POST /v1/identity/check-words", CheckWordsRequest, Safety, "Test the recovery words")
REREAD_BACKUPS = Route("POST /v1/backups/reread", NOTHING, Safety, "Update open pages after a backup")
RESTORE_NOTE = Route(
    "POST /v1/backups/note", RestoreNoteRequest, RestoredNote, "Get one note out of a backup", slow=True
)
