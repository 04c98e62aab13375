"""From the first screen to a team, and back after the loss of a computer, in a real browser."""

import random
from pathlib import Path
from urllib.parse import urljoin

import pytest
from playwright.sync_api import Browser, Page, expect

from pkn_protocol.control.invitations import OPEN_INVITATION, OfferRequest
from tests.support.chromium import Visit, chromium
from tests.support.harness import WAIT_SECONDS, Node, running, wait_for

__all__ = ["chromium"]

pytestmark = pytest.mark.long
FILM_BYTES = 8 * 1024 * 1024


def fresh(folder: Path, *names: str) -> list[Node]:
    nodes = [Node(name, folder) for name in names]
    for node in nodes:
        node.asks_name = True
    return nodes


def press(page: Page, *labels: str) -> None:
    main = page.locator("main")
    for label in labels:
        found = main.get_by_role("button", name=label).or_(main.get_by_role("link", name=label)).first
        # `count` does not wait for a view that is still loading.
        found.wait_for()
        page.wait_for_load_state()
        if (login := page.get_by_label("whenever I log in")).count():
            login.uncheck()
        found.click()


def sees(page: Page, words: str) -> None:
    expect(page.locator("main")).to_contain_text(words, timeout=WAIT_SECONDS * 1000)


def download(page: Page, label: str, folder: Path) -> Path:
    with page.expect_download() as started:
        page.get_by_role("button", name=label).click()
    started.value.save_as(file := folder / started.value.suggested_filename)
    return file


def test_a_team_begins_and_a_member_comes_back_by_words(chromium: Browser, tmp_path: Path) -> None:
    anna, berta, new = nodes = fresh(tmp_path, "anna", "berta", "new")
    with running(*nodes):
        page = Visit(chromium, anna, permissions=["clipboard-read", "clipboard-write"]).page
        sees(page, "Keep my own notes")
        press(page, "Start a team")
        page.get_by_label("Your name").fill("Anna Keller")
        page.get_by_label("team’s name").fill("Büro Süd")
        press(page, "Start the team", "Make an invitation link", "Copy the message")
        sees(page, "Copied")
        file = download(page, "Save as a file", tmp_path)
        message = file.read_text("utf-8")
        assert file.name == "Join Büro Süd.pkninvite"
        assert page.evaluate("navigator.clipboard.readText()") == message
        item = anna.publish("# Home\n\nWear a mask.", "--to", "Büro Süd", "--kind", "page")

        page.goto(str(berta.control.call(OPEN_INVITATION, OfferRequest(message)).url))
        sees(page, "Join Büro Süd")
        press(page, "Cancel", "Join a team or a friend")
        page.get_by_label("Your name").fill("Berta")
        page.set_input_files("[type=file]", file)
        sees(page, "Or choose its file")
        page.get_by_label("whenever I log in").uncheck()
        page.get_by_role("button", name="Join", exact=True).click()
        expect(page.locator("main")).to_contain_text("Wear a mask.")

        anna.pkn("signoff", "request", f"{item}@1")
        anna.pkn("signoff", "sign", f"{item}@1")
        anna.pkn("export", "signatures", item, str(proof := tmp_path / "proof.jsonl"))
        page.goto(urljoin(page.url, "/signatures"))
        for verdict in ("intact, with 1 signature", "line 2: the text or its version was changed"):
            page.set_input_files("main [type=file]", proof)
            press(page, "Check it")
            sees(page, verdict)
            if "intact" in verdict:
                assert "outcome=" in page.url, "a reload must not send the file again"
                sees(page, "who is with you in Büro Süd")
            checked = anna.run("verify", str(proof))
            assert verdict in checked.stdout + checked.stderr
            proof.write_bytes(proof.read_bytes().replace(b"a mask", b"a hood"))

        words = berta.pkn("identity", "recovery-words")["words"]
        wait_for("her state at Anna's", lambda: berta.is_remembered_by(anna))
        berta.stop()
        page.goto(new.pkn("web")["url"])
        press(page, "I have used pkn before", "Only my 24 words")
        page.get_by_label("24 recovery words").fill(words)
        press(page, "Come back")
        sees(page, "You are back")
        press(page, "Continue")
        new.connect(anna)
        press(page, "Büro Süd", "Join the team")
        wait_for("the team's page", lambda: new.titles("mask") == ["Home"])
        assert new.pkn("identity")["name"] == "Berta"
        page.context.close()


def test_a_backup_returns_and_the_lost_computer_is_removed(chromium: Browser, tmp_path: Path) -> None:
    ada, (new, second), film = Node("Ada", tmp_path), fresh(tmp_path, "new", "second"), tmp_path / "film.bin"
    film.write_bytes(random.Random(1).randbytes(FILM_BYTES))
    with running(ada, new, second):
        ada.publish("# Nettle soup", "--to", "private")
        ada.pkn("publish", str(film), "--to", "private")
        words = ada.pkn("identity", "recovery-words")["words"]
        ada.pkn("identity", "recovery-words", "--confirm")
        page = Visit(chromium, ada).page
        page.goto(urljoin(page.url, "/backup"))
        backup = download(page, "Download a backup", tmp_path)
        ada.stop()
        film.unlink()

        page.goto(new.pkn("web")["url"])
        press(page, "I have used pkn before")
        sees(page, "Welcome back")
        press(page, "A backup")
        page.wait_for_load_state()
        page.set_input_files("[type=file]", backup)
        expect(page.get_by_label("Another computer")).to_be_checked()
        for typed, answer in ((words + "xx", "Word 24"), (words, "2 of your pages")):
            page.get_by_label("24 recovery words").fill(typed)
            press(page, "Restore")
            sees(page, answer)
        press(page, "Continue")
        assert new.titles("soup") == ["Nettle soup"] and not new.pkn("verify")["bad"]

        page.goto(urljoin(page.url, "/devices"))
        sees(page, "This computer")
        press(page, "Make an invitation")
        invitation = page.locator("[data-copy]").inner_text()
        page.goto(second.pkn("web")["url"])
        press(page, "I have used pkn before", "Another computer")
        page.get_by_label("The invitation").fill(invitation)
        press(page, "Add this computer")
        sees(page, "one of yours now")
        wait_for("the private note", lambda: second.titles("soup") == ["Nettle soup"])

        page.goto(urljoin(page.url, "/devices"))
        page.get_by_role("row", name="Not seen online").get_by_role("link").click()
        press(page, "See what stays")
        sees(page, "Give the day")
        page.get_by_label("last have it").fill("2020-01-01T09:00")
        press(page, "See what stays")
        sees(page, "will be left out")
        press(page, "Back")
        page.get_by_label("broken or wiped").check()
        press(page, "See what stays")
        page.get_by_label("24 recovery words").fill(words)
        press(page, "Remove it for good")
        sees(page, "is removed")
        wait_for("the removal", lambda: any(row["removed"] for row in new.pkn("device", "list")["devices"]))
        assert new.titles("soup") == ["Nettle soup"]
        page.context.close()
