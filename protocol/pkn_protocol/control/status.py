"""Shapes of `/v1/status`, `/v1/alerts`, `/v1/identity`, `/v1/log`, `/v1/config` and `/v1/shutdown`."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import field
from enum import StrEnum

from pkn_protocol.control.deliveries import LastHeard, Undelivered
from pkn_protocol.control.meaning import MeaningState
from pkn_protocol.control.reach import Reachability
from pkn_protocol.control.recognition import RecognitionState
from pkn_protocol.control.routes import NOTHING, Route, Stream, between
from pkn_protocol.values import dataclass

UPGRADE_FILE = "upgrading"
"""A file in the home with the progress of an upgrade in words. The daemon does not answer meanwhile."""


@dataclass(frozen=True, slots=True)
class Fetching:
    """Of `known` records that were found to be lacking here `come` have come."""

    come: int
    known: int


@dataclass(frozen=True, slots=True)
class Recovered:
    """The user's list of trusted people, as friends gave it back.

    `written`: when the user's lost machine wrote it; None until one has come back. `newer_until`: a newer one
    may take its place until then. Both are in ms since 1970.
    """

    written: int | None = None
    newer_until: int | None = None


@dataclass(frozen=True, slots=True)
class NightlyBackup:
    """Backups that the daemon makes by itself. `made`: the last one, in ms since the epoch (null: none yet);
    `problem`: why there is no newer one."""

    folder: str
    made: int | None
    problem: str | None = None


CLOCK = "clock"
"""Code of the alert that names a computer whose clock disagrees."""
NEWER_RELEASE = "newer-release"
"""The code of the alert that a colleague or another own machine has a newer pkn."""


@dataclass(frozen=True, slots=True)
class Alert:
    """Something that needs the user's attention, for as long as it lasts.

    `code` is a short stable name, and more may come. `text` is a sentence without a full stop. `next` says
    what to do; an alert without it is information, and no fault. Its `hint` says what the user may do.
    `since` is the time at which it began, or else at which this run of the daemon first noticed it.
    """

    code: str
    text: str
    next: str = ""
    hint: str = ""
    since: int | None = field(default=None, compare=False)


@dataclass(frozen=True, slots=True)
class OpenDefault:
    """A default that shows this computer to strangers. `other_value` of the setting prevents that."""

    setting: str
    other_value: str
    text: str


GIVE_LEADS = "give_leads"
"""The setting by which the user names their friends to friends and colleagues."""
GIVE_LEADS_WARNING = (
    "Your friends, and your colleagues in small teams, then learn which of your friends publish. "
    "They keep those people's public summaries, and so find them while you are offline."
)


@dataclass(frozen=True, slots=True)
class LeadsState:
    """The `summaries` that are kept of so many `people`, who are friends of friends or of colleagues.

    They do not count among the `items`, `records` and `authors` of the status. `gives`: the user names their
    own friends in turn; null until they have answered. `is_default`: they have not chosen that themselves.
    """

    summaries: int
    people: int
    gives: bool | None
    is_default: bool


@dataclass(frozen=True, slots=True)
class Alerts:
    alerts: tuple[Alert, ...]


@dataclass(frozen=True, slots=True)
class Status:
    """`id` is the person's did:key, `device` 64 hexadecimal digits, `listen` addresses as HOST:PORT.

    `author_secret_on_disk`: the author's secret still lies on this machine (`pkn identity recovery-words`
    takes it away). `fetching` says how far it is with what peers hold and this machine lacks; None when
    that is nothing. `news` counts items that are news. `held_bytes` is what is held for others with all
    indexes, `max_disk_bytes` its ceiling. `fingerprint` is the six words of `id`. `clock_off_s` says by how
    many seconds this machine's clock is ahead of those of connected devices (negative: behind); None while
    they agree, or nobody is there to compare with. `problems` are sentences that every command tells.
    `damaged`: the database is damaged, and nothing is written any more. `recovered` is there while
    friends are to give back whom the user trusts, and for a day after. `removed`: this machine has learnt
    that it was removed from the user's devices. `old_trust` is a sentence that names the readers while
    they may be out of date (`/v1/review`).

    `meaning` is the state of search by meaning.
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
    """The number of requests to read that wait for the user."""
    index_bytes: int = 0
    """The part of `held_bytes` that the database's tables and indexes take."""
    undelivered: tuple[Undelivered, ...] = ()
    last_heard: tuple[LastHeard, ...] = ()
    defaults: tuple[OpenDefault, ...] = ()
    leads: LeadsState | None = None


@dataclass(frozen=True, slots=True)
class Identity:
    """`fingerprint` is six words that two people read to each other."""

    id: str
    device: str
    name: str
    fingerprint: str
    author_secret_on_disk: bool


@dataclass(frozen=True, slots=True)
class RecoveryWordsRequest:
    """Without `confirm` the words are shown and nothing changes; with it the secret leaves the disk."""

    confirm: bool = False


@dataclass(frozen=True, slots=True)
class RecoveryWords:
    """`words` are 24, or None when the request was the confirmation."""

    words: str | None
    removed: bool


class LogLevel(StrEnum):
    DEBUG = "debug"
    INFO = "info"
    WARNING = "warning"
    ERROR = "error"


@dataclass(frozen=True, slots=True)
class LogEntry:
    """One event of the log; `time` in ms since the epoch, `fields` as text, `line` as logfmt."""

    time: int
    level: LogLevel
    event: str
    fields: Mapping[str, str]
    line: str


class SettingSource(StrEnum):
    """Where a value comes from; `command-line` holds for this run alone."""

    DEFAULT = "default"
    FILE = "file"
    COMMAND_LINE = "command-line"


@dataclass(frozen=True, slots=True)
class Setting:
    """One setting; values are text as one would type them, `default` says what holds without one.

    `needs_restart`: a changed value counts from the daemon's next start on. `alerts` come only with the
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
class BrowserAddress:
    """The page in the browser. `url` opens once, and lets that browser in; null when the page has ended."""

    url: str | None


@dataclass(frozen=True, slots=True)
class Stopping:
    stopping: bool
    pid: int
    undelivered: tuple[Undelivered, ...] = ()
    warnings: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class LogFilter:
    lines: int = between(0, 1_000, 100)
    follow: bool = False


STATUS = Route("GET /v1/status", NOTHING, Status, "Describe the daemon")
ALERTS = Route("GET /v1/alerts", NOTHING, Alerts, "List all alerts, also those whose checks take long")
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
    "POST /v1/browser", NOTHING, BrowserAddress, "Serve the page, and let one browser in", strict=True
)
CLOSE_BROWSER = Route(
    "DELETE /v1/browser", NOTHING, BrowserAddress, "End the page, and forget all browsers", strict=True
)
SHUT_DOWN = Route("POST /v1/shutdown", NOTHING, Stopping, "End the daemon")
