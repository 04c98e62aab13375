"""The tours in README.md and docs/terminal.md: real commands on real daemons, and what a terminal shows.

`python tools/docs/tour.py` runs them, and writes the pages. A test runs them too and
compares what stays the same from run to run. All daemons listen on 127.0.0.1.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import textwrap
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import click

from pkn_cli.demo import story
from pkn_cli.demo.people import SAMPLE_NOTES_FOLDER

ROOT = Path(__file__).resolve().parents[2]
PKN = Path(sys.executable).with_name("pkn")
BEGIN = "<!-- tour: written by tools/docs/tour.py -->\n"
END = "<!-- end of the tour -->\n"
COLUMNS = 96
WIDTH = 110
PEOPLE = ("anna", "bruno", "carla", "bea")
_DEADLINE_SECONDS = 30.0
_HOME = r"/home/\1/.local/share/pkn"
_COMMAND_SECONDS = 60
_ERASE_LINES = re.compile(r"\x1b\[(\d+)A")
_END_MARK = b"\0"
_PROBES = {"pkn news": "pkn news --peek", "pkn peers": "pkn peers | cat"}
"""Commands to poll with. News are shown once, and only the piped table counts a peer's items."""

PAGE_OF_ANNA = """# Sourdough

Feed the starter 1:5:5 the evening before. It doubles in four hours at 24 degrees.
"""


@dataclass(frozen=True, slots=True)
class Step:
    """A command of a person, repeated until its output matches `shows`; `text` is for the page.

    Records take time to arrive. `shows` names all that the step needs, so that a slow machine prints the same
    page.
    """

    who: str
    command: str
    shows: str = ""
    text: str = ""


FIRST_STEPS = (
    Step("anna", "pkn up --name Anna"),
    Step("carla", "pkn up --name Carla"),
    Step("carla", "pkn peers", shows="Anna.*{anna}.*online"),
    Step("carla", "pkn trust {anna} --yes"),
    Step("anna", "pkn trust {carla} --yes"),
    Step(
        "bea",
        "pkn up --name Bea --no-mdns",
        text="Bea works elsewhere, and knows only Carla. She connects to Carla's address.",
    ),
    Step("bea", "pkn connect {address}", shows="Carla"),
    Step("bea", "pkn trust {carla} Carla --yes"),
    Step("carla", "pkn trust {bea} Bea --yes"),
    Step("bea", f"pkn {shlex.join(story.PUBLISH)}"),
    Step(
        "anna",
        f"pkn {shlex.join(story.QUERY)}",
        # The short text of a friend's friend comes a moment after its summary.
        shows=r"through Carla · [^·\n]*\n.*starter",
        text="Anna has never heard of Bea, and reads her note.",
    ),
    Step("anna", f"pkn {shlex.join(story.SHOW)}", shows="starter"),
)
STEPS = (
    Step(
        "anna",
        "pkn up --name Anna",
        text="Anna starts her daemon and imports a folder of notes. Then she publishes a page, a text that "
        "others may edit.",
    ),
    Step("anna", "pkn import cli/pkn_cli/demo/gardens/flying --yes"),
    Step("anna", "cat sourdough.md"),
    Step("anna", "pkn publish sourdough.md --kind page --to public"),
    Step(
        "bruno", "pkn up --name Bruno", text="Bruno starts his. On a local network the two find each other."
    ),
    Step("bruno", "pkn peers", shows="{anna}.*online.* ms +20 +mdns"),
    Step(
        "bruno",
        "pkn query golf ball dimples --limit 1",
        shows="flies half as far",
        text="Summaries of her public notes have already come, so Bruno's own disk answers. He does not know "
        "Anna yet, and strangers rank last.",
    ),
    Step(
        "anna",
        "pkn id",
        text="They compare the six words of their fingerprints, by telephone for example, and trust each "
        "other. On a terminal `pkn trust` asks for this.",
    ),
    Step("bruno", "pkn trust {anna} anna --yes"),
    Step("anna", "pkn trust {bruno} bruno --yes"),
    Step(
        "bruno",
        "pkn ask Does a starter rise in a cold kitchen?",
        text="Bruno asks a question. Like everything published without `--to`, it goes to the people he "
        "trusts. Anna has written about starters, so she finds it in her news.",
    ),
    Step("anna", "pkn news", shows="asks"),
    Step("anna", "pkn answer {question} 'Yes, but it takes eight hours at 18 degrees.'"),
    Step("bruno", "pkn news", shows="(?s)answered.*published 6 items"),
    Step(
        "bruno",
        "(pkn get {page}; echo 'At 18 degrees it takes eight hours.') | pkn edit {page} -",
        text="Bruno adds the answer to Anna's page, and rates it. A cutting is his own variant of it. "
        "Without `-` these commands open an editor.",
    ),
    Step("bruno", "pkn rate {page} 5"),
    Step("bruno", "pkn get {page} | sed s/1:5:5/1:2:2/ | pkn cut {page} - --title 'Sourdough with rye'"),
    Step(
        "anna",
        "pkn diff {page}",
        shows="(?s)bruno.*eight hours",
        text="Anna sees what he changed, and the whole page.",
    ),
    Step("anna", "pkn show {page}", shows="(?s)eight hours.*rye"),
)
TOURS = {"README.md": FIRST_STEPS, "docs/terminal.md": STEPS}
QUERIES = {"page": "sourdough kind:page", "question": "starter kind:question"}
"""Words that find the items which steps name in braces."""


class TourFailed(AssertionError):
    """A command failed, or did not show in time what it should."""


class Tour:
    """Homes in a folder of their own, and what was printed."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.names: dict[str, str] = {}
        # One terminal for all steps, since it remembers the numbers of the last list.
        self._screen, self._terminal = os.openpty()
        (folder / "sourdough.md").write_text(PAGE_OF_ANNA, encoding="utf-8")
        shutil.copytree(SAMPLE_NOTES_FOLDER, folder / "cli" / "pkn_cli" / "demo" / "gardens")
        for who in PEOPLE:
            (folder / f"home-{who}").mkdir(mode=0o700)
            (folder / f"home-{who}" / "config.toml").write_text('listen = "127.0.0.1:0"\n', encoding="utf-8")

    def run(self, steps: Sequence[Step]) -> Iterator[tuple[Step, str, str]]:
        """Each step, its command as typed, and what it printed."""
        for step in steps:
            command = self._filled(step.command)
            yield step, command, self._until_shown(step, command)

    def stop(self) -> None:
        for who in PEOPLE:
            self._shell(who, "pkn down")
        os.close(self._terminal)
        os.close(self._screen)

    def _until_shown(self, step: Step, command: str) -> str:
        deadline = time.monotonic() + _DEADLINE_SECONDS
        asked = _PROBES.get(command, command)
        while True:
            shown = self._type(step.who, asked)
            if re.search(self._filled(step.shows), shown):
                return shown if asked == command else self._type(step.who, command)
            if time.monotonic() > deadline:
                raise TourFailed(f"{command} did not show {step.shows!r}: {shown}")

    def _type(self, who: str, command: str) -> str:
        """Run a command, and return what its standard output leaves on the terminal."""
        with ThreadPoolExecutor(1) as pool:
            reading = pool.submit(self._read_screen)
            try:
                done = self._shell(who, command, stdout=self._terminal)
            finally:
                os.write(self._terminal, _END_MARK)
        lines = _visible_lines(reading.result())
        if done.returncode != 0:
            raise TourFailed(f"{command}: status {done.returncode}: {lines} {done.stderr}")
        if command == "pkn peers":
            # mDNS also finds the other daemons of this computer.
            lines[1:] = [line for line in lines if self._reference("anna") in line]
        return "\n".join(lines)

    def _read_screen(self) -> str:
        output = b""
        while not output.endswith(_END_MARK):
            output += os.read(self._screen, 65536)
        return output.removesuffix(_END_MARK).decode()

    def _filled(self, command: str) -> str:
        for name in re.findall(r"\{(\w+)\}", command):
            command = command.replace(f"{{{name}}}", self._reference(name))
        return command

    def _reference(self, name: str) -> str:
        if name not in self.names:
            if name in QUERIES:
                listed = self._shell("anna", f"pkn query --limit 1 {QUERIES[name]}").stdout
                self.names[name] = listed.split()[1]
            elif name == "address":
                self.names[name] = json.loads(self._shell("carla", "pkn status --json").stdout)["listen"][0]
            else:
                shown = self._shell(name, "pkn id").stdout
                found = re.search(r"did:key:z6Mk(\w{10})", shown)
                if found is None:
                    raise TourFailed(f"pkn id shows no key: {shown}")
                self.names[name] = found.group(1)
        return self.names[name]

    def _shell(
        self, who: str, command: str, stdout: int = subprocess.PIPE
    ) -> subprocess.CompletedProcess[str]:
        environment = {
            **os.environ,
            "PATH": f"{PKN.parent}{os.pathsep}{os.environ.get('PATH', '')}",
            "PKN_HOME": str(self.folder / f"home-{who}"),
            # A page has no colours, so a diff needs its signs.
            "NO_COLOR": "1" if command.startswith("pkn diff") else "",
            "TERM": "xterm",
            "PAGER": "cat",
            "COLUMNS": str(COLUMNS),
        }
        return subprocess.run(
            ["/bin/sh", "-c", command],
            cwd=self.folder,
            env=environment,
            stdout=stdout,
            stderr=subprocess.PIPE,
            text=True,
            stdin=subprocess.DEVNULL,
            timeout=_COMMAND_SECONDS,
            check=False,
        )


def _visible_lines(output: str) -> list[str]:
    """Return a terminal's lines without colours, and without the preview that a query erases."""
    lines: list[str] = []
    for line in output.split("\r\n"):
        for erased in _ERASE_LINES.findall(line):
            del lines[-int(erased) :]
        lines.append(click.unstyle(line))
    return lines


@contextmanager
def touring() -> Iterator[Tour]:
    """A tour in a temporary folder; its daemons are stopped whatever happens."""
    folder = Path(tempfile.mkdtemp(prefix="pkn-tour-"))
    tour = Tour(folder)
    try:
        yield tour
    finally:
        tour.stop()
        shutil.rmtree(folder, ignore_errors=True)


def page_part(page: str) -> str:
    """Run the tour of a page, and return it as Markdown."""
    lines: list[str] = []
    inside = False
    with touring() as tour:
        for step, command, printed in tour.run(TOURS[page]):
            if step.text:
                lines += [*(["```", ""] if inside else []), textwrap.fill(step.text, WIDTH), "", "```console"]
            elif not inside:
                lines.append("```console")
            inside = True
            if page == "README.md" and command.startswith("pkn trust"):
                # Its table would push the search off the first screens.
                printed = ""
            shown = re.sub(rf"{re.escape(str(tour.folder))}/home-(\w+)", _HOME, printed).rstrip("\n")
            lines += [f"{step.who}$ {command}", *([shown] if shown else [])]
    return "\n".join([*lines, "```", ""])


def main() -> int:
    for page in sys.argv[1:] or TOURS:
        before, rest = (ROOT / page).read_text("utf-8").split(BEGIN)
        _, after = rest.split(END)
        (ROOT / page).write_text(f"{before}{BEGIN}\n{page_part(page)}\n{END}{after}", "utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
