"""How soon two own machines have each other's changes: from the dial to the last hit and petname."""

from __future__ import annotations

import os
import tempfile
import time
from pathlib import Path
from statistics import median

from bench.daemons import ask, cpu_seconds, import_folder, wait_until_idle
from bench.report import Figure
from pkn_protocol.control.people import CONNECT, ConnectRequest
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.signing import Ed25519Key
from tests.support.harness import Node, running, wait_for

ROUNDS, HELD, NEW = 7, 1000, 20
LIMIT_MS = 1000


def run() -> list[Figure]:
    with tempfile.TemporaryDirectory(prefix="pkn-bench-") as temporary:
        folder = Path(temporary)
        desk, laptop = Node("Anna", folder / "desk"), Node("Anna", folder / "laptop")
        (folder / "notes").mkdir()
        for number in range(HELD):
            (folder / "notes" / f"{number}.md").write_text(f"# Note {number}\n\nAbout thing{number}.\n")
        with running(desk):
            import_folder(desk, folder / "notes", "private")
            invitation = desk.pkn("device", "invite")["invitation"]
            laptop.pkn("up", "--join", invitation, "--listen", "127.0.0.1:0", "--no-mdns")
            try:
                complete = "SELECT count(*) FROM payload WHERE complete"
                wait_for("all contents", lambda: laptop.asked_of_disk(complete) == [(HELD,)], seconds=300)
            finally:
                laptop.run("down")
        times, cpu = zip(*(_meeting(desk, laptop, number) for number in range(ROUNDS)), strict=True)
    name, details = "two own machines in step after meeting", {"cpu_ms": median(cpu)}
    return [Figure(name, median(times), "ms", LIMIT_MS, samples=list(times), details=details)]


def _meeting(desk: Node, laptop: Node, number: int) -> tuple[float, float]:
    """Return the milliseconds that a meeting takes, and the CPU time of both daemons."""
    # Both listen on new ports, so they stay apart until one is told where the other is.
    with running(desk, laptop):
        word = f"round{number}x"
        for node in (desk, laptop):
            person = did_key(AuthorId(Ed25519Key.from_seed(os.urandom(32)).public))
            node.pkn("trust", person, f"Friend {person[-8:]}", "--yes")
            for note in range(NEW):
                node.control.publish(f"{word} {person} {note}", to=("private", "trusted")[note % 2])
            ask(node.control, word)
            wait_until_idle(node)

        def has_all(node: Node) -> bool:
            counts = "SELECT count(petname) FROM person UNION ALL SELECT count(*) FROM payload"
            return node.asked_of_disk(counts) == [(2 * (number + 1),), (HELD + 2 * NEW * (number + 1),)]

        address = desk.address
        if desk.online():
            raise RuntimeError("the machines met too early")
        began, used = time.perf_counter(), cpu_seconds(desk) + cpu_seconds(laptop)
        laptop.control.json(CONNECT, ConnectRequest(address=address))
        wait_for("the changes", lambda: has_all(desk) and has_all(laptop))
        for node in (desk, laptop):
            if len(ask(node.control, word, each=True, limit=2 * NEW)["hits"]) != 2 * NEW:
                raise RuntimeError("an item is held and not found")
        return (time.perf_counter() - began) * 1000, (cpu_seconds(desk) + cpu_seconds(laptop) - used) * 1000
