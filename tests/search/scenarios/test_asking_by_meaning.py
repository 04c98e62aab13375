"""Questions in other words than the notes: suggestions and far results with the real English model."""

import asyncio
import re
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urljoin

import pytest
from playwright.sync_api import expect

from pkn_protocol.control.news import FOLLOW_NEWS, NEWS
from pkn_protocol.control.query import QUERY, QueryRequest
from pknd.formats.embedding.clients import Embedder
from pknd.storage.store.settings import RERANKER_UNASKED
from tests.support.chain import chain as chain
from tests.support.chain import publish, run
from tests.support.chain import short_chain as short_chain
from tests.support.chromium import Visit
from tests.support.chromium import chromium as chromium
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.models import ANSWER_TIMEOUT, english_model, turn_on_models
from tests.support.page import read_view
from tests.support.screens import terminal_rows

pytestmark = [pytest.mark.slow, pytest.mark.needs("model")]

LEAVE = "How many days off do employees get each year?"
PAID = "How much paid vacation does the staff usually have?"
VACATION = "# Vacation\n\nEach employee has five weeks of paid leave."
SEEDS = "# Seeds\n\nMany seeds of lettuce sprout within days."
BY_WORDS, BY_MEANING = ["Seeds", "Vacation"], ["Vacation", "Seeds"]


@pytest.fixture(autouse=True)
def _patience_for_a_busy_machine(monkeypatch):
    monkeypatch.setattr(ANSWER_TIMEOUT, 60)


@pytest.fixture
def embedded(monkeypatch):
    """Collect the titles that any daemon's model gets."""
    titles: list[str] = []
    embed = Embedder.embed

    def noting(self, texts):
        titles.extend(title for title, *_ in texts if title)
        return embed(self, texts)

    monkeypatch.setattr(Embedder, "embed", noting)
    return titles


@pytest.fixture
def anna(tmp_path):
    with running(node := InsideNode("Anna", tmp_path)):
        yield node


def reasons(person):
    settle()
    return {line["item"]["title"]: line["reason"] for line in person.control.json(NEWS)["lines"]}


def test_suggestions_and_news_are_renewed_when_the_vectors_are_ready(short_chain):
    anna, carla, bea = short_chain
    publish(bea, VACATION)
    publish(bea, "# Drucker\n\nDer Drucker im zweiten Stock braucht neuen Toner, und das Papier fehlt.")
    question = anna.pkn("ask", PAID, "--to", "public")["id"]
    german = anna.pkn("ask", "Wie viele Wochen bezahlten Urlaub hat ein Mitarbeiter?", "--to", "public")["id"]
    toner = anna.pkn("ask", "Wo ist der Toner für den Drucker?", "--to", "public")["id"]
    assert reasons(carla)[PAID] == "published"

    def suggested(item):
        passing = carla.pkn("show", item)["passing"]
        return [note["title"] for note in (*passing["because"], *passing["notes"])]

    assert suggested(question) == []
    following = carla.control.lines(FOLLOW_NEWS)
    next(following)
    turn_on_models(carla)
    update = ThreadPoolExecutor(1).submit(next, following).result(timeout=30)
    following.close()
    assert PAID in [line["item"]["title"] for line in update["news"]["lines"]]
    assert reasons(carla)[PAID] == "question"
    assert suggested(question) == ["Vacation"]
    assert (suggested(german), suggested(toner)) == ([], ["Drucker"])
    assert 'may know the answer: Bea (wrote "Vacation")' in carla.run("ask", PAID, "--to", "public").stderr

    later = "How long are the paid holidays of our employees?"
    anna.pkn("ask", later, "--to", "public")
    anna.pkn("ask", "Which oil is good for my bicycle chain?", "--to", "public")
    assert reasons(carla)[later] == "question"
    assert reasons(carla)["Which oil is good for my bicycle chain?"] == "published"
    carla.publish(VACATION.replace("Vacation", "Paid vacation"), "--to", "private")
    settle()
    assert suggested(question) == ["Vacation", "Paid vacation"]


@pytest.mark.parametrize("steps", [2, 3])
def test_far_results_are_ordered_by_meaning(chain, embedded, steps):
    anna, holder = chain[0], chain[steps]
    publish(holder, VACATION)
    publish(holder, SEEDS)
    turn_on_models(anna)

    def results(**options):
        events = anna.control.lines(QUERY, QueryRequest(LEAVE, timeout_ms=30_000, **options))
        return [
            (event["result"]["ordering"], [hit["title"] for hit in event["result"]["hits"]])
            for event in events
        ]

    assert results(words_only=True)[-1] == (False, BY_WORDS)
    assert not embedded
    assert [result for result in results() if result[1]][-1:] == [(False, BY_MEANING)]
    assert not any(is_ordering for is_ordering, _ in results())
    assert results(limit=1)[-1] == (False, ["Vacation"])
    assert sorted(embedded) == BY_WORDS
    assert anna.asked_of_disk("SELECT count(*) FROM embedding") == [(0,)]
    [first, _] = anna.query(LEAVE, "--explain", "--timeout", "30")
    assert sum(first["text_parts"].values()) == pytest.approx(first["explain"]["text"])
    # Without the reranker, the order by words comes first.
    turn_on_models(anna, model=english_model())
    assert results()[-2:] == [(True, BY_WORDS), (False, BY_MEANING)]


def test_the_browser_orders_far_results_and_can_ask_the_peers_again(short_chain, chromium, monkeypatch):
    anna, _, bea = short_chain
    publish(bea, VACATION)
    publish(bea, SEEDS)
    turn_on_models(anna)
    asked = []

    async def silent(env, connection, ask, **_):
        asked.append(ask)
        await asyncio.Event().wait()
        yield

    monkeypatch.setattr("pknd.search.peers.waiting.ask_peer", silent)
    visit = Visit(chromium, anna)
    page = visit.page
    page.goto(urljoin(page.url, f"/search?q={LEAVE}&wait=1"))
    expect(page.locator(".results > li")).to_contain_text(BY_MEANING)
    assert len(asked) == 1
    page.get_by_role("link", name="Wait longer").click()
    expect(page.get_by_role("link", name="Wait longer")).to_have_attribute("href", re.compile("wait=4"))
    assert len(asked) == 2
    visit.close()


@pytest.mark.parametrize("answer", ["english", "off"])
def test_a_user_who_has_a_model_is_asked_once_for_the_reranker(anna, chromium, monkeypatch, answer):
    monkeypatch.setattr("pkn_cli.output.meaning.is_terminal", lambda _: True)
    turn_on_models(anna)
    run(anna.inside.env.store.write(lambda db: RERANKER_UNASKED.put(db, b"")))
    line = "pkn config set meaning english (downloads 92 MB from Hugging Face"
    assert line in " ".join(anna.run("status").stdout.split())
    visit = Visit(chromium, anna)
    offer = visit.page.locator("#model-offer")
    expect(offer).to_contain_text("92 MB")
    with visit.page.expect_response("**/meaning/offer"):
        offer.locator(f"button[value={answer}]").click()
    visit.close()
    state = anna.pkn("status")["meaning"]
    assert (state["model"], state["lacks_reranker"]) == ("english", answer == "off")
    assert not read_view(anna, "/").xpath("//*[@id='model-offer']")
    assert "config set" not in " ".join(terminal_rows(anna, "query", LEAVE))
    assert bool(read_view(anna, "/meaning").xpath("//*[@id='model-offer']")) == (answer == "off")
