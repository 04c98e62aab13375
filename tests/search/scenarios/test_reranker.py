"""Questions with the real reranker: the answer comes first, and all other queries keep their order."""

import shutil

import psutil
import pytest

from pkn_client import Client
from pkn_protocol.control.meaning import RERANKER_FOLDER
from pkn_protocol.control.query import QUERY, QueryRequest
from tests.support.chain import chain as chain
from tests.support.chain import publish, without_leads
from tests.support.harness import running, wait_for
from tests.support.inside_node import InsideNode, settle
from tests.support.models import ANSWER_TIMEOUT, english_model, model_processes, reranker, turn_on_models
from tests.support.page import read_view

pytestmark = [pytest.mark.slow, pytest.mark.needs("model")]

QUESTION = "How long is the database down during a failover?"
FILLER = "".join(
    f"\n\nShelf {number} of the store room holds paper, toner and cables." for number in range(60)
)
AGENDA = f"# Agenda{FILLER}\n\nTopics: lunch, database, parking, failover, holidays, database, failover."
ANSWER = f"# Standby{FILLER}\n\nDuring a failover the database is down for 60 to 120 seconds."
BY_WORDS = ["Agenda", "Standby"]
RERANKED = ["Standby", "Agenda"]


@pytest.fixture(autouse=True)
def _patience_for_a_busy_machine(monkeypatch):
    monkeypatch.setattr(ANSWER_TIMEOUT, 60)


@pytest.fixture
def anna(tmp_path):
    with running(node := InsideNode("Anna", tmp_path)):
        for text in (ANSWER, AGENDA):
            node.publish(text, "--to", "private")
        yield node


def results(person, words=QUESTION, **options):
    """Return every result of a query, in the order in which a screen gets them."""
    request = QueryRequest(words, timeout_ms=30_000, explain=True, **options)
    return [event["result"] for event in person.control.lines(QUERY, request)]


def titles(result):
    return [hit["title"] for hit in result["hits"]]


def is_reranked(person, words, **options):
    return "reranker" in results(person, words, **options)[-1]["hits"][0]["explain"]


def test_the_answer_comes_first_at_every_entrance_and_other_queries_keep_their_order(anna):
    assert titles(results(anna)[-1]) == BY_WORDS
    turn_on_models(anna)
    [result] = results(anna)
    assert titles(result) == RERANKED and result["good"]
    assert "60 to 120 seconds" in result["hits"][0]["passage"]
    assert anna.titles(QUESTION) == RERANKED
    assert anna.titles(QUESTION, "--limit", "1") == RERANKED[:1]
    assert [hit.title for hit in Client(anna.home).query(QUESTION).hits] == RERANKED
    page = read_view(anna, f"/search?q={QUESTION}")
    assert page.text_content().index("120 seconds") < page.text_content().index("parking")
    assert not page.xpath("//*[contains(@class, 'weaker')]")
    assert not results(anna, "Who has painted the database failover green?")[-1]["good"]

    for words in (
        "database failover",
        "parking failover holidays database",
        '"failover holidays database failover"',
    ):
        assert not is_reranked(anna, words), words
    assert not is_reranked(anna, f"{QUESTION} sort:newest")
    assert not is_reranked(anna, QUESTION, words_only=True)
    pasted = "lunch, database, parking, failover"
    by_words, with_models = (results(anna, pasted, words_only=only)[-1] for only in (True, False))
    assert [hit["explain"]["text"] for hit in with_models["hits"]] == pytest.approx(
        [hit["explain"]["text"] for hit in by_words["hits"]]
    )


def test_a_late_reranker_leaves_the_order_and_says_so(anna, monkeypatch):
    turn_on_models(anna)
    assert is_reranked(anna, "Who tells the database failover jokes?")
    [process] = model_processes("rerank")
    monkeypatch.setattr(ANSWER_TIMEOUT, 3)
    process.suspend()
    try:
        [result] = results(anna)
    finally:
        process.resume()
    assert len(result["hits"]) == 2 and not result["reranked"]
    assert "without the reranker: the model did not answer in time" in result["meaning_problem"]
    wait_for("the late reply", lambda: is_reranked(anna, QUESTION))


def test_a_folder_holds_both_models_and_each_is_converted_once(anna, tmp_path):
    folder = shutil.copytree(english_model(), tmp_path / "both")
    turn_on_models(anna, model=folder)
    assert anna.pkn("status")["meaning"]["lacks_reranker"]
    assert not is_reranked(anna, QUESTION) and not results(anna)[-1]["meaning_problem"]

    shutil.copytree(english_model(), folder / RERANKER_FOLDER)
    turn_on_models(anna, model=folder)
    assert "ordered without the reranker" in str(anna.pkn("status")["alerts"])
    assert "without the reranker" in anna.run("config", "set", "meaning", str(folder)).stderr
    shutil.rmtree(folder / RERANKER_FOLDER)
    shutil.copytree(reranker(), folder / RERANKER_FOLDER)
    turn_on_models(anna, model=folder)
    assert titles(results(anna)[-1]) == RERANKED

    embedding, reranking = sorted(anna.home.glob("models/*/*/model.bin"))
    converted_at = embedding.stat().st_mtime_ns
    processes = [*model_processes("embed"), *model_processes("rerank")]
    for process in processes:
        process.kill()
    psutil.wait_procs(processes)
    reranking.write_bytes(b"cut")
    assert is_reranked(anna, "For how long does a failover stop the database?")
    assert embedding.stat().st_mtime_ns == converted_at
    anna.pkn("config", "set", "meaning", "off")
    settle()
    assert not [*anna.home.glob("models/*")]


@pytest.mark.parametrize(
    ("steps_to_answer", "steps_to_agenda", "expected"),
    [
        pytest.param(1, 3, RERANKED, id="a friend's answer rises"),
        pytest.param(3, 1, BY_WORDS, id="a forwarded passage lifts nothing"),
    ],
)
def test_only_a_proven_passage_lifts_a_hit(chain, steps_to_answer, steps_to_agenda, expected):
    anna, _, bea, _ = chain
    # Otherwise Anna's friend keeps Dora's texts, and quotes them herself.
    without_leads(bea)
    publish(chain[steps_to_answer], ANSWER)
    publish(chain[steps_to_agenda], AGENDA)
    assert titles(results(anna)[-1]) == BY_WORDS
    turn_on_models(anna)
    *earlier, final = results(anna)
    assert titles(final) == expected and final["good"]
    assert all("reranker" in hit["explain"] for result in earlier for hit in result["hits"])


def test_the_english_model_leaves_other_languages_alone(anna):
    for text in (
        "# Дача\n\nВ мае нужно починить крышу на даче и покрасить забор.",
        "# Врач\n\nПриём у стоматолога во вторник в девять утра, в новой клинике.",
        "# Steuer\n\nDie Erklärung muss bis Ende April abgegeben werden, und die Belege liegen im Ordner.",
        "# Reifen\n\nDie Winterreifen werden im Oktober gewechselt, und sie liegen in der Garage.",
    ):
        anna.publish(text, "--to", "private")
    turn_on_models(anna)
    for words in ("рецепт шоколадного торта", "Rezept für Schokoladenkuchen", "Schokoladenkuchen"):
        assert titles(results(anna, words)[-1]) == [], words
    for words in ("когда нужно починить крышу в клинике", "Wo liegen die Belege für die Reifen?", "liegen"):
        by_words, with_models = (results(anna, words, words_only=only)[-1] for only in (True, False))
        assert len(by_words["hits"]) == 2 and titles(with_models) == titles(by_words), words
