"""Anna answers Bea, who is her friend Carla's friend, if she agrees to be named."""

# ruff: noqa: F811
from urllib.parse import urljoin

import pytest
from playwright.sync_api import expect

from pkn_protocol.records.ids import parse_cid, parse_did_key
from pkn_protocol.records.model import Comment
from tests.support.chain import (
    chain,  # noqa: F401
    found,
    invent,
    link,
    on_terminal,
    opened,
    publish,
    records_of,
    short_chain,  # noqa: F401
)
from tests.support.chromium import Visit, chromium, go  # noqa: F401
from tests.support.harness import running, wait_for
from tests.support.inside_node import InsideNode, settle
from tests.support.people import Person
from tests.support.released import BRIDGE, ReleasedNode

slow = pytest.mark.slow


def comments(reader, item):
    return [comment["text"] for comment in reader.pkn("show", item)["comments"]]


def remarks_in_news(reader):
    return [line["remark"] for line in reader.pkn("news")["lines"] if line["remark"]]


@slow
def test_only_a_comment_with_consent_names_its_writer_and_only_while_it_lasts(chain, tmp_path):
    anna, carla, bea, dora = chain
    item = publish(bea)
    assert "may never get it" in anna.run("comment", item, "Poppycock.").stderr
    anna.pkn("rate", item, "1")
    carla.pkn("share", item)
    settle()
    assert records_of(bea, anna) == 0
    assert anna.pkn("show", item)["telling"] == {"name": "“Bea”", "through": "Carla", "earlier_remarks": 2}
    assert carla.pkn("show", item)["telling"] is None

    told = anna.pkn("comment", item, "--out-of-date", "Use borax.", "--tell-author")
    anna.pkn("edit", told["id"], "-", text="Use citric acid.")
    settle()
    page = bea.pkn("show", item)
    [comment] = page["comments"]
    assert "citric" in comment["text"] and comment["through"] == "Carla"
    assert page["verdicts"] == [] and page["ratings"]["count"] == 0
    assert "through Carla, marked as out of date" in bea.run("news").stdout and records_of(dora, anna) == 0
    bea.pkn("export", "bundle", str(tmp_path / "out.car"))
    assert parse_did_key(anna.id) not in (tmp_path / "out.car").read_bytes()

    bea.pkn("comment", comment["id"], "Thank you.")
    settle()
    assert "reply" in remarks_in_news(anna)
    anna.pkn("retract", told["id"], "--yes")
    settle()
    assert comments(bea, item) == ["Thank you."] and records_of(bea, anna) == 0


@slow
def test_the_authors_warning_on_a_watched_copy_is_news(short_chain):
    anna, _, bea = short_chain
    watched, unwatched = publish(bea), publish(bea, "# Kiln\n\nFire it.\n")
    anna.pkn("watch", "--page", watched)
    opened(anna, "kiln")
    for item in watched, unwatched:
        bea.pkn("comment", item, "--out-of-date", "It leaks.")
    settle()
    assert [line["item"]["item"] for line in anna.pkn("news")["lines"]] == [watched]


@slow
def test_invented_people_get_ten_news_a_day_also_after_a_restart(short_chain):
    _, carla, bea = short_chain
    item = parse_cid(publish(bea))
    comment = Comment(item, "Buy pills.", tells=parse_did_key(bea.id))
    for batch in range(2):
        now = bea.inside.now()
        records = []
        for person in (Person(f"invented {batch} {number}") for number in range(15)):
            records += [person.device_record(), person.record("comment", comment, item=item, time=now)]
        invent(carla, records)
        assert bea.pkn("status")["news"] == 10
        bea.stop()
        bea.start()
        bea.connect(carla)
        settle()
    assert bea.asked_of_disk("SELECT count(*) FROM record WHERE kind = 'comment'") == [(30,)]


@slow
@pytest.mark.needs("posix")
def test_a_terminal_asks_and_enter_means_no_and_an_edit_points_to_suggesting(short_chain):
    anna, _, bea = short_chain
    item = publish(bea, "# Kiln\n\nFire it.\n", "--kind", "page")
    assert "Tell “Bea”? Carla, or anybody" in on_terminal(anna, "comment", item, "Quietly.", typed="")
    [first] = anna.pkn("show", item)["comments"]
    assert "your 1 earlier remark" in on_terminal(anna, "comment", first["id"], "Aloud.", typed="y")
    assert "suggest a change" in anna.run("edit", item, "--append", "Slowly.").stderr
    settle()
    assert comments(bea, item) == ["Aloud."] and "Slowly" not in bea.pkn("show", item)["text"]


@slow
def test_in_the_browser_a_correction_reaches_the_author_and_her_yes_comes_back(chain, chromium):
    anna, carla, bea, dora = chain
    item = publish(bea)
    for person in carla, bea:
        person.stop()
    page = (visit := Visit(chromium, anna)).page
    go(page, urljoin(page.url, "/search?q=autoclave"))
    page.get_by_role("link", name="Autoclave").first.click()
    expect(page.locator("article")).to_contain_text("Descale it with vinegar.")
    page.get_by_role("link", name="Suggest a change").click()
    page.locator(".ProseMirror").get_by_text("Descale it").click()
    page.keyboard.press("End")
    page.keyboard.type(" Rinse it twice.")
    expect(page.get_by_label("Tell “Bea”?").first).not_to_be_checked()
    page.get_by_label("Tell “Bea”?").first.check()
    page.get_by_role("button", name="Publish the suggestion").click()
    expect(page.locator("main")).to_contain_text("can now pass it on to “Bea”")
    expect(page.locator(".notice.calm", has_text="waits for a decision")).to_be_visible()

    carla.start().connect(anna)
    settle()
    bea.start().connect(carla)
    bea.connect(dora)
    settle()
    beas = (beas_visit := Visit(chromium, bea)).page
    go(beas, urljoin(beas.url, "/inbox"))
    expect(beas.locator("main")).to_contain_text("through Carla, suggested a change to")
    beas.get_by_role("link", name="Autoclave").first.click()
    expect(beas.locator("li.comment")).to_contain_text("through Carla")
    beas.get_by_role("button", name="Accept").click()
    expect(beas.locator("article")).to_contain_text("Rinse it twice.")
    settle()

    go(page, urljoin(page.url, "/inbox"))
    expect(page.locator("main")).to_contain_text("accepted a change to")
    assert len([line for line in anna.pkn("news")["lines"] if line["item"]["item"] == item]) == 1
    assert "Rinse it twice." in anna.pkn("show", item)["text"]
    assert "Anna" not in dora.run("show", item).stdout and "twice" in dora.pkn("show", item)["text"]
    visit.close()
    beas_visit.close()


@pytest.mark.long
@pytest.mark.parametrize("old_name", ["Carla", "Bea"])
def test_a_comment_that_0_8_kept_unread_reaches_the_author_after_the_upgrade(tmp_path, old_name):
    people = {
        name: ReleasedNode(name, tmp_path, "0.8.0" if name == old_name else BRIDGE)
        for name in ("Anna", "Carla", "Bea")
    }
    anna, carla, bea = people.values()
    with running(anna, carla, bea):
        link(anna, carla, bea)
        item = bea.publish("# Autoclave\n\nDescale it with vinegar.\n", "--to", "public")
        wait_for("the summary", lambda: found(anna, "autoclave"))
        wait_for("the text", lambda: anna.query("autoclave", "--local")[0]["have_payload"])
        anna.pkn("comment", item, "Use borax.", "--tell-author")
        wait_for("the comment at Carla's", lambda: comments(carla, item) == ["Use borax."])
        if old_name == "Bea":
            wait_for("the comment on Bea's disk", lambda: records_of(bea, anna) >= 3)
        assert comments(bea, item) == []
    with running(author := InsideNode("Bea", tmp_path), between := InsideNode("Carla", tmp_path)):
        between.connect(author)
        wait_for("the comment at Bea's", lambda: comments(author, item) == ["Use borax."])
