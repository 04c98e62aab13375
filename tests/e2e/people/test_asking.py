"""A search becomes a question. Anna is Carla's friend, and Chris is only her colleague."""

import re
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


def offers(person: InsideNode, *words: str) -> dict[str, list[str]]:
    """Map each audience that a search offers to ask to the words of the command that does."""
    advice = re.search(r"a question: .*? (ask .*?) (--to .*)", person.run("query", *words).stderr)
    if advice is None:
        return {}
    return {name: [*shlex.split(advice[1]), "--to", name] for name in re.findall(r"--to (\w+)", advice[2])}


def test_an_empty_search_becomes_a_question_that_names_only_who_may_know(three: list[InsideNode]) -> None:
    anna, carla, chris = three
    assert [*offers(carla, "lathe")] == ["trusted", "works"]
    assert [*offers(chris, "lathe")] == [*offers(carla, "lathe", "--team", "works")] == ["works"]
    assert not offers(carla, "lathe", "--team", "private")
    page = chris.publish("# Chatter\n\nA lathe chatters when its spindle bearing is loose.", "--to", "works")
    settle()
    carla.pkn("edit", page, "--append", "It is loud.")
    news(carla)
    for words, knowing in (("lathe spindle chatter", ["Chris"]), ("my bicycle's chain is loose", [])):
        question = anna.pkn(*offers(anna, words)["trusted"], "--onward")["id"]
        assert news(carla) == {("question", words)}
        assert [
            person["author_name"] for person in carla.pkn("show", question)["passing"]["may_know"]
        ] == knowing
        assert ("may know" in carla.run("ask", words, "--to", "works").stderr) is bool(knowing)
    for title in ("???", "Why?", '"-lathe', "zqx*", "为什么"):
        question = anna.pkn("ask", title, "--onward")["id"]
        assert news(carla) == {("question", title)}
        assert carla.pkn("show", question)["passing"]["allowed"]


def test_a_search_with_poor_results_offers_the_question_and_passing_on_can_be_allowed_later(three) -> None:
    anna, carla, _ = three
    note = anna.publish("# Holiday\n\nI saw a lathe in a museum.", "--to", "private")
    assert not offers(anna, "lathe")
    assert [*offers(anna, "lathe", "chuck")] == ["trusted"]
    question = anna.pkn("ask", "Who has a lathe?")["id"]
    settle()
    assert not carla.pkn("show", question)["passing"]["allowed"]
    assert carla.run("edit", question, "--onward").returncode != 0
    assert anna.run("edit", note, "--onward").returncode != 0
    anna.pkn("edit", question, "--onward")
    anna.pkn("edit", question, "--append", "A small one will do.")
    settle()
    assert carla.pkn("share", question, "--to", "works", "--onward")["kind"] == "question"


def test_a_solved_question_comes_first_and_is_named_to_the_next_asker(three) -> None:
    _, carla, chris = three
    words = "How do I reset the label printer?"
    solved = carla.pkn("ask", words, "--to", "works")["id"]
    settle()
    answer = chris.pkn("answer", solved, "Hold the feed button.")["id"]
    assert "solved" not in chris.run("ask", words, "--to", "works").stderr
    settle()
    carla.pkn("comment", answer, "--solved")
    settle()
    told = chris.run("ask", "Who can reset our label printer?", "--to", "works").stderr
    assert f'a similar question is solved: "{words}"' in told
    assert "solved" not in chris.run("ask", "Who can label the cables?", "--to", "works").stderr
    hits = chris.query("reset label printer")
    assert hits[0]["item"] == solved
    assert [hit["title"] for hit in hits].count(words) == 2


def test_a_note_is_chosen_by_some_of_its_words(three, chromium: Browser) -> None:
    anna, carla, _ = three
    carla.publish("# Insulation tests\n\nUse a megohmmeter [1][[Meters]].", "--to", "private")
    carla.publish("# Our insulation\n\nThe megohmmeter is in the shed.", "--to", "works")
    carla.publish("# Holiday\n\nThe coast.", "--to", "private")
    question = anna.pkn("ask", "Why does my kettle trip the fuse?")["id"]
    settle()
    page = (visit := Visit(chromium, carla)).page
    readers = page.get_by_text("Anna and Chris can see your words. Their")
    page.goto(urljoin(page.url, "/"))
    field = page.locator("#ask [name=q]")
    expect(readers).to_be_hidden()
    field.fill("insulation")
    expect(page.locator(".live")).to_contain_text("Insulation tests")
    expect(readers).to_be_in_viewport()
    page.get_by_label("Where to search").select_option(label="Only this computer")
    expect(readers).to_be_hidden()
    expect(page.locator(".live")).to_contain_text("Enter asks no other computer.")
    field.press("Enter")
    page.wait_for_url("**/search?*only=here*")
    page.goto(urljoin(page.url, f"/items/{question}"))
    page.get_by_text("Answer with one of your notes").click()
    notes = page.locator("#note-finder li a > span")
    expect(notes).to_have_text(["Holiday", "Our insulation", "Insulation tests"])
    page.keyboard.type("tests megohm")
    expect(notes).to_have_text(["Insulation tests", "Our insulation"])
    notes.first.click()
    page.get_by_role("button", name="Send for Anna only").click()
    page.wait_for_url(f"**/items/{question}*")
    settle()
    assert "Insulation tests" in anna.titles("megohmmeter", "--local")
    visit.close()


def test_colleagues_hear_of_what_is_addressed_to_them(three: list[InsideNode]) -> None:
    _, carla, chris = three
    question = carla.pkn("ask", "Who has the key?", "--to", "Chris")["id"]
    carla.publish("# Your shift\n\nIt begins at six.", "--to", "Chris")
    carla.publish("# Moths\n\nThey like lamps.", "--to", "public")
    assert news(chris) == {("question", "Who has the key?"), ("addressed", "Your shift")}
    assert unanswered(chris) == unanswered(carla) == {"Who has the key?"}
    assert "stranger" not in chris.run("show", question).stdout
    answer = chris.pkn("answer", question, "The porter.")["id"]
    assert news(carla) == {("answer", "Who has the key?")}
    assert unanswered(chris) == unanswered(carla) == set()
    assert "The porter." in carla.run("show", question).stdout
    carla.pkn("comment", answer, "Which porter?")
    assert news(chris) == {("answer", "Who has the key?")}


def test_the_browser_asks_friends_or_a_team(three: list[InsideNode], chromium: Browser) -> None:
    anna, carla, chris = three
    carla.pkn("config", "set", "default_audience", "public")
    page = (visit := Visit(chromium, carla)).page
    carla.publish("# Holiday\n\nI saw a lathe in a museum.", "--to", "private")
    for words, audience, reader in (("lathe", "my friends", anna), ("kiln", "works", chris)):
        page.goto(urljoin(page.url, f"/search?q={words}"))
        if words == "lathe":
            page.get_by_text("Filters and more").click()
        page.get_by_role("button", name="Ask people").click()
        # Enter must not choose one of two audiences.
        page.get_by_label("Your question").press("Enter")
        page.get_by_label("Your question").fill(f"Who has a {words}?")
        page.get_by_role("button", name=f"Ask {audience}").click()
        page.wait_for_url("**/items/*")
        # In a team, a question is personal only for those who may know.
        assert news(reader) == {("question" if reader is anna else "published", f"Who has a {words}?")}
        assert reader.pkn("show", page.url.rpartition("/")[2])["passing"]["to_teams"]

    page.goto(urljoin(page.url, "/search?q=drill"))
    page.get_by_role("button", name="Ask people").click()
    page.get_by_label("a colleague or a team").uncheck()
    page.get_by_role("button", name="Ask works").click()
    page.get_by_role("button", name="Let them pass it on").click()
    expect(page.get_by_text("Its readers may pass it on")).to_be_visible()

    page.goto(urljoin(page.url, "/search?q=salary&team=works"))
    page.get_by_role("button", name="Ask people").click()
    page.get_by_role("button", name="Add details").click()
    expect(page.get_by_role("button", name="Publish for works")).to_be_visible()
    expect(page.get_by_label("a colleague or a team")).to_be_checked()
    page.get_by_label("a colleague or a team").uncheck()
    with page.expect_response(lambda reply: "/drafts" in reply.url and reply.request.method == "POST"):
        page.locator("#title").fill("Is my salary fair?")
    page.reload()
    expect(page.locator("#title")).to_have_value("Is my salary fair?")
    expect(page.get_by_label("a colleague or a team")).not_to_be_checked()
    visit.close()


def test_only_own_texts_are_offered_and_an_enclosure_makes_no_expert(three: list[InsideNode]) -> None:
    anna, carla, chris = three
    words = "A lathe chatters when its spindle is loose."
    carla.publish(f"# Ours\n\n{words}", "--to", "works")
    settle()
    chris.pkn("edit", "Ours", "--append", "Tighten the bearing.")
    note = carla.publish(f"# Mine\n\n{words}", "--to", "private")
    question = anna.pkn("ask", "Why does my lathe spindle chatter?")["id"]
    settle()
    carla.pkn("answer", question, "--with", note, "--yes")
    assert news(anna) == {("answer", "Why does my lathe spindle chatter?")}
    assert "Mine" in anna.titles("lathe", "--local") and not anna.pkn("who", "lathe")["people"]
    assert [match["title"] for match in carla.pkn("show", question)["passing"]["notes"]] == ["Mine"]
