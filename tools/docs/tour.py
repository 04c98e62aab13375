"""The tutorial in README.md: real commands on real daemons, and what a terminal shows.

`python tools/docs/tour.py` runs them, and writes the page. A test runs them too and
compares what stays the same from run to run. All daemons listen on 127.0.0.1.
"""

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

ROOT = Path(__file__).resolve().parents[2]
README = ROOT / "README.md"
PKN = Path(sys.executable).with_name("pkn")
BEGIN = "<!-- tour: written by tools/docs/tour.py -->\n"
END = "<!-- end of the tour -->\n"
COLUMNS = 96
WIDTH = 110
PEOPLE = ("anna", "carla", "bea")
_DEADLINE_SECONDS = 30.0
_HOME = r"/home/\1/.local/share/pkn"
_COMMAND_SECONDS = 60
_ERASE_LINES = re.compile(r"\x1b\[(\d+)A")
_END_MARK = b"\0"
_HAS_TRUSTED = r'"granted": ?(?!null|false)\S'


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
    only_waits: bool = False
    """The page omits the step, which stands for the time that a person takes to type."""


STEPS = (
    Step(
        "anna",
        "pkn up --name Anna",
        text="Anna and Carla start their daemons, which find each other on the local network.",
    ),
    Step("carla", "pkn up --name Carla"),
    Step("carla", "pkn peers", shows="Anna.*online.*{anna}"),
    Step(
        "carla",
        "pkn trust {anna} --yes",
        text="They become friends by trusting each other. Each names the other by the `id` from `pkn peers`, "
        "which stands for a public key.",
    ),
    Step("anna", "pkn people {carla} --json", shows=_HAS_TRUSTED, only_waits=True),
    Step("anna", "pkn trust {carla} --yes"),
    Step(
        "bea",
        "pkn up --name Bea --no-mdns",
        text="Bea works elsewhere and knows only Carla, so she connects to Carla's address. Then she "
        "publishes a note for everybody.",
    ),
    Step("bea", "pkn connect {address}", shows="Carla"),
    Step("bea", "pkn trust {carla} Carla --yes"),
    Step("carla", "pkn people {bea} --json", shows=_HAS_TRUSTED, only_waits=True),
    Step("carla", "pkn trust {bea} Bea --yes"),
    Step("bea", f"pkn {shlex.join(story.PUBLISH)}"),
    # The short text of a friend's friend comes a moment after its summary.
    Step("anna", f"pkn {shlex.join(story.QUERY)} --oneline --local", shows="at night", only_waits=True),
    Step(
        "anna",
        f"pkn {shlex.join(story.QUERY)}",
        shows=r"through Carla · [^·\n]*\n.*starter",
        text="Anna has never heard of Bea, but she finds and reads the note.",
    ),
    Step("anna", f"pkn {shlex.join(story.SHOW)}", shows="starter"),
)


class TourFailed(AssertionError):
    """A command failed, or did not show in time what it should."""


class Tour:
    """Homes in a folder of their own, and what was printed."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.names: dict[str, str] = {}
        # One terminal for all steps, since it remembers the numbers of the last list.
        self._screen, self._terminal = os.openpty()
        for who in PEOPLE:
            (folder / f"home-{who}").mkdir(mode=0o700)
            (folder / f"home-{who}" / "config.toml").write_text('listen = "127.0.0.1:0"\n', encoding="utf-8")

    def run(self, steps: Sequence[Step]) -> Iterator[tuple[Step, str, str]]:
        """Each step, its command as typed, and what it printed."""
        for step in steps:
            command = self._filled(step.command)
            printed = self._until_shown(step, command)
            if not step.only_waits:
                yield step, command, printed

    def stop(self) -> None:
        for who in PEOPLE:
            self._shell(who, "pkn down")
        os.close(self._terminal)
        os.close(self._screen)

    def _until_shown(self, step: Step, command: str) -> str:
        deadline = time.monotonic() + _DEADLINE_SECONDS
        while True:
            shown = self._type(step.who, command)
            if re.search(self._filled(step.shows), shown):
                return shown
            if time.monotonic() > deadline:
                raise TourFailed(f"{command} did not show {step.shows!r}: {shown}")

    def _type(self, who: str, command: str) -> str:
        """Run a command, and return what it leaves on the terminal."""
        with ThreadPoolExecutor(1) as pool:
            reading = pool.submit(self._read_screen)
            try:
                done = self._shell(who, command, stdout=self._terminal)
            finally:
                os.write(self._terminal, _END_MARK)
        lines = _visible_lines(reading.result())
        if done.returncode != 0:
            raise TourFailed(f"{command}: status {done.returncode}: {lines}")
        if command == "pkn peers":
            # mDNS also finds the other daemons of this computer.
            lines = [line for line in lines if " online " not in line or self._reference("anna") in line]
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
            if name == "address":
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
            "TERM": "xterm",
            "PAGER": "cat",
            "COLUMNS": str(COLUMNS),
        }
        return subprocess.run(
            ["/bin/sh", "-c", command],
            cwd=self.folder,
            env=environment,
            stdout=stdout,
            stderr=stdout,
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
        # A line of progress is overwritten.
        lines.append(click.unstyle(line).rpartition("\r")[2])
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


def page_part() -> str:
    """Run the tour, and return it as Markdown."""
    lines: list[str] = []
    inside = False
    with touring() as tour:
        for step, command, printed in tour.run(STEPS):
            if step.text:
                lines += [*(["```", ""] if inside else []), textwrap.fill(step.text, WIDTH), "", "```console"]
            elif not inside:
                lines.append("```console")
            inside = True
            shown = re.sub(rf"{re.escape(str(tour.folder))}/home-(\w+)", _HOME, printed).rstrip("\n")
            lines += [f"{step.who}$ {command}", *([shown] if shown else [])]
    return "\n".join([*lines, "```", ""])


def main() -> int:
    before, rest = README.read_text("utf-8").split(BEGIN)
    _, after = rest.split(END)
    README.write_text(f"{before}{BEGIN}\n{page_part()}\n{END}{after}", "utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
