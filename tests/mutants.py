"""Which changes of the protocol, and of the rules on readers, their tests notice: `make mutants`.

One comparison, `and` or `or` at a time is changed (`<` to `<=`, `==` to `!=`, `and` to `or`), and the tests
of that part run against it. Where they pass, no test says why the line is as it is. Each change is made in
the memory of a process of its own: no file is touched.

A change takes some 5 seconds of CPU time at most, so that the default, 20 of each part, takes about 5
minutes on two idle cores.
"""

import argparse
import contextlib
import importlib.util
import json
import multiprocessing
import os
import random
import resource
import sys
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from itertools import chain, islice
from multiprocessing.connection import wait
from multiprocessing.context import ForkProcess
from pathlib import Path
from tempfile import NamedTemporaryFile
from types import CodeType, ModuleType
from typing import Any, cast

# Imported once here, so that no process pays for it again; pkn itself must not be among them.
import hypothesis
import libcst as cst
import nacl.bindings  # noqa: F401
import numpy  # noqa: F401
import pytest
from mutmut.mutation.mutators import operator_keywords, operator_swap_op

REPOSITORY = Path(__file__).resolve().parent.parent
PROTOCOL_PARTS = ("records", "trust", "channel", "sync", "reconciliation", "invitations", "teams")
PARTS = (*PROTOCOL_PARTS, "readers")
RULES_ON_READERS = {
    "social/trust/audiences.py": (),
    "formats/capture/fields/audience.py": (),
    "formats/capture/fields/audience_lines.py": (),
    "formats/capture/notes/stated_fields.py": ("_separate_guess",),
    "formats/capture/notes/texts.py": ("_choose_stricter",),
    "formats/capture/files/reading.py": ("_limit_by_place", "_readers_by_other_files"),
    "items/editing/cut.py": ("_choose_audience",),
    "questions/service.py": ("_find_allowed_audience",),
    "search/peers/responder.py": ("_may_read",),
    "items/publishing/stated_circles.py": (),
    "items/publishing/guessed_lines.py": ("list_unagreed",),
    "items/publishing/attachments.py": ("narrow_audience",),
    "items/contents/saved_files.py": ("widest_copy_audience",),
    "items/sources/planning.py": ("decide", "desired_audience"),
    "importing/limits.py": (),
    "items/sources/folder_choices.py": (),
    "importing/scan.py": ("chosen_audience", "usual_audience"),
    "importing/held_back/item_limits.py": ("_stated_limit",),
}
"""The daemon's files that tests/readers covers. Each has the functions that count, unless all do."""
TOO_SLOW = ("tests/protocol/reconciliation/test_compare.py::test_every_difference_of_larger_sets_is_found",)
"""Left out: it would take most of the time, and says at full size what its neighbours say of small sets."""
SECONDS = 60
"""For one test: a change may make a loop endless."""
MEMORY_BYTES = 4 * 1024**3
NOT_RUN = (pytest.ExitCode.INTERNAL_ERROR, pytest.ExitCode.USAGE_ERROR, pytest.ExitCode.NO_TESTS_COLLECTED)
OPERATIONS = (cst.ComparisonTarget, cst.BooleanOperation, cst.Is, cst.IsNot, cst.In, cst.NotIn)
EQUIVALENT = REPOSITORY / "tests" / "mutants-equivalent.txt"


@dataclass(frozen=True, slots=True)
class Mutant:
    """A changed module: its part, its file from the package on, the line as it was and as it became."""

    part: str
    file: str
    line: int
    before: str
    after: str
    source: str

    def __str__(self) -> str:
        return f"{self.file}:{self.line}: {self.before}  ->  {self.after}"

    @property
    def name(self) -> str:
        """What stays the same when other lines of the file move."""
        return f"{self.file}: {self.before}  ->  {self.after}"


class _Change(cst.CSTTransformer):
    """Makes the change with a number, and counts all that could be made."""

    def __init__(self, number: int) -> None:
        super().__init__()
        self._number = number
        self.count = 0
        self._first_numbers: list[int] = []
        self.numbers_by_function: dict[str, range] = {}

    def on_visit(self, node: Any) -> bool:
        if isinstance(node, cst.FunctionDef):
            self._first_numbers.append(self.count)
        return True

    def on_leave(self, original_node: Any, updated_node: Any) -> Any:
        left = updated_node
        if isinstance(original_node, cst.FunctionDef):
            self.numbers_by_function[original_node.name.value] = range(self._first_numbers.pop(), self.count)
        if isinstance(original_node, OPERATIONS):
            for changed in chain(operator_swap_op(updated_node), operator_keywords(updated_node)):
                if self.count == self._number:
                    left = changed
                self.count += 1
        return left


def _path_of(file: str) -> Path:
    return REPOSITORY / ("pknd" if file.startswith("pknd/") else "protocol") / file


def _files_of(part: str) -> dict[str, tuple[str, ...]]:
    if part not in PROTOCOL_PARTS:
        return {f"pknd/{file}": functions for file, functions in RULES_ON_READERS.items()}
    protocol = REPOSITORY / "protocol"
    paths = sorted((protocol / "pkn_protocol" / part).rglob("*.py"))
    return {path.relative_to(protocol).as_posix(): () for path in paths}


def places_of(part: str, only: str) -> list[tuple[str, int]]:
    """Every change that can be made in the files of a part whose path has `only` in it."""
    found = []
    for file, functions in _files_of(part).items():
        if only in file:
            counting = _Change(-1)
            cst.parse_module(_path_of(file).read_text("utf-8")).visit(counting)
            ranges = [counting.numbers_by_function[name] for name in functions] or [range(counting.count)]
            found += [(file, number) for number in chain(*ranges)]
    return found


def mutant_at(part: str, file: str, number: int) -> Mutant:
    source = _path_of(file).read_text("utf-8")
    changed = cst.parse_module(source).visit(_Change(number)).code
    old, new = source.splitlines(), changed.splitlines()
    line = next(n for n, (a, b) in enumerate(zip(old, new, strict=True)) if a != b)
    return Mutant(part, file, line + 1, old[line].strip(), new[line].strip(), changed)


class _Changed(MetaPathFinder, Loader):
    """Gives one module from changed source, in place of its file."""

    def __init__(self, mutant: Mutant) -> None:
        self._path = _path_of(mutant.file)
        self._name = mutant.file.removesuffix(".py").replace("/", ".")
        self._code: CodeType = compile(mutant.source, str(self._path), "exec")

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if fullname != self._name:
            return None
        return importlib.util.spec_from_file_location(fullname, self._path, loader=self)  # type: ignore[arg-type]  # the stubs still ask for load_module

    def exec_module(self, module: ModuleType) -> None:
        exec(self._code, module.__dict__)


class _WithoutShrinking:
    """That an example fails is enough; the smallest one is not looked for."""

    def pytest_collection_finish(self) -> None:
        phases = (hypothesis.Phase.explicit, hypothesis.Phase.generate)
        hypothesis.settings.register_profile("mutants", hypothesis.settings(), phases=phases)
        hypothesis.settings.load_profile("mutants")


class _FastestFirst:
    """Notes how long each test takes without a change, and then runs the fast ones first."""

    def __init__(self, notes: Path) -> None:
        self._notes = notes
        self._is_first = not notes.stat().st_size
        self._seconds: dict[str, float] = {} if self._is_first else json.loads(notes.read_text("utf-8"))

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        items.sort(key=lambda item: self._seconds.get(item.nodeid, 0.0))

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._seconds[report.nodeid] = self._seconds.get(report.nodeid, 0.0) + report.duration

    def pytest_sessionfinish(self) -> None:
        if self._is_first:
            self._notes.write_text(json.dumps(self._seconds), "utf-8")


def _run(tests: list[str], mutant: Mutant | None, notes: Path) -> None:
    """Run tests with a change (None: without one), and end this process with the status of pytest."""
    if sys.platform == "linux":
        resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES))
    if mutant is not None:
        sys.meta_path.insert(0, _Changed(mutant))
    left_out = [f"--deselect={test}" for test in TOO_SLOW]
    options = ["-x", "-q", "-m", "not long", f"--timeout={SECONDS}", "-p", "no:cacheprovider", *left_out]
    options += ["-W", "ignore::pytest.PytestAssertRewriteWarning"]
    with Path(os.devnull).open("w") as nowhere, contextlib.redirect_stdout(nowhere):
        status = pytest.main([*options, *tests], plugins=[_WithoutShrinking(), _FastestFirst(notes)])
    sys.exit(int(status))


def outcomes(
    tests: list[str], mutants: Iterable[Mutant | None], workers: int, notes: Path
) -> Iterator[tuple[Mutant | None, bool]]:
    """Each change with whether the tests pass all the same, in the order in which they end."""
    context = multiprocessing.get_context("fork")
    waiting = iter(mutants)
    running: dict[int, tuple[ForkProcess, Mutant | None]] = {}
    while True:
        for mutant in islice(waiting, workers - len(running)):
            process = context.Process(target=_run, args=(tests, mutant, notes))
            process.start()
            running[process.sentinel] = process, mutant
        if not running:
            return
        for sentinel in wait(list(running)):
            process, mutant = running.pop(cast("int", sentinel))
            process.join()
            if process.exitcode in NOT_RUN:
                raise RuntimeError(f"the tests did not run: pytest ended with {process.exitcode}")
            # A process that a change made crash has noticed it too.
            yield mutant, process.exitcode == pytest.ExitCode.OK


def _equivalent() -> frozenset[str]:
    lines = EQUIVALENT.read_text("utf-8").splitlines()
    return frozenset(line for line in lines if line and not line.startswith("#"))


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.mutants", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"of {', '.join(PARTS)}; default: all")
    parser.add_argument("--sample", type=int, default=20, help="changes of each part (default: %(default)s)")
    parser.add_argument("--seed", type=int, default=1, help="of the sample (default: %(default)s)")
    parser.add_argument("--all", action="store_true", help="every change; up to half an hour a part")
    parser.add_argument(
        "--only", default="", metavar="TEXT", help="changes in files whose path has this text"
    )
    parser.add_argument("--tests", nargs="+", metavar="PATH", help="run these alone; default: the part's")
    parser.add_argument("--workers", type=int, default=2, help="processes at a time (default: %(default)s)")
    asked = parser.parse_args()
    if unknown := set(asked.parts) - set(PARTS):
        parser.error(f"no part is named {', '.join(sorted(unknown))}; the parts are {', '.join(PARTS)}")
    os.chdir(REPOSITORY)
    equivalent = _equivalent()
    for part in asked.parts or PARTS:
        tests = asked.tests or [f"tests/protocol/{part}" if part in PROTOCOL_PARTS else f"tests/{part}"]
        places = places_of(part, asked.only)
        random.Random(asked.seed).shuffle(places)
        made = (mutant_at(part, *place) for place in places)
        some = (mutant for mutant in made if mutant.name not in equivalent)
        with NamedTemporaryFile(prefix="mutants-") as file:
            notes = Path(file.name)
            [(_, pass_unchanged)] = outcomes(tests, [None], 1, notes)
            if not pass_unchanged:
                print(f"{part}: its tests fail without any change. Run: pytest {' '.join(tests)}")
                return 1
            tried = noticed = 0
            chosen = islice(some, None if asked.all else asked.sample)
            for mutant, alive in outcomes(tests, chosen, asked.workers, notes):
                tried += 1
                noticed += not alive
                if alive:
                    print(f"  lived: {mutant}", flush=True)
        print(f"{part}: {noticed} of {tried} noticed ({len(places)} can be made)", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
