"""The cost of everyday screens and commands in a large home. A part of the benchmark `growth`.

Each shows as much in a large home as in a small one, since folders and tags are equally many.

The notes are short, have two tags each, and are divided among four audiences.
"""

import os
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from urllib.parse import quote, urlsplit

from bench import cpu
from bench.daemons import pid_of, wait_until_idle
from bench.documents import notes
from bench.report import Figure, median_of
from bench.sizes import sized
from bench.visitor import Visitor
from pkn_protocol.control.status import OPEN_BROWSER
from pkn_protocol.control.work import IMPORT, ImportRequest
from tests.support.harness import AnyNode, Node, running, trust_each_other

NOTES = sized((60, 120), (2_000, 50_000), (2_000, 100_000))
TEAM = "aero"
AUDIENCES = ("private", "public", "trusted", TEAM)
_NOTE_BYTES = 100
"""No screen here reads the texts, and short ones are imported sooner."""
_FOLDERS = 5
_TAGS = 12
_GARDEN_PAGES = 10
_TURNS = sized(1, 9, 9)
_REST_SECONDS = 0.1
_VIEWS = {
    "Home": "/",
    "the sidebar": "/sidebar",
    "a team's home": f"/circle?name={TEAM}",
    "a folder": f"/folder?circle={TEAM}&path=/garden",
    "the view of tags": "/tags",
    "the inbox": "/inbox",
    "a team's members": f"/circle/people?name={TEAM}",
    "titles for a letter": f"/complete/titles?to={TEAM}&q=a",
}
_COMMANDS = ("news", "status", "peers", "tags", f"team show {TEAM}")


def measure(scratch: Path) -> Iterator[Figure]:
    """Compare two homes. They are made in `scratch`, or kept for later runs in `PKN_BENCH_HOMES`."""
    homes = Path(os.environ.get("PKN_BENCH_HOMES", scratch))
    for size in NOTES:
        if not (homes / str(size)).exists():
            prepare(homes / str(size), size)
    fewer, more = NOTES
    small, large = (Node("Anna", homes / str(size)) for size in NOTES)
    with running(small), running(large):
        small_screens, large_screens = (screens(node, visitor_of(node)) for node in (small, large))
        for node in (small, large):
            wait_until_idle(node)
        for name in large_screens:
            turns = [
                (_ms_after_write(small, small_screens[name]), _ms_after_write(large, large_screens[name]))
                for _ in range(1 + _TURNS)
            ]
            small_ms, large_ms = zip(*turns[1:], strict=True)
            yield median_of(
                f"{name} after a write, {more:,} notes", large_ms, "ms", f"{fewer:,} notes", small_ms
            )


def prepare(folder: Path, size: int) -> None:
    """Make the home of Anna. Her colleague Bruno is away, so all that she shares waits for him."""
    anna, bruno = Node("Anna", folder), Node("Bruno", folder)
    with running(anna):
        with running(bruno):
            form_team(anna, bruno)
        import_notes(anna, folder / "notes", size)
        wait_until_idle(anna)


def form_team(anna: AnyNode, bruno: AnyNode) -> None:
    trust_each_other(anna, bruno)
    anna.connect(bruno)
    anna.pkn("team", "new", TEAM, bruno.name)


def import_notes(node: AnyNode, folder: Path, count: int) -> None:
    """Import notes with two tags each, a quarter for each audience. The team also gets one small folder."""
    for number, text in enumerate(notes(count, size=_NOTE_BYTES).values()):
        audience = AUDIENCES[number % len(AUDIENCES)]
        is_in_garden = audience == TEAM and number < _GARDEN_PAGES * len(AUDIENCES)
        shelf = "garden" if is_in_garden else f"{audience}-{number % _FOLDERS}"
        path = folder / audience / shelf / f"{number}.md"
        path.parent.mkdir(parents=True, exist_ok=True)
        tags = f"topic-{number % _TAGS}, year-{2000 + number % (_TAGS + 1)}"
        path.write_text(f"---\nlang: en\ntags: [{tags}]\n---\n# {text}\n", "utf-8")
    for audience in AUDIENCES:
        node.control.call(IMPORT, ImportRequest((str(folder / audience),), audience, pages=audience == TEAM))


def visitor_of(node: AnyNode) -> Visitor:
    link = urlsplit(str(node.control.call(OPEN_BROWSER).url))
    visitor = Visitor(f"http://{link.netloc}")
    visitor.load(link.path)
    return visitor


def screens(node: AnyNode, visitor: Visitor) -> dict[str, Callable[[], object]]:
    """Name the ways to show each screen."""
    views = {name: partial(visitor.load, path) for name, path in _VIEWS.items()}
    *_, oldest_team_page = notes(AUDIENCES.index(TEAM) + 1, size=_NOTE_BYTES).values()
    word = max(oldest_team_page.partition("\n")[0].split(), key=len)
    views["titles for a word"] = partial(visitor.load, f"/complete/titles?to={TEAM}&q={quote(word)}")
    return {**views, **{f"`pkn {command}`": partial(node.pkn, *command.split()) for command in _COMMANDS}}


def _ms_after_write(node: Node, show: Callable[[], object]) -> float:
    """Publish a note, so that no cache helps, and return the daemon's CPU time for a screen."""
    pid = pid_of(node)
    node.control.publish(f"Quinces {cpu.seconds_of(pid)}", to=TEAM, tags=["topic-0"])
    cpu.wait_for_rest(pid, pause=_REST_SECONDS)
    before = cpu.seconds_of(pid)
    show()
    return (cpu.seconds_of(pid) - before) * 1000
