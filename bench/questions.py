"""A replay of real questions through a go-between, and the CPU time of her list of questions.

`PKN_BENCH_QUESTIONS` names collections as for `may_know`. Each site in them has one expert, who is Carla's
friend and keeps the answers in private notes. She shares a few other answers of that site with her friends.
Anna asks her team in the collections' order. Carla reads her hint, and then passes the question to the right
expert, whose note Anna keeps. Olga has the same team and friends as Carla, and runs release 0.8.0.
"""

from __future__ import annotations

import os
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import pkn_client
from bench import documents
from bench.daemons import cpu_seconds, import_folder, wait_until_idle
from bench.report import Figure, Skipped, median_of
from bench.sizes import sized
from bench.visitor import Visitor
from pkn_protocol.control.enclosures import ENCLOSE, PREVIEW_ENCLOSURE, EncloseRequest, PreviewRequest
from pkn_protocol.control.items import PUBLISH, ItemDetail, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.questions import KEEP, KeepRequest
from pkn_protocol.control.remarks import SHARE, ShareRequest
from tests.support.harness import Node, running, wait_for
from tests.support.released import ReleasedNode

_ROUNDS = sized(2, 24, 100)
"""Each round asks one question of each site."""
_SHARED_NOTES = sized(3, 20, 20)
_WAITING_QUESTIONS = sized(10, 300, 300)
_VIEWS = sized(1, 7, 15)
_TEAM = "works"


class _Topic(NamedTuple):
    question: str
    answer: str


def run() -> Iterator[Figure]:
    folders = [Path(name) for name in os.environ.get("PKN_BENCH_QUESTIONS", "").split(os.pathsep) if name]
    if not folders:
        raise Skipped("PKN_BENCH_QUESTIONS names no folder")
    topics_by_site = _read_topics(folders)
    with TemporaryDirectory(prefix="pkn-bench-") as temporary:
        folder = Path(temporary)
        anna = Node("Anna", folder)
        carla = Node("Carla", folder)
        olga = ReleasedNode("Olga", folder, "0.8.0")
        experts = {Node(site, folder): topics for site, topics in topics_by_site.items()}
        with running(anna, carla, olga, *experts):
            _arrange(folder, anna, (carla, olga), experts)
            yield from _replay(anna, carla, olga, experts)
            for expert in experts:
                expert.stop()
            unasked = chain.from_iterable(topics[_ROUNDS:-_SHARED_NOTES] for topics in experts.values())
            yield from _measure_views(anna, carla, olga, list(islice(unasked, _WAITING_QUESTIONS)))


def _read_topics(folders: Sequence[Path]) -> dict[str, list[_Topic]]:
    """Take each answer once, with its first question. A prefix of the answers' ids names their site."""
    topics_by_site = defaultdict[str, dict[str, _Topic]](dict)
    for collection in map(documents.collection_in, folders):
        for number, question in collection.queries.items():
            for name in islice(collection.grades.get(number, {}), 1):
                site = name.rpartition("-")[0] or collection.name
                topics_by_site[site].setdefault(name, _Topic(question, collection.documents[name]))
    return {site: list(topics.values()) for site, topics in topics_by_site.items()}


def _arrange(
    folder: Path, anna: Node, colleagues: Sequence[Node], experts: Mapping[Node, Sequence[_Topic]]
) -> None:
    anna.pkn("team", "new", _TEAM)
    link = anna.pkn("invite", "--team", _TEAM)["invitation"]
    for colleague in colleagues:
        colleague.pkn("join", link)
        for expert in experts:
            expert.pkn("join", colleague.pkn("invite")["invitation"])
    for expert, topics in experts.items():
        shared = {str(number): topic.answer for number, topic in enumerate(topics[-_SHARED_NOTES:])}
        documents.write_folder(folder / f"shared by {expert.name}", shared)
        import_folder(expert, folder / f"shared by {expert.name}")
    for colleague in colleagues:
        wait_until_idle(colleague)


def _replay(
    anna: Node, carla: Node, olga: Node, experts: Mapping[Node, Sequence[_Topic]]
) -> Iterator[Figure]:
    outcomes = {carla: list[str](), olga: list[str]()}
    for number in range(_ROUNDS):
        questions = {expert: _ask(anna, topics[number].question) for expert, topics in experts.items()}
        referrals = {}
        for expert, question in questions.items():
            for colleague, colleagues_outcomes in outcomes.items():
                colleagues_outcomes.append(_judge_hint(_wait_for_item(colleague, question), expert))
            referrals[expert] = carla.control.call(
                SHARE.of(question), ShareRequest(expert.id, onward=True)
            ).id
        for expert, referral in referrals.items():
            _send_note(expert, referral, experts[expert][number].answer)
        for question in questions.values():
            _keep_note(anna, (carla, olga), question)
    total = len(outcomes[carla])
    for part, start in (("all", 0), ("the second half of", total // 2)):
        ours, theirs = (Counter(colleagues_outcomes[start:]) for colleagues_outcomes in outcomes.values())
        for outcome in ("right", "wrong", "absent"):
            name = f"first hint {outcome}, in {part} {total} questions"
            yield Figure(name, ours[outcome], "", beside=("0.8.0", theirs[outcome]))


def _ask(anna: Node, text: str) -> str:
    request = PublishRequest(text=text, kind=Kind.QUESTION, audience=_TEAM, onward=True)
    return anna.control.call(PUBLISH, request).item


def _judge_hint(question: ItemDetail, expert: Node) -> str:
    if question.passing is None or not question.passing.may_know:
        return "absent"
    return "right" if question.passing.may_know[0].author == expert.id else "wrong"


def _send_note(expert: Node, referral: str, answer: str) -> None:
    _wait_for_item(expert, referral)
    note = expert.control.publish(f"# {answer}", to="private").item
    preview = expert.control.call(PREVIEW_ENCLOSURE.of(referral), PreviewRequest(note))
    expert.control.call(ENCLOSE.of(referral), EncloseRequest(preview.text, for_readers=True, note=note))


def _keep_note(anna: Node, colleagues: Sequence[Node], question: str) -> None:
    def find_answers(node: Node, *, is_kept: bool) -> list[str]:
        notes = ((comment.id, comment.note) for comment in node.control.show(question).comments)
        return [answer for answer, note in notes if note and (note.kept if is_kept else note.can_keep)]

    wait_for("the note", lambda: bool(find_answers(anna, is_kept=False)))
    anna.control.call(KEEP.of(find_answers(anna, is_kept=False)[0]), KeepRequest())
    wait_for("the kept note", lambda: all(find_answers(colleague, is_kept=True) for colleague in colleagues))


def _wait_for_item(node: Node, item: str) -> ItemDetail:
    def has_arrived() -> bool:
        try:
            node.control.history(item)
        except pkn_client.Error:
            return False
        return True

    wait_for(f"a question at {node.name}", has_arrived)
    return node.control.show(item)


def _measure_views(anna: Node, carla: Node, olga: Node, topics: Sequence[_Topic]) -> Iterator[Figure]:
    questions = [_ask(anna, topic.question) for topic in topics]
    for node, release in ((carla, "this release"), (olga, "0.8.0")):
        _wait_for_item(node, questions[-1])
        site, entrance, token = node.pkn("web", "--no-browser")["url"].partition("/enter/")
        visitor = Visitor(site)
        visitor.load(entrance + token)
        wait_until_idle(node)
        name = f"with {len(questions)} waiting questions, {release}"
        yield Figure(f"first view of Questions {name}", _view_ms(node, visitor, "/questions"), "ms of CPU")
        turns = [[_view_ms(node, visitor, path) for path in ("/questions", "/")] for _ in range(_VIEWS)]
        times, home_times = zip(*turns, strict=True)
        yield median_of(f"repeated view of Questions {name}", times, "ms of CPU", "Home", home_times)


def _view_ms(node: Node, visitor: Visitor, path: str) -> float:
    before = cpu_seconds(node)
    visitor.load(path, expecting="Questions")
    return 1000 * (cpu_seconds(node) - before)
