"""A question is found by a word of its answer until that is taken back."""

from __future__ import annotations

from functools import partial
from pathlib import Path

from tests.support.harness import Node, running, trust_each_other, wait_for

QUESTION = "Why do golf balls have dimples?"


def test_a_question_is_found_by_its_answer_until_that_is_taken_back(tmp_path: Path) -> None:
    anna, bruno, chiara = (Node(name, tmp_path) for name in ("Anna", "Bruno", "Chiara"))
    with running(anna, bruno, chiara):
        trust_each_other(anna, bruno)
        bruno.connect(anna)
        anna.pkn("vouch", "Bruno")
        chiara.connect(anna)
        # To people whom she does not know Anna passes on nothing that others wrote.
        trust_each_other(anna, chiara)
        question = anna.pkn("ask", QUESTION, "--to", "public")["id"]
        for node in (bruno, chiara):
            wait_for(f"the question to come to {node.name}", partial(_holds_question, node, "dimples"))
        assert chiara.titles("turbulent") == []
        answer = bruno.pkn("answer", question, "The turbulent air stays close to the ball.")["id"]

        for node in (anna, chiara):
            wait_for(f"{node.name} to find the question", partial(_holds_question, node, "turbulence"))
        [hit] = chiara.query("turbulence")
        [remark] = hit["remarks"]
        assert (remark["id"], remark["author"], remark["distance"]) == (answer, bruno.id, 2)
        [mark] = remark["marks"]
        assert remark["passage"][mark["start"] : mark["end"]] == "turbulent"
        assert "The **turbulent** air" in chiara.run("query", "turbulence").stdout
        wait_for("the news", lambda: anna.pkn("news", "--peek")["lines"] != [])
        [line] = anna.pkn("news", "--peek")["lines"]
        assert (line["reason"], line["remark"], line["item"]["title"]) == ("comment", "answer", QUESTION)
        assert f"Bruno answered {QUESTION}: The turbulent air" in anna.run("news").stdout

        bruno.pkn("retract", answer, "--yes")
        for node in (anna, bruno, chiara):
            wait_for(f"{node.name} to find nothing", partial(_finds_nothing, node, "turbulence"))
            assert node.titles("dimples") == [QUESTION]
        assert anna.pkn("news", "--peek")["lines"] == []


def _holds_question(node: Node, word: str) -> bool:
    return node.titles(word, "--local") == [QUESTION]


def _finds_nothing(node: Node, word: str) -> bool:
    return node.titles(word) == []
