"""A team of real daemons with a wiki, and the plain model of what its members wrote."""

import random
import signal
import time
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import pkn_client
from tests.life.common import NothingToDo, new_marker
from tests.life.wiki.tabs import Tab
from tests.support.api_paths import path_of
from tests.support.clocks import MINUTE, set_clock
from tests.support.harness import Node, wait_for
from tests.support.inside import Inside
from tests.support.released import NEWEST_RELEASE, ReleasedNode

CIRCLE, BOARD = "aero", "board"
_ABSENT = ("no-such-item", "retracted")


def ask(node, method, *route, **body):
    """Return the reply, or the summary of a stream."""
    last = list(node.control.stream(method, path_of(*route), body=body or None))[-1]
    return last.get("summary", last) if "event" in last else last


def show(node, ref):
    """Return what a member sees of an item without asking peers; None if they lack it."""
    try:
        return node.control.get(path_of("items", ref), (("fetch", "0"), ("hidden", "0")))
    except pkn_client.Error as failure:
        if failure.code not in _ABSENT:
            raise
        return None


def drafts_of(node):
    return ask(node, "GET", "drafts")["drafts"]


@dataclass
class Thread:
    id: str
    word: str
    """The marker that its first comment quotes."""


@dataclass
class Page:
    id: str
    circle: str
    lines: dict[str, str] = field(default_factory=dict)
    """The marker of each acknowledged line that must stay, with its writer."""
    deleted_by: str | None = None
    written_at: int = 0
    """The last step that wrote, or may have written, a version."""
    watchers: set[str] = field(default_factory=set)
    threads: list[Thread] = field(default_factory=list)
    signatures: list[tuple[str, str, list[str]]] = field(default_factory=list)
    """Each signer's name and key, and the versions that they read."""
    erased_from: str | None = None
    """The admin's text at the first erasure of words since the last meeting."""
    late: set[str] = field(default_factory=set)
    """The lines that missed an erasure before the last meeting, and were not published again."""
    last_live_word: str = ""
    """The last word that two members have typed together."""

    def may_be_late(self, line: str) -> bool:
        return line in self.late or (self.erased_from is not None and line not in self.erased_from)

    def lines_by(self, node: Node) -> set[str]:
        return {line for line, writer in self.lines.items() if writer == node.name}


@dataclass
class Secret:
    page: Page
    keepers: set[str]
    """The members who may keep it by the stated exceptions: its writer, and those of late versions."""
    versions: dict[str, str] = field(default_factory=dict)
    """The versions that have it, with their writers."""
    is_erased: bool = False
    was_found: bool = False
    """It had reached the admin's text when she erased it."""


class Team:
    """Ann is the admin; the board is a section. The seed fixes all choices, but not keys or timing."""

    def __init__(self, folder: Path, seed: int, *, with_release: bool) -> None:
        self.folder, self.chance, self.step = folder, random.Random(seed), 0
        self.members = [Node(name, folder) for name in ("Ann", "Ben", "Cy")]
        self.members += [ReleasedNode("Old", folder, NEWEST_RELEASE)] * with_release
        self.admin, self.everybody = self.members[0], list(self.members)
        self.pages: list[Page] = []
        self.secrets: dict[str, Secret] = {}
        self.without_past: dict[str, int] = {}
        """The step at which each such member joined."""
        self.joined_ms: dict[str, float] = {}
        """The admin's time just after she added each member."""
        self.backups: dict[str, Path] = {}
        self.watched_then: dict[str, set[str]] = {}
        """The pages that each member watched at their backup."""
        self.lines_then: dict[str, set[str]] = {}
        """All lines at each member's backup."""
        self.forgotten: set[str] = set()
        """Lines whose version their writer dropped, or lost by a restore. An erasure need not keep them."""
        self.tabs: list[Tab] = []
        self.typed: dict[str, Node] = {}
        """The unpublished lines that their writers must still have."""
        self.discarded: set[str] = set()
        self.unshared: dict[str, Node] = {}
        """The discarded lines that no version ever had, with their writers."""
        self.clock_errors: dict[Node, int] = {}
        self.skipped_ms = 0

    @property
    def peers(self) -> list[Node]:
        """The members who have the past, and so must see the same."""
        return [one for one in self.members if one.name not in self.without_past]

    def begin(self) -> None:
        for one in self.members:
            self.start(one)
        for one in self.members[1:]:
            self.befriend(one)
        people = [one.id for one in self.members[1:]]
        ask(self.admin, "POST", "circles", CIRCLE, "new", people=people)
        ask(self.admin, "POST", "circles", BOARD, "new", people=people[:2], team=CIRCLE)
        for one in self.members:
            self.note_joining(one)
            wait_for(f"{one.name} to be a member", partial(is_member, one))

    def note_joining(self, node: Node) -> None:
        self.joined_ms[node.name] = (
            time.time() * 1000 + self.skipped_ms + self.clock_errors.get(self.admin, 0)
        )

    def close(self) -> None:
        for one in self.everybody:
            one.kill()

    def set_clock(self, node: Node, error_ms: int) -> None:
        self.clock_errors[node] = error_ms
        set_clock(node, self.skipped_ms + error_ms)

    def correct_clocks(self) -> None:
        """Let half an hour pass too, since work that is minutes ahead keeps its date."""
        self.skipped_ms += 30 * MINUTE
        for node in self.clock_errors:
            self.set_clock(node, 0)

    def befriend(self, one: Node) -> None:
        for me, other in ((one, self.admin), (self.admin, one)):
            ask(me, "POST", "people", other.id, "trust", petname=other.name)

    def start(self, node: Node) -> None:
        if node.process is None:
            others = [one for one in self.members if one.process is not None]
            node.start()
            for other in others:
                wait_for(f"{node.name} to reach {other.name}", partial(_connects, node, other))

    @contextmanager
    def alone(self, node: Node):
        """Freeze the others, so that a member works without hearing of them."""
        others = [one.process for one in self.members if one is not node and one.process is not None]
        for process in others:
            process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            for process in others:
                process.send_signal(signal.SIGCONT)

    @contextmanager
    def offline(self, node: Node):
        """Run a member who is switched off, without any news reaching them."""
        with self.alone(node):
            node.start()
            yield
            node.kill()

    def one_of(self, choices):
        if not (listed := list(choices)):
            raise NothingToDo
        return self.chance.choice(listed)

    def page_at(self, node: Node, *, trashed: bool | None = False, circle: str | None = None):
        """Choose a page that a member can read, mostly one of the first two. Return it with their view."""
        pages = sorted(
            self.pages, key=lambda one: self.chance.random() * (1 + 2 * (one not in self.pages[:2]))
        )
        for page in pages:
            seen = show(node, page.id) if circle in (None, page.circle) else None
            if (
                seen is not None
                and seen["item"] == page.id
                and seen["text"] is not None
                and trashed in (None, bool(seen.get("trashed")))
                and seen["title"] != "Erased"
            ):
                return page, seen
        raise NothingToDo

    def marker(self) -> str:
        return new_marker(self.chance)

    def tell(self, node: Node | Inside, event: str) -> None:
        """Add to the story that pytest prints after a failure."""
        print(f"step {self.step}: {node.name} {event}")


def is_member(node: Node, circle: str = CIRCLE) -> bool:
    return any(one["name"] == circle and one["joined"] for one in ask(node, "GET", "circles")["circles"])


def _connects(node: Node, other: Node) -> bool:
    try:
        ask(node, "POST", "peers", "connect", address=ask(other, "GET", "status")["listen"][0])
    except pkn_client.Error as failure:
        if failure.code != "unreachable":
            raise
        return False
    return True
