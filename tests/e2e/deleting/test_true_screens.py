"""After a deletion, a narrowing or a block, screens say what is so."""

import pytest
from playwright.sync_api import expect

from tests.support.chain import link
from tests.support.chromium import Visit, go
from tests.support.chromium import chromium as chromium
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.page import read_view
from tests.support.writing import tab

pytestmark = pytest.mark.slow


@pytest.fixture
def pair(tmp_path):
    anna, ben = (InsideNode(name, tmp_path) for name in ("Anna", "Ben"))
    with running(anna, ben):
        link(anna, ben)
        yield anna, ben


def said(person, *words):
    done = person.run(*words)
    assert done.returncode == 0, done.stderr
    settle()
    return " ".join((done.stdout + done.stderr).split())


def discussed_note(anna, ben, title, audience="trusted"):
    item = anna.publish(f"# {title}\n\nFire it slowly.", "--to", audience)
    settle()
    said(ben, "comment", item, "How slowly?")
    return item


def test_a_trashed_note_names_no_readers(pair):
    anna, _ = pair
    item = anna.publish("# Kiln", "--to", "trusted")
    settle()
    said(anna, "trash", "add", item, "--yes")
    view = read_view(anna, f"/items/{item}")
    shown = " ".join(
        part.text_content() for part in view.xpath("//article | //*[contains(@class, 'readers')]")
    )
    assert "Only you" in shown and "Ben" not in shown and "trust" not in shown
    assert not any(word in said(anna, "show", item) for word in ("Ben", "shared with"))


def test_a_block_counts_no_item_that_he_has_deleted(pair):
    anna, ben = pair
    restored, narrowed, _ = (discussed_note(anna, ben, title) for title in ("Kiln", "Glaze", "Clay"))
    for_him = discussed_note(anna, ben, "Pay", "Ben")
    for item in restored, for_him:
        said(anna, "trash", "add", item, "--yes")
    said(anna, "trash", "restore", restored, "--yes")
    said(anna, "move", narrowed, "--to", "private", "--yes")
    assert "History of" not in read_view(anna, "/").xpath("string(//*[@id='sidebar'])")
    assert "History of Glaze" in said(anna, "list")
    for _ in range(2):
        assert "may still have" not in said(anna, "block", "Ben", "--yes") + said(anna, "status")
    assert "not for Ben while blocked" in said(anna, "trash", "restore", for_him, "--yes")


def test_a_new_friend_is_not_asked_a_closed_question(pair, tmp_path):
    anna, _ = pair
    closed, _ = (anna.pkn("ask", f"Who has {thing}?", "--to", "trusted")["id"] for thing in ("clay", "glaze"))
    said(anna, "questions", "close", closed)
    settle(1)
    with running(carl := InsideNode("Carl", tmp_path)):
        link(anna, carl)
        news = said(carl, "news") + read_view(carl, "/inbox").xpath("string(//main)")
        assert "glaze" in news and "clay" not in news


def test_a_note_for_the_asker_alone_is_not_said_to_be_passed_on(pair):
    anna, ben = pair
    question = anna.pkn("ask", "Who knows a glaze?", "--to", "trusted")["id"]
    note = ben.publish("# Glaze", "--to", "private")
    settle()
    told = said(ben, "answer", question, "See this.", "--with", note, "--no-for-readers", "--yes")
    assert "passes it on" not in told and "without the note" in told


def test_an_open_page_notices_that_its_item_has_gone(pair, chromium):
    anna, ben = pair
    kiln, glaze = (
        anna.publish(f"# {title}\n\nAll nettle.", "--to", "trusted") for title in ("Kiln", "Glaze")
    )
    settle()
    visit = Visit(chromium, ben)
    go(visit.page, f"{visit.page.url}items/{kiln}")
    expect(visit.page.locator("main")).to_contain_text("nettle")
    said(anna, "move", kiln, "--to", "private", "--yes")
    expect(visit.page.get_by_role("heading", level=1)).to_contain_text("no longer shares it with you")
    visit.context.close()  # Its only complaint is the status of that view.
    with tab(chromium, ben, f"items/{glaze}") as page:
        page.get_by_label("Your comment").fill("My own words")
        said(anna, "trash", "add", glaze, "--yes")
        expect(page.locator("#gone")).to_contain_text("This page has gone")
        expect(page.locator("main")).not_to_contain_text("nettle")
        expect(page.locator("#gone textarea")).to_have_value("My own words")
