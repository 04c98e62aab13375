"""Start, a query, idle memory, saving, import and joining, beside the newest release from git's history.

The two programs take turns at each act, so that both meet the same speed of the machine. A round gives one
pair of values for each figure. It begins with new processes, since one process may be faster than another all
its life. Times are CPU times of the daemon and its children.

In each of 30 rounds both daemons start afresh, answer 15 new questions, save a note five times, and import
200 further notes, so their homes grow from 1,000 to 7,000 notes. Memory is taken after the questions. The
times of questions, saves and imports last until the daemon rests. In 30 further rounds a new home joins a
team with 1,000 notes, whose host runs the same release. That time is the newcomer's, until it rests.

A row has the median of the rounds' ratios, which need not be the quotient of the two medians beside it. In
brackets stands its 95 % confidence interval, by the sign test: this program costs at most 3 % more if the
interval ends at 1.03 or below. The large size runs 100 rounds, which nearly halves the interval. A median
hides a cost that few rounds pay, and imports of this size start no worker process.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory

from bench import cpu
from bench.daemons import ask, client_of, import_folder, pid_of, resident_mib
from bench.documents import notes, questions, write_folder
from bench.report import Figure, Skipped, paired_median_of
from bench.sizes import sized
from pkn_protocol.control.invitations import JOIN, JoinRequest
from pkn_protocol.control.items import EDIT, EditRequest
from tests.support.harness import Node, running, wait_for
from tests.support.released import NEWEST_RELEASE, ReleasedNode, why_no_release

_ROUNDS = sized(2, 30, 100)
"""Each program goes first equally often."""
_FIRST_NOTES = sized(20, 1000, 1000)
_NOTES_A_ROUND = sized(10, 200, 200)
_QUERIES_A_ROUND = sized(2, 15, 15)
_SAVES_A_ROUND = 5
_REST_SECONDS = 0.7
"""Longer than the half second for which the daemon puts off work after a write."""
_REST_AFTER_QUERY_SECONDS = 0.02
_REST_AFTER_JOIN_SECONDS = 2.0
"""Long enough for a newcomer to begin the passages of its texts."""

_START = "start, until the first answer", "s"
_QUERY = "a query", "ms"
_MEMORY = "idle memory", "MiB"
_SAVING = "saving an edit", "ms"
_IMPORT = f"importing {_NOTES_A_ROUND:,} notes", "s"
_JOINING = f"joining a team with {_FIRST_NOTES:,} notes", "s"
Samples = dict[tuple[str, str], list[float]]
"""The values of each round, by name and unit."""


def run() -> Iterator[Figure]:
    if reason := why_no_release():
        raise Skipped(reason)
    documents = iter(notes(_FIRST_NOTES + _ROUNDS * _NOTES_A_ROUND).items())
    first_notes = dict(islice(documents, _FIRST_NOTES))
    asked = questions(first_notes, _ROUNDS * (1 + _QUERIES_A_ROUND))
    with TemporaryDirectory(prefix="pkn-bench-") as temporary:
        folder = Path(temporary)
        own = Node("Anna", folder / "new")
        released = ReleasedNode("Anna", folder / "old", NEWEST_RELEASE)
        samples: dict[Node, Samples] = {own: defaultdict(list), released: defaultdict(list)}
        write_folder(folder / "first", first_notes)
        for node in samples:
            _fill_home(node, folder / "first")
        turns = [own, released]
        for number in range(_ROUNDS):
            new_notes = folder / f"round-{number}"
            write_folder(new_notes, dict(islice(documents, _NOTES_A_ROUND)))
            for node, figure, value in _measure_round(turns, asked[number::_ROUNDS], new_notes):
                samples[node][figure].append(value)
            turns.reverse()
        samples[own][_JOINING], samples[released][_JOINING] = _measure_joining(folder)
    for (name, unit), values in samples[own].items():
        yield paired_median_of(name, values, unit, NEWEST_RELEASE, samples[released][name, unit])


def _fill_home(node: Node, folder: Path) -> None:
    with running(node):
        import_folder(node, folder)
        cpu.wait_for_rest(pid_of(node), pause=_REST_SECONDS)
        node.stop()


def _measure_round(
    turns: Sequence[Node], asked: Sequence[str], new_notes: Path
) -> Iterator[tuple[Node, tuple[str, str], float]]:
    with ExitStack() as daemons:
        for node in turns:
            daemons.enter_context(running(node))
            _ask(asked[0], node)
            yield node, _START, cpu.seconds_of(pid_of(node))
            cpu.wait_for_rest(pid_of(node), pause=_REST_SECONDS)
        seconds = dict.fromkeys(turns, 0.0)
        for words in asked[1:]:
            for node in turns:
                seconds[node] += _cpu_seconds(partial(_ask, words), node, _REST_AFTER_QUERY_SECONDS)
        for node in turns:
            yield node, _QUERY, 1000 * seconds[node] / _QUERIES_A_ROUND
            yield node, _MEMORY, resident_mib(node)
        for node in turns:
            note = node.publish(f"# Diary\n\n{' '.join(asked)}\n")
            cpu.wait_for_rest(pid_of(node), pause=_REST_SECONDS)
            saving = partial(_save_edits, note, asked)
            yield node, _SAVING, 1000 * _cpu_seconds(saving, node, _REST_SECONDS) / _SAVES_A_ROUND
        for node in turns:
            yield (
                node,
                _IMPORT,
                _cpu_seconds(partial(import_folder, documents=new_notes), node, _REST_SECONDS),
            )
        for node in turns:
            node.stop()


def _measure_joining(folder: Path) -> tuple[list[float], list[float]]:
    """Return what joining costs a new home of this program and of the release. Each has its own host."""
    kinds: list[Callable[[str, Path], Node]] = [Node, partial(ReleasedNode, version=NEWEST_RELEASE)]
    hosts = [kind("Host", folder / f"team-{number}") for number, kind in enumerate(kinds)]
    seconds: dict[Node, list[float]] = {host: [] for host in hosts}
    turns = list(zip(hosts, kinds, strict=True))
    with running(*hosts):
        for host in hosts:
            host.pkn("team", "new", "aero")
            import_folder(host, folder / "first", "aero")
            cpu.wait_for_rest(pid_of(host), pause=_REST_SECONDS)
        for number in range(_ROUNDS):
            for host, kind in turns:
                link = host.pkn("invite", "--team", "aero")["invitation"]
                newcomer = kind(f"Guest{number}", host.home.parent)
                with running(newcomer):
                    cpu.wait_for_rest(pid_of(newcomer), pause=_REST_SECONDS)
                    seconds[host].append(
                        _cpu_seconds(partial(_join, link), newcomer, _REST_AFTER_JOIN_SECONDS)
                    )
            turns.reverse()
    return seconds[hosts[0]], seconds[hosts[1]]


def _join(link: str, node: Node) -> None:
    client_of(node).call(JOIN, JoinRequest(link))
    query = "SELECT count(*) FROM whole_document"
    wait_for("all texts", lambda: node.asked_of_disk(query)[0][0] >= _FIRST_NOTES)


def _save_edits(note: str, lines: Sequence[str], node: Node) -> None:
    for number in range(_SAVES_A_ROUND):
        text = "\n\n".join(("# Diary", *lines, f"Edit {number}."))
        client_of(node).call(EDIT.of(note), EditRequest(text=text))


def _ask(words: str, node: Node) -> None:
    ask(client_of(node), words)


def _cpu_seconds(act: Callable[[Node], object], node: Node, rest_seconds: float) -> float:
    """Return what an act costs a daemon, until that has been idle for `rest_seconds`."""
    pid = pid_of(node)
    before = cpu.seconds_of(pid)
    act(node)
    cpu.wait_for_rest(pid, pause=rest_seconds)
    return cpu.seconds_of(pid) - before
