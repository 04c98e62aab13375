"""A newcomer's first day: from a circle's link to 10,000 notes of 2 kB, beside Syncthing with the same files.

Times of pkn begin before the connection. The last ends when the newcomer's CPU time stops growing.
Syncthing only copies.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from itertools import cycle
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import NamedTuple

from bench import cpu, syncthing
from bench.daemons import ask, client_of, import_folder, pid_of, wait_until_idle
from bench.documents import notes, questions, write_folder
from bench.report import Figure
from pkn_protocol.control.invitations import JOIN, JoinRequest
from tests.support.harness import Node, running

NOTES, NOTE_BYTES = 10_000, 2000
ROUNDS = 3
LIMITS = {"first answer": 0.1, "all titles and sketches": None, "all texts searchable": None, "at rest": 0.25}
_POLL_SECONDS, _MOST_SECONDS = 0.1, 600.0
_REST_SECONDS = 4.0


class FirstDay(NamedTuple):
    """Seconds from the request to join."""

    first_answer: float
    all_records: float
    all_texts: float
    rest: float


def run() -> list[Figure]:
    documents, version = notes(NOTES, size=NOTE_BYTES), syncthing.version()
    if version is None:
        print("syncthing is not installed, so the comparison is skipped …", end=" ", flush=True)
    days, copies = [], []
    with TemporaryDirectory(prefix="pkn-bench-") as temporary:
        folder = Path(temporary)
        write_folder(folder / "notes", documents)
        anna = Node("Anna", folder)
        with running(anna):
            anna.pkn("circle", "new", "aero")
            import_folder(anna, folder / "notes", "aero")
            link = anna.pkn("invite", "--circle", "aero")["invitation"]
            for number in range(ROUNDS):
                wait_until_idle(anna)
                bruno = Node(f"Bruno{number}", folder)
                with running(bruno):
                    days.append(first_day(bruno, link, NOTES, questions(documents, 100)))
                if version is not None:
                    copies.append(syncthing.seconds_to_copy(folder / "notes", folder / f"syncthing{number}"))
    figures = [Figure(f"Syncthing {version}", median(copies), "s", samples=copies)] if copies else []
    for (name, limit), times in zip(LIMITS.items(), zip(*days, strict=True), strict=True):
        figures.append(Figure(name, median(times), "s", samples=times))
        if copies:
            figures.append(Figure(f"{name}, by Syncthing's time", median(times) / median(copies), "×", limit))
    return figures


def first_day(newcomer: Node, link: str, count: int, asked: Sequence[str]) -> FirstDay:
    client, words = client_of(newcomer), cycle(asked)
    stages = (
        lambda: bool(ask(client, next(words))["hits"]),
        lambda: newcomer.asked_of_disk("SELECT total(documents) FROM document_total")[0][0] >= count,
        lambda: newcomer.asked_of_disk("SELECT count(*) FROM whole_document")[0][0] >= count,
    )
    times = []
    began = time.perf_counter()
    client.call(JOIN, JoinRequest(link))
    for is_reached in stages:
        while not is_reached():
            if time.perf_counter() - began > _MOST_SECONDS:
                raise RuntimeError("the notes did not arrive in time")
            time.sleep(_POLL_SECONDS)
        times.append(time.perf_counter() - began)
    times.append(cpu.wait_for_rest(pid_of(newcomer), pause=_REST_SECONDS) - began)
    return FirstDay(*times)
