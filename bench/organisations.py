"""Twelve real daemons in three organisations: quality, opening and time of queries beyond one's friends.

Colleagues trust each other. One friendship joins each two organisations, over a line with a round trip of
40 ms. Nobody vouches, so each person holds a third of the summaries, and all notes are within three steps.
A collection is dealt by chance, and people ask its questions in turn. Then each asker opens every result.
"""

from __future__ import annotations

import heapq
import random
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from itertools import combinations, cycle
from pathlib import Path
from statistics import mean, median

import psutil

from bench.daemons import client_of, cpu_seconds, import_folder, pid_of, wait_until_idle
from bench.delay_line import delay_line
from bench.documents import Collection, collections, write_folder
from bench.relevance import central_scores, ndcg
from bench.report import Figure
from pkn_protocol.control.people import CONNECT, TRUST, ConnectRequest
from pkn_protocol.control.query import QUERY, QueryRequest, QueryResult
from pkn_protocol.control.status import STATUS
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId
from pkn_protocol.search.fanout import AskPeer, FanOut
from pkn_protocol.search.patience import PeerCandidate
from tests.support.harness import Node, running, wait_for

SITES, STAFF, RTT_MS = 3, 4, 40.0
NEEDED_MS = 2 * RTT_MS
"""A query crosses one line on each way: a round trip for the answer, and one for its records."""
_SIMULATED, _WORK_MS = 32, 15.0


@dataclass(frozen=True, slots=True)
class Measured:
    quality: float
    listed: int
    opened: int
    open_ms: float
    results: Sequence[QueryResult]
    cpu_ms: float
    """Of all daemons, for one query. They share this machine's cores."""
    frozen: Sequence[QueryResult]


def run() -> list[Figure]:
    asked, ratio = simulate()
    figures = [Figure(f"{_SIMULATED} simulated friends, {asked} asked", ratio, "× its round trips")]
    for held in collections():
        found = measure(held)
        took = median(one.elapsed_ms for one in found.results)
        figures += [
            Figure(held.name, found.quality, "× central nDCG@10"),
            Figure("… results that open", found.opened, f"of {found.listed}"),
            Figure("… opening one through a friend, median", found.open_ms, "ms"),
            Figure("… complete", sum(one.complete for one in found.results), f"of {len(found.results)}"),
            Figure("… until complete, median", took, "ms"),
            Figure(f"… beside {NEEDED_MS:.0f} ms", took / NEEDED_MS, "× its round trips"),
            Figure("… CPU time of all daemons", found.cpu_ms, "ms a query"),
            Figure("… a friend is frozen: first query", found.frozen[0].elapsed_ms, "ms"),
            Figure("… later ones, median", median(one.elapsed_ms for one in found.frozen[1:]), "ms"),
        ]
    return figures


def measure(held: Collection, staff: int = STAFF) -> Measured:
    with (
        tempfile.TemporaryDirectory(prefix="pkn-bench-") as folder,
        _dealt(held, staff, Path(folder)) as nodes,
    ):
        turns = list(zip(held.queries, cycle(nodes)))
        before = sum(map(cpu_seconds, nodes))
        results = [_ask(node, held.queries[number]) for number, node in turns]
        cpu_ms = (sum(map(cpu_seconds, nodes)) - before) * 1000 / len(turns)
        scores, opened, waits = [], 0, []
        for (number, node), result in zip(turns, results, strict=True):
            names = []
            for hit in result.hits:
                began = time.perf_counter()
                shown = client_of(node).show(hit.item)
                waits += [(time.perf_counter() - began) * 1000] if hit.through else []
                names.append(str(shown.name).removesuffix(".md"))
                opened += shown.text == next(Path(folder).glob(f"[0-9]*/**/{shown.name}")).read_text()
            scores.append(ndcg(names, held.grades.get(number, {})))
        friend = psutil.Process(pid_of(nodes[1]))
        friend.suspend()
        try:
            frozen = [_ask(nodes[0], text) for text in list(held.queries.values())[:10]]
        finally:
            friend.resume()
    quality, listed = mean(scores) / mean(central_scores(held)), sum(len(one.hits) for one in results)
    return Measured(quality, listed, opened, median(waits), results, cpu_ms, frozen)


def simulate() -> tuple[int, float]:
    """Ask friends who all know other people, in virtual time, with a line to each and one behind each."""
    devices = [DeviceId(bytes([number]) * 32) for number in range(_SIMULATED)]
    fan, now, coming = FanOut(10, {}), 0.0, list[tuple[float, DeviceId, bool]]()
    effects = fan.start(
        [PeerCandidate(one, AuthorId(one), 1, 0, True, RTT_MS, beyond=True) for one in devices], now
    )
    while not fan.finished:
        for ask in (one for one in effects if isinstance(one, AskPeer)):
            heapq.heappush(coming, (now + NEEDED_MS + _WORK_MS, ask.device, ask.budget.nodes > 0))
        now, device, more = heapq.heappop(coming)
        if more:
            heapq.heappush(coming, (now + NEEDED_MS + _WORK_MS, device, False))
        effects = fan.answered(device, {Cid(device): now}, now, more=more)
    return fan.asked, now / (2 * NEEDED_MS)


def _ask(node: Node, question: str) -> QueryResult:
    # A judged question is words alone: its quotation marks and dashes are prose.
    return client_of(node).call(QUERY, QueryRequest(question.replace('"', " ").replace(" -", " "), each=True))


@contextmanager
def _dealt(held: Collection, staff: int, folder: Path) -> Iterator[list[Node]]:
    nodes = [Node(f"Person{number}", folder) for number in range(SITES * staff)]
    order = random.Random(1).sample(list(held.documents), len(held.documents))
    sites = [nodes[start : start + staff] for start in range(0, len(nodes), staff)]
    between = [(site[0], sites[(number + 1) % SITES][1]) for number, site in enumerate(sites)]
    ties = [*(pair for site in sites for pair in combinations(site, 2)), *between]
    with ExitStack() as lines, running(*nodes):
        for number, node in enumerate(nodes):
            write_folder(
                folder / f"{number}", {name: held.documents[name] for name in order[number :: len(nodes)]}
            )
            import_folder(node, folder / f"{number}", "public")
        status = {node: node.control.call(STATUS) for node in nodes}
        for one, other in ties:
            address = status[other].listen[0]
            if (one, other) in between:
                address = lines.enter_context(delay_line(address, RTT_MS / 2000))
            one.control.call(CONNECT, ConnectRequest(address=address))
            one.control.call(TRUST.of(status[other].id))
            other.control.call(TRUST.of(status[one].id))
        due = {
            node: sum(status[one].items for one in {one for tie in ties if node in tie for one in tie})
            for node in nodes
        }
        wait_for(
            "all summaries",
            lambda: all(one.control.call(STATUS).items >= due[one] for one in nodes),
            seconds=300,
        )
        for node in nodes:
            wait_until_idle(node)
        yield nodes
