"""A new member is given a team's earlier pages, or else knows that she cannot read them."""

from urllib.parse import urljoin

import pytest
from playwright.sync_api import expect

from tests.support.chain import link, on_terminal
from tests.support.chromium import Visit, chromium
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.page import read_view

__all__ = ["chromium"]

pytestmark = pytest.mark.slow
NOTICE = "cannot read any pages that eng had before you joined; ask Anna for access"


@pytest.fixture
def office(tmp_path):
    anna, bea = InsideNode("Anna", tmp_path), InsideNode("Bea", tmp_path)
    with running(anna, bea):
        link(anna, bea)
        anna.pkn("team", "new", "eng")
        anna.publish("# Kiln\n\nPress the red button.\n", "--to", "eng")
        anna.publish("# Yard\n\nSweep it.\n", "--to", "eng")
        settle()
        yield anna, bea


def screens(bea):
    """What Bea reads where she looks for the team's pages."""
    commands = ("query button", "query button --team eng", "query button --local", "team show eng")
    results = [bea.run(*command.split()) for command in commands]
    views = [read_view(bea, path).text_content() for path in ("/circle?name=eng", "/search?q=button&wait=30")]
    return [" ".join(text.split()) for text in (*(run.stdout + run.stderr for run in results), *views)]


def test_a_terminal_asks_and_counts_the_pages(office):
    anna, bea = office
    assert "It has 2 pages" in read_view(anna, "/circle/people?name=eng").text_content()
    shown = on_terminal(anna, "team", "add", "eng", "Bea", typed="y")
    assert "eng has 2 pages here. May Bea read all that it has already?" in shown
    settle(30)
    assert [hit["title"] for hit in bea.pkn("query", "button")["hits"]] == ["Kiln"]
    assert not any(NOTICE in screen for screen in screens(bea))
    assert "May Bea" not in on_terminal(anna, "team", "add", "eng", "Bea", "--name", "Beatrix", typed="")


@pytest.mark.parametrize("is_script", [False, True])
def test_a_member_without_the_earlier_pages_is_told_whom_to_ask(office, is_script):
    anna, bea = office
    if is_script:
        anna.pkn("team", "add", "eng", "Bea")
    else:
        on_terminal(anna, "team", "add", "eng", "Bea", typed="")
    settle(30)
    for screen in screens(bea):
        assert NOTICE in screen
        assert not any(words in screen for words in ("has all notes", "filters may", "on their way."))
    result = bea.pkn("query", "button")
    assert (result["hits"], result["searched_teams"], len(result["past_notices"])) == ([], [], 1)

    anna.pkn("team", "add", "eng", "Bea", "--past")
    settle(30)
    assert not any(NOTICE in screen for screen in screens(bea))


def test_a_change_leads_to_the_page_for_a_member_without_its_earlier_versions(chromium, office):
    anna, bea = office
    anna.pkn("team", "add", "eng", "Bea")
    settle(30)
    bea.pkn("team", "join", "eng")
    bea.publish("# Mine\n\nA first note ends the welcome.\n", "--to", "private")
    assert "No pages that you can read" in read_view(bea, "/").text_content()
    anna.pkn("edit", "Kiln", "--append", "Then wait.")
    settle(30)
    visit = Visit(chromium, bea)
    page = visit.page
    page.goto(urljoin(page.url, "/circle?name=eng"))
    page.get_by_role("link", name="what changed").click()
    expect(page.get_by_role("main")).to_contain_text("no earlier version")
    expect(page.get_by_role("main")).to_contain_text("Then wait.")
    visit.close()

    item = anna.pkn("edit", "Kiln", "--append", "Then go.")["item"]
    settle(30)
    oldest = read_view(bea, f"/items/{item}/changes").xpath("//a[contains(., 'Version 2')]/@href")[0]
    assert "Then go." not in read_view(bea, oldest).text_content()


def test_an_admin_gives_the_earlier_pages_in_the_browser(chromium, office):
    anna, bea = office
    anna.pkn("team", "add", "eng", "Bea")
    visit = Visit(chromium, anna)
    page = visit.page
    page.goto(urljoin(page.url, "/circle/people?name=eng"))
    page.get_by_role("button", name="Give earlier pages to Bea").click()
    page.get_by_role("button", name="Let them read everything").click()
    expect(page.get_by_text("cannot read earlier pages")).to_have_count(0)
    visit.close()
    settle(30)
    assert [hit["title"] for hit in bea.pkn("query", "button")["hits"]] == ["Kiln"]
