"""The offers below a search: to ask people when nothing answers, and to get the models."""

from pathlib import Path
from urllib.parse import urljoin

import pytest
from playwright.sync_api import expect

from pkn_protocol.control.meaning import OFFER_MODEL, ModelOfferRequest
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.store import Store
from tests.support.chain import link
from tests.support.chromium import Visit
from tests.support.chromium import chromium as chromium
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.page import read_view
from tests.support.screens import terminal_rows

QUESTION = "when do lettuce seeds sprout"
SEEDS = "# Seeds\n\nLettuce seeds sprout within days."
OFFER = "pkn config set meaning english (downloads 183 MB from Hugging Face, which sees your IP address"


@pytest.fixture
def anna(tmp_path: Path, monkeypatch):
    monkeypatch.setattr("pkn_cli.output.meaning.is_terminal", lambda _: True)
    with running(node := InsideNode("Anna", tmp_path)):
        yield node


def screen(node: InsideNode, *words: str) -> str:
    return " ".join(" ".join(terminal_rows(node, *words)).split())


def offer_in(node: InsideNode, address: str) -> str:
    text = " ".join(read_view(node, address).xpath("//*[@id='model-offer']//text()"))
    return " ".join(text.split())


@pytest.mark.slow
def test_her_words_are_proposed_unless_they_may_be_private(anna, tmp_path, chromium):
    with running(ben := InsideNode("Ben", tmp_path)):
        link(anna, ben)
        anna.publish("# Acme\n\nThe meeting with Acme was short.", "--to", "private")
        settle()
        page = (visit := Visit(chromium, anna)).page
        for words, flags, proposed in (
            ("kiln glaze", (), "kiln glaze"),
            ("kiln glaze", ("--local",), ""),
            ("what did I promise Acme", (), ""),
        ):
            command = f"pkn ask {repr(proposed) if proposed else 'QUESTION'} --to trusted"
            assert command in screen(anna, "query", words, *flags)
            assert command in anna.run("query", words, *flags).stderr
            page.goto(urljoin(page.url, f"/search?q={words}{'&only=here' * bool(flags)}"))
            expect(page.locator("#peers")).to_contain_text("got the search" if flags else "went to Ben")
            page.get_by_role("button", name="Ask people").click()
            expect(page.get_by_label("Your question")).to_have_value(proposed)
        assert "pkn ask" not in screen(anna, "query", "Acme meeting")
        assert read_view(anna, "/who?q=Acme").xpath("//input[@name='title']/@value") == [""]
        visit.close()


def test_the_models_are_offered_once_below_the_first_typed_question(anna):
    anna.publish(SEEDS)
    settle()
    # Neither keywords, a script nor the start page use up the offer.
    assert "meaning" not in screen(anna, "query", "zeppelin hangars tag:a tag:b")
    assert "meaning" not in anna.run("query", QUESTION).stderr + screen(anna, "query", QUESTION, "--quiet")
    assert "183 MB" in offer_in(anna, "/") and not offer_in(anna, "/search?q=seeds")
    assert [OFFER in screen(anna, "query", QUESTION) for _ in range(2)] == [True, False]
    assert not offer_in(anna, f"/search?q={QUESTION}")
    assert OFFER in screen(anna, "status", "--all") and anna.pkn("status")["meaning"]["model"] == "off"
    anna.pkn("config", "set", "meaning", "off")
    assert "meaning" not in screen(anna, "status", "--all") and not offer_in(anna, "/")


@pytest.mark.slow
def test_the_browser_offers_them_after_the_peers_answers_and_remembers_a_no(anna, tmp_path, chromium):
    with running(ben := InsideNode("Ben", tmp_path)):
        link(anna, ben)
        page = (visit := Visit(chromium, anna)).page
        offer = page.locator("#model-offer")
        expect(offer).to_contain_text("183 MB from Hugging Face, which sees your IP address")
        page.goto(urljoin(page.url, f"/search?q={QUESTION}"))
        expect(page.locator("#peers")).to_contain_text("went to Ben")
        offer.get_by_role("button", name="No, thanks").click()
        expect(offer).to_have_count(0)
        expect(page.get_by_label("Search for")).to_have_value(QUESTION)
        visit.close()
    assert not offer_in(anna, "/") and anna.pkn("status")["meaning"]["model"] == "off"


def test_every_offer_names_the_model_that_fits_her_texts(anna):
    for lang, model in (("de", "multilingual"), ("en-GB", "english")):
        anna.pkn("config", "set", "lang", lang)
        assert anna.control.call(OFFER_MODEL, ModelOfferRequest(stays=True)).model == model
    anna.pkn("team", "new", "aero")
    anna.publish("# Дача\n\nВ мае нужно починить крышу на даче и покрасить забор.\n", "--to", "aero")
    settle()
    for words in (("query", "когда нужно починить крышу"), ("status", "--all")):
        assert "set meaning multilingual (downloads 571 MB" in screen(anna, *words)
    [button, _] = read_view(anna, "/circle?name=aero").xpath("//*[@id='model-offer']//button/@value")
    [label] = read_view(anna, "/meaning").xpath("//label[contains(., 'fits your texts')]/input/@value")
    assert button == label == "multilingual"


def test_a_folder_without_a_reranker_gets_directions_and_no_download(anna, tmp_path):
    (folder := tmp_path / "model").mkdir()
    anna.pkn("config", "set", "meaning", str(folder))
    for offer in (offer_in(anna, "/"), screen(anna, "query", QUESTION), screen(anna, "status", "--all")):
        assert 'into the subfolder "reranker"' in offer and "Hugging Face" not in offer
    assert not offer_in(anna, "/")


def test_nothing_is_offered_where_no_model_can_run(anna, monkeypatch):
    monkeypatch.setattr("pknd.base.libraries.catalogue.find_spec", lambda _: None)
    assert "meaning" not in screen(anna, "query", QUESTION) + screen(anna, "status", "--all")
    assert not offer_in(anna, "/")


def test_a_full_disk_puts_the_offer_off(anna, monkeypatch):
    async def refuse(*_, **__):
        raise DiskFull(anna.home)

    with monkeypatch.context() as full:
        full.setattr(Store, "write", refuse)
        assert not anna.control.call(OFFER_MODEL, ModelOfferRequest(query=QUESTION)).due
    assert anna.control.call(OFFER_MODEL, ModelOfferRequest(query=QUESTION)).due
