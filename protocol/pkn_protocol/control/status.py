"""Shapes of `/v1/status`, `/v1/alerts`, `/v1/identity`, `/v1/log`, `/v1/config` and `/v1/shutdown`."""

from collections.abc import Mapping
from dataclasses import field
from enum import StrEnum

from pkn_protocol.control.backups import Safety
from pkn_protocol.control.deliveries import LastHeard, Undelivered
from pkn_protocol.control.meaning import MeaningState
from pkn_protocol.control.reach import Reachability
from pkn_protocol.control.readership import Holders
from pkn_protocol.control.recognition import RecognitionState
from pkn_protocol.control.routes import NOTHING, Route, Stream, between
from pkn_protocol.values import dataclass

UPGRADE_FILE = "upgrading"
"""The name of a text file in the data folder that shows the progress of an upgrade.

The daemon answers no requests during the upgrade.
"""


@dataclass(frozen=True, slots=True)
class Copying:
    """A large file that is being copied into the home. `done` and `total` are bytes."""

    name: str
    done: int
    total: int


@dataclass(frozen=True, slots=True)
class Fetching:
    """The progress of fetching missing records.

    `known` counts the records that were found to be missing. `come` counts the records that have arrived.
    """

    come: int
    known: int


@dataclass(frozen=True, slots=True)
class Recovered:
    """The state of recovering the user's list of trusted people from friends.

    `written` is the time at which the user's lost computer wrote the recovered list. `written` is None until
    a list has arrived. Until `newer_until`, a newer list may replace the recovered list. Both times are in ms
    since 1970.
    """

    written: int | None = None
    newer_until: int | None = None


@dataclass(frozen=True, slots=True)
class NightlyBackup:
    """The state of the daemon's automatic backups.

    `made` is the time of the last backup, in ms since the epoch, or null if there is none yet. `problem` says
    why there is no newer one. `awaits_review` says that a restored home makes none until `/v1/review`.
    `series_bytes` is the room that all the kept backups will need at the last one's size, or 0 if unknown.
    """

    folder: str
    made: int | None
    problem: str | None = None
    awaits_review: bool = False
    is_running: bool = False
    series_bytes: int = 0


CLOCK = "clock"
"""Code of the alert that names a computer whose clock disagrees."""
NEWER_RELEASE = "newer-release"
"""The code of the alert that a colleague, or another of the user's computers, runs a newer pkn."""


@dataclass(frozen=True, slots=True)
class Alert:
    """A condition that needs the user's attention, for as long as it lasts.

    `code` is a short stable name. Later releases may add codes. `text` is a sentence without a full stop.

    `next` says what to do. An alert without `next` is only information, not a fault. The `hint` of such an
    alert says what the user may do.

    `since` is the time at which the condition began. If that is unknown, `since` is the time at which this
    run of the daemon first noticed the condition.
    """

    code: str
    text: str
    next: str = ""
    hint: str = ""
    since: int | None = field(default=None, compare=False)


@dataclass(frozen=True, slots=True)
class OpenDefault:
    """A default setting that makes this computer visible to strangers.

    `other_value` is the value of the setting that prevents this.
    """

    setting: str
    other_value: str
    text: str


@dataclass(frozen=True, slots=True)
class OpenConsent:
    """A setting on privacy that the user has not chosen. `text` is a notice if it is on, else a question."""

    setting: str
    is_on: bool
    text: str
    details: str


@dataclass(frozen=True, slots=True)
class LeadsState:
    """Statistics of friends' friends and colleagues' friends, whose public summaries this computer keeps.

    `summaries` counts the kept summaries, and `people` counts these people. These counts are not part of
    `items`, `records` and `authors` in `Status`.

    `gives` says that the user's own friends are named to other people. `gives` is null until the
    user has answered. `is_default` says that the user has not chosen the value of `gives`.
    """

    summaries: int
    people: int
    gives: bool | None
    is_default: bool


@dataclass(frozen=True, slots=True)
class ParcelsState:
    """The state of the sealed parcels that helpers keep for their readers.

    `leaves` says that the user leaves parcels with helpers, and is null until she has answered. `helpers`
    names the connected helpers who would keep them. If this computer is a helper, `kept` counts the parcels
    that it keeps for others. They take `kept_bytes` of at most `max_bytes`.
    """

    leaves: bool | None
    helpers: tuple[str, ...] = ()
    kept: int = 0
    kept_bytes: int = 0
    max_bytes: int = 0

    @property
    def needs_answer(self) -> bool:
        return self.leaves is None and bool(self.helpers)


@dataclass(frozen=True, slots=True)
class Alerts:
    alerts: tuple[Alert, ...]


@dataclass(frozen=True, slots=True)
class HomeParts:
    """The bytes of the files in the home, by their purpose.

    `log` is the database's write-ahead log. `files` are the contents that lie beside the database. `copies`
    are the automatic copies of the database.
    """

    database: int = 0
    log: int = 0
    files: int = 0
    copies: int = 0
    other: int = 0

    @property
    def total(self) -> int:
        return self.database + self.log + self.files + self.copies + self.other

    def in_words(self) -> list[tuple[str, int]]:
        """List the parts that take any space, each with its name for a screen."""
        parts = {
            "database": self.database + self.log,
            "large files": self.files,
            "automatic copies": self.copies,
            "other": self.other,
        }
        return [(name, size) for name, size in parts.items() if size]


@dataclass(frozen=True, slots=True)
class Status:
    """The state of the daemon, of its store and of its connections.

    `id` is the user's did:key, and `fingerprint` is six words that identify this key. `device` is 64
    hexadecimal digits. `listen` has addresses as HOST:PORT. `author_secret_on_disk` says that the identity's
    secret key is still on this computer. `pkn identity recovery-words` removes the key.

    `fetching` is the progress with records that peers have and this computer lacks. `fetching` is None if no
    records are missing. `news` counts the items that are news. `meaning` is the state of search by meaning.

    `held_bytes` is the size of what is stored for other people, with all indexes. `max_disk_bytes` is the
    limit of `held_bytes`.

    `clock_off_s` says by how many seconds this computer's clock is ahead of the clocks of connected devices.
    A negative value means behind. The value is None while the clocks agree, or while no device is connected.

    `problems` are sentences that every command prints. `damaged` says that the database is damaged, and that
    nothing is written any more. `removed` says that this computer has learnt of its removal from the user's
    devices.

    `recovered` is set while the user's list of trusted people is being recovered from friends, and for a day
    after. `old_trust` is a sentence that names the user's readers. It is set while the list of readers may be
    out of date, until `/v1/review`.
    """

    id: str
    name: str
    device: str
    home: str
    version: str
    uptime_s: float
    records: int
    items: int
    authors: int
    peers_online: int
    listen: tuple[str, ...]
    author_secret_on_disk: bool
    own_bytes: int
    held_bytes: int
    max_disk_bytes: int
    pid: int
    fetching: Fetching | None = None
    news: int = 0
    fingerprint: str = ""
    clock_off_s: int | None = None
    problems: tuple[str, ...] = ()
    damaged: bool = False
    recovered: Recovered | None = None
    backup: NightlyBackup | None = None
    reach: Reachability | None = None
    removed: bool = False
    alerts: tuple[Alert, ...] = ()
    old_trust: str | None = None
    meaning: MeaningState | None = None
    recognition: RecognitionState | None = field(default=None, kw_only=True)
    to_read: int = 0
    """The number of read requests that wait for the user's signature."""
    index_bytes: int = 0
    """The part of `held_bytes` that the database's tables and indexes take."""
    undelivered: tuple[Undelivered, ...] = ()
    last_heard: tuple[LastHeard, ...] = ()
    defaults: tuple[OpenDefault, ...] = ()
    leads: LeadsState | None = None
    parcels: ParcelsState | None = field(default=None, kw_only=True)
    consents: tuple[OpenConsent, ...] = field(default=(), kw_only=True)
    teams_to_ask_about: tuple[str, ...] = field(default=(), kw_only=True)
    """Internal: the teams of which the user has yet to say whether they may learn of the user's friends."""
    holders: Holders | None = None
    """The readers who have not confirmed the deletions of the last 30 days."""
    memory_bytes: int | None = None
    """The daemon's resident memory, without its child processes. None if the system does not tell."""
    open_descriptors: int | None = None
    """The daemon's open files and sockets. On Windows these are its handles."""
    max_descriptors: int | None = None
    """The limit of `open_descriptors`, if the system has one."""
    errors: int = 0
    """The number of errors that were logged since the daemon started, including repeated ones."""
    home_bytes: int = 0
    """The size of all files in the home. Only `held_bytes` counts against `max_disk_bytes`."""
    home_parts: HomeParts = field(default_factory=HomeParts)
    safety: Safety | None = None
    """Whether the user could come back after a loss. None while the database is damaged."""
    diagnosis: Alert | None = None
    """As in `Peers`. If it needs the user's attention, it is among the `alerts` too."""
    asks_network: bool = False
    """Internal: the user has yet to say if this network is theirs. `/v1/visibility` takes the answer."""
    old_file_bytes: int = 0
    """The size of the earlier versions of the user's files. It is a part of `own_bytes`."""
    copying: tuple[Copying, ...] = ()
    online: tuple[str, ...] = ()
    """Internal: the names of the connected people, those whom the user knows first."""


@dataclass(frozen=True, slots=True)
class Identity:
    """The user's identity on this device. `fingerprint` is six words that two people read to each other."""

    id: str
    device: str
    name: str
    fingerprint: str
    author_secret_on_disk: bool


@dataclass(frozen=True, slots=True)
class RecoveryWordsRequest:
    """A request to show the recovery words, or to confirm them.

    Without `confirm`, the words are shown and nothing changes. With `confirm`, the identity's secret key is
    removed from the disk.
    """

    confirm: bool = False


@dataclass(frozen=True, slots=True)
class RecoveryWords:
    """The 24 recovery words. `words` is None in the reply to a confirmation."""

    words: str | None
    removed: bool
    never_shown: bool = False
    """Whether the key was removed although no computer of the user has shown the words."""


class LogLevel(StrEnum):
    DEBUG = "debug"
    INFO = "info"
    WARNING = "warning"
    ERROR = "error"


@dataclass(frozen=True, slots=True)
class LogEntry:
    """One event of the log.

    `time` is in ms since the epoch. The values of `fields` are text. `line` is the whole entry in logfmt.
    """

    time: int
    level: LogLevel
    event: str
    fields: Mapping[str, str]
    line: str


class SettingSource(StrEnum):
    """The origin of a setting's value. A value from the `command-line` lasts only for this run."""

    DEFAULT = "default"
    FILE = "file"
    COMMAND_LINE = "command-line"


@dataclass(frozen=True, slots=True)
class Setting:
    """One setting. Values are text as a user would type them, and `default` applies if none is set.

    `needs_restart`: a changed value takes effect at the daemon's next start. `alerts` come only with the
    reply to a change.
    """

    key: str
    value: str
    default: str
    source: SettingSource
    meaning: str
    needs_restart: bool
    alerts: tuple[Alert, ...] = ()


@dataclass(frozen=True, slots=True)
class Settings:
    settings: tuple[Setting, ...]


@dataclass(frozen=True, slots=True)
class SettingRequest:
    value: str


@dataclass(frozen=True, slots=True)
class BrowserRequest:
    """A request to let a browser in. It opens the `item` with this reference, or else the home page."""

    item: str | None = None
    any_account: bool = False
    """Whether another account of this computer may use the address. Keep it out of command lines then."""


@dataclass(frozen=True, slots=True)
class BrowserAddress:
    """The address of the web interface.

    `url` works once, and signs in the browser that opens it. `url` is null once the web interface has been
    closed.
    """

    url: str | None


@dataclass(frozen=True, slots=True)
class Stopping:
    """The reply to a request to shut the daemon down."""

    stopping: bool
    pid: int
    undelivered: tuple[Undelivered, ...] = ()
    warnings: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class LogFilter:
    """A request for the last `lines` of the log. With `follow`, the stream goes on with new entries."""

    lines: int = between(0, 1_000, 100)
    follow: bool = False


STATUS = Route("GET /v1/status", NOTHING, Status, "Describe the daemon")
ALERTS = Route(
    "GET /v1/alerts", NOTHING, Alerts, "List all alerts, also those whose checks take long", slow=True
)
IDENTITY = Route("GET /v1/identity", NOTHING, Identity, "Show the user's identity")
RECOVERY_WORDS = Route(
    "POST /v1/identity/recovery-words", RecoveryWordsRequest, RecoveryWords, "Show or confirm the words"
)
LOG = Stream[LogFilter, LogEntry, LogEntry]("GET /v1/log", LogFilter, LogEntry, "Read the log", {})
SETTINGS = Route("GET /v1/config", NOTHING, Settings, "List the settings")
SETTING = Route("GET /v1/config/{key}", NOTHING, Setting, "Show a setting")
SET_SETTING = Route("PUT /v1/config/{key}", SettingRequest, Setting, "Change a setting")
UNSET_SETTING = Route("DELETE /v1/config/{key}", NOTHING, Setting, "Put a setting back to its default")
OPEN_BROWSER = Route(
    "POST /v1/browser", BrowserRequest, BrowserAddress, "Serve the page, and let one browser in"
)
CLOSE_BROWSER = Route("DELETE /v1/browser", NOTHING, BrowserAddress, "End the page, and forget all browsers")
SHUT_DOWN = Route("POST /v1/shutdown", NOTHING, Stopping, "End the daemon")
