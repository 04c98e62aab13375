"""A result names its section, and opens at its passage."""

from pathlib import Path
from urllib.parse import urljoin

import pytest
from playwright.sync_api import Browser, expect

from pkn_protocol.text.word_hashes import word_hashes
from tests.support.chromium import Visit, chromium
from tests.support.documents import docx
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.models import ANSWER_TIMEOUT
from tests.support.released import ReleasedNode

__all__ = ["chromium"]

pytestmark = pytest.mark.slow

FILLER = "".join(f"Paragraph {number} says little about anything at all.\n\n" for number in range(60))
SECRET = "The locker opens with the word quince, said twice."
ABOUT = (
    f"# About us\n\n{FILLER}## Our **values**\n\nOpenness and care.\n\n## Steps\n\nState, art.\n\n{FILLER}"
    f"## Steps\n\n{FILLER}1. Use state of the art [glue](https://a.example) from v1.20 on.\n\n{FILLER}"
    f"## Keys {{#lock}}\n\n{SECRET}\n"
)


def place(node: InsideNode, words: str) -> tuple[str, str, str]:
    hit = node.query(words)[0]
    return hit["title"], hit["section"], hit["fragment"].partition(":~:")[0]


@pytest.mark.parametrize(("encoding", "newline"), [("utf-8", "\n"), ("utf-8-sig", "\r\n")])
def test_members_find_sections_until_they_are_erased(tmp_path: Path, encoding: str, newline: str) -> None:
    anna, bruno, wiki = InsideNode("Anna", tmp_path), InsideNode("Bruno", tmp_path), tmp_path / "wiki"
    wiki.mkdir()
    (wiki / "about.md").write_text(ABOUT, encoding, newline=newline)
    for number in range(4):
        (wiki / f"{number}.md").write_text(
            f"# Meeting {number}\n\nThe company met.\n\n{FILLER * 4}Values rose."
        )
    with running(anna, bruno):
        anna.pkn("team", "new", "aero")
        anna.pkn("import", "--yes", "--to", "aero", "--kind", "page", str(wiki))
        bruno.pkn("join", "--yes", anna.pkn("invite", "--team", "aero")["invitation"])
        settle()
        for node in (anna, bruno):
            assert place(node, "values") == ("About us", "Our values", "text-our-values")
            assert (
                place(node, '"state of the art"')
                == place(node, "v1.20")
                == ("About us", "Steps", "text-steps-1")
            )
            assert place(node, "quince") == ("About us", "Keys", "text-lock")
            assert node.titles('"state in the art"') == node.titles('glue -"of the art"') == []
            assert len(node.titles("company")) == 4
            assert node.files_with(word_hashes(SECRET))
        assert "About us › Our values" in bruno.run("query", "company values").stdout
        assert bruno.pkn("query", "company holidays")["meaning_may_help"]
        assert not bruno.pkn("query", "the locker opens")["meaning_may_help"]

        anna.pkn("erase", anna.query("quince")[0]["item"], "--yes")
        settle(seconds=120)
        for node in (anna, bruno):
            assert node.files_with(word_hashes(SECRET)) == node.files_with(b"quince") == []


@pytest.mark.needs("release")
def test_a_released_home_gets_its_passages(tmp_path: Path) -> None:
    old, anna = ReleasedNode("Anna", tmp_path, "0.4.0"), InsideNode("Anna", tmp_path)
    (report := tmp_path / "report.docx").write_bytes(docx("The rudder is out of order."))
    with running(old):
        old.publish(ABOUT)
        old.pkn("publish", str(report))
    with running(anna):
        assert anna.titles('"state of the art"') == ["About us"]
        settle()
        assert place(anna, "values") == ("About us", "Our values", "text-our-values")
        assert anna.query('"out of order"')[0]["confirmed"]
        assert anna.asked_of_disk("SELECT count(*) FROM passage_index") == [(2,)]
        assert anna.titles("values") == ["About us"]


def test_a_click_on_a_result_shows_its_passage(chromium: Browser, tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        anna.publish(ABOUT)
        visit = Visit(chromium, anna)
        for words, shown in (("glue", "Use state of the art"), ("values", "Openness and care")):
            visit.page.goto(urljoin(visit.page.url, f"/search?q={words}"))
            visit.page.locator(".results h2 a").click()
            expect(visit.page.locator(".prose").get_by_text(shown)).to_be_in_viewport()
        visit.close()


def test_the_end_of_a_very_long_text_is_found(tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    (path := tmp_path / "long.md").write_text(f"# Log\n\n{FILLER * 200}{SECRET} See v7.91.\n")
    with running(anna):
        anna.pkn("publish", str(path))
        for words in ("quince", "quin*", '"opens with the word"', "v7.91"):
            [hit] = anna.query(words)
            assert (hit["confirmed"], bool(hit["marks"])) == (True, True), words
        assert anna.titles('"word with the locker"') == []


@pytest.mark.needs("model")
def test_one_click_repeats_a_search_by_meaning(
    chromium: Browser, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ANSWER_TIMEOUT, 60)
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        anna.publish("# Vacation\n\nEach employee has five weeks of paid leave a year.")
        visit = Visit(chromium, anna)
        visit.page.goto(urljoin(visit.page.url, "/search?q=How+many+days+off+do+I+get%3F"))
        visit.page.get_by_role("button", name="Download and turn it on").click()
        expect(visit.page.locator(".results h2 a")).to_have_text("Vacation", timeout=60_000)
        visit.close()
