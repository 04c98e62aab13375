"""A search becomes a question. Anna is Carla's friend, and Chris is only her colleague."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urljoin

import pytest
from playwright.sync_api import Browser, expect

from tests.support.chromium import Visit
from tests.support.chromium import chromium as chromium
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle

pytestmark = pytest.mark.slow


@pytest.fixture
def three(tmp_path: Path) -> Iterator[list[InsideNode]]:
    anna, carla, chris = nodes = [InsideNode(name, tmp_path) for name in ("Anna", "Carla", "Chris")]
    with running(*nodes):
        anna.connect(carla)
        anna.trust(carla)
        carla.trust(anna)
        carla.pkn("team", "new", "works")
        chris.pkn("join", carla.pkn("invite", "--team", "works")["invitation"])
        settle()
        yield nodes


def news(node: InsideNode) -> set[tuple[str, str]]:
    settle()
    return {(line["reason"], line["item"]["title"]) for line in node.pkn("news")["lines"]}


def unanswered(node: InsideNode) -> set[str]:
    return {question["title"] for question in node.pkn("list", "--unanswered")["items"]}


def offers(node: InsideNode, *words: str) -> dict[str, list[str]]:
    lines = (line.partition(": ") for line in node.run("query", *words).stderr.splitlines())
    return {
        label: shlex.split(way[way.index(" ask ") :]) for label, _, way in lines if label.startswith("to ask")
    }


def test_an_empty_search_becomes_a_question_that_names_only_who_may_know(three: list[InsideNode]) -> None:
    anna, carla, chris = three
    assert [*offers(carla, "lathe")] == ["to ask your friends", "to ask works"]
    assert [*offers(chris, "lathe")] == [*offers(carla, "lathe", "--team", "works")] == ["to ask works"]
    assert not offers(carla, "lathe", "--team", "private")
    page = chris.publish("# Chatter\n\nA lathe chatters when its spindle bearing is loose.", "--to", "works")
    settle()
    carla.pkn("edit", page, "--append", "It is loud.")
    news(carla)
    for words, knowing in (("lathe spindle chatter", ["Chris"]), ("my bicycle's chain is loose", [])):
        question = anna.pkn(*offers(anna, words)["to ask your friends"])["id"]
        assert news(carla) == {("question", words)}
        assert [
            person["author_name"] for person in carla.pkn("show", question)["passing"]["may_know"]
        ] == knowing
        assert ("may know" in carla.run("ask", words, "--to", "works").stderr) is bool(knowing)
    for title in ("???", "Why?", '"-lathe', "zqx*", "为什么"):
        question = anna.pkn("ask", title, "--onward")["id"]
        assert news(carla) == {("question", title)}
        assert carla.pkn("show", question)["passing"]["allowed"]


def test_colleagues_hear_of_what_is_addressed_to_them(three: list[InsideNode]) -> None:
    _, carla, chris = three
    question = carla.pkn("ask", "Who has the key?", "--to", "Chris")["id"]
    carla.publish("# Your shift\n\nIt begins at six.", "--to", "Chris")
    carla.publish("# Moths\n\nThey like lamps.", "--to", "public")
    assert news(chris) == {("question", "Who has the key?"), ("published", "Your shift")}
    assert unanswered(chris) == unanswered(carla) == {"Who has the key?"}
    assert "stranger" not in chris.run("show", question).stdout
    answer = chris.pkn("answer", question, "The porter.")["id"]
    assert news(carla) == {("comment", "Who has the key?")}
    assert unanswered(chris) == unanswered(carla) == set()
    assert "The porter." in carla.run("show", question).stdout
    carla.pkn("comment", answer, "Which porter?")
    assert news(chris) == {("comment", "Who has the key?")}


@pytest.mark.needs("chromium")
def test_the_browser_asks_friends_or_a_team(three: list[InsideNode], chromium: Browser) -> None:
    anna, carla, chris = three
    carla.pkn("config", "set", "default_audience", "public")
    page = (visit := Visit(chromium, carla)).page
    for words, link, button, reader in (
        ("lathe", "my friends", "Anna", anna),
        ("kiln", "works", "works", chris),
    ):
        page.goto(urljoin(page.url, f"/search?q={words}"))
        page.get_by_role("link", name=f"Ask {link}").click()
        expect(page.get_by_label("a colleague or a team")).to_be_checked()
        page.get_by_role("button", name=f"Publish for {button}").click()
        page.wait_for_url("**/items/*")
        assert news(reader) == {("question", words)}

    page.goto(urljoin(page.url, "/search?q=salary"))
    page.get_by_role("link", name="Ask works").click()
    page.get_by_label("a colleague or a team").uncheck()
    with page.expect_response(lambda reply: "/drafts" in reply.url and reply.request.method == "POST"):
        page.locator("#title").fill("Is my salary fair?")
    page.reload()
    expect(page.locator("#title")).to_have_value("Is my salary fair?")
    expect(page.get_by_label("a colleague or a team")).not_to_be_checked()
    visit.close()


def test_only_own_texts_are_offered_and_an_enclosure_makes_no_expert(three: list[InsideNode]) -> None:
    anna, carla, _ = three
    words = "A lathe chatters when its spindle is loose."
    carla.publish(f"# Ours\n\n{words}", "--to", "works")
    note = carla.publish(f"# Mine\n\n{words}", "--to", "private")
    question = anna.pkn("ask", "Why does my lathe spindle chatter?")["id"]
    settle()
    carla.pkn("answer", question, "--with", note, "--yes")
    assert news(anna) == {("comment", "Why does my lathe spindle chatter?")}
    assert "Mine" in anna.titles("lathe", "--local") and not anna.pkn("who", "lathe")["people"]
    assert [match["title"] for match in carla.pkn("show", question)["passing"]["notes"]] == ["Mine"]
