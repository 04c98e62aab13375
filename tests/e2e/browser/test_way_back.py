"""A colleague with the defaults, in a real browser: from her first note through the loss to her return."""

import random
import shutil
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Browser, Page, expect

from pkn_protocol.control.invitations import OPEN_INVITATION, OfferRequest
from tests.support.chromium import Visit, chromium
from tests.support.harness import WAIT_SECONDS, Node, running, wait_for

__all__ = ["chromium"]

pytestmark = pytest.mark.long


class Colleague:
    """A user who counts her clicks."""

    def __init__(self, page: Page) -> None:
        self.page = page
        self.clicks = 0

    def press(self, label: str, *, within: str = "main") -> None:
        part = self.page.locator(within)
        target = part.get_by_role("button", name=label).or_(part.get_by_role("link", name=label)).first
        target.wait_for()
        self.page.wait_for_load_state()
        # A test must not install a service.
        if (login := self.page.get_by_label("whenever I log in")).count():
            login.uncheck()
        target.click()
        self.clicks += 1

    def sees(self, words: str, *, within: str = "main") -> None:
        expect(self.page.locator(within)).to_contain_text(words, timeout=WAIT_SECONDS * 1000)

    def take_clicks(self) -> int:
        clicks, self.clicks = self.clicks, 0
        return clicks


def state_of(node: Node) -> dict[str, Any]:
    def ask(route: str) -> Any:
        return node.control.request("GET", f"/v1/{route}")

    items = ask("items")["items"]
    return {
        "identity": (ask("identity")["id"], ask("identity")["name"]),
        "items": {item["id"]: (item["title"], item["audience"], item["have_payload"]) for item in items},
        "texts": {item["id"]: ask(f"items/{item['item']}").get("text") for item in items},
        "drafts": ask("drafts"),
        "favourites": ask("favourites"),
        "teams": [team["name"] for team in ask("circles")["circles"]],
        "people": {person["id"]: person["trust"] for person in ask("people")["people"]},
        "settings": {
            entry["key"]: entry["value"] for entry in ask("config")["settings"] if entry["source"] == "file"
        },
        "words": ask("status")["safety"]["words"],
    }


def test_a_colleague_with_the_defaults_comes_back(chromium: Browser, tmp_path: Path) -> None:
    anna, bea, new = (Node(name, tmp_path) for name in ("Anna", "Bea", "New"))
    (cloud := tmp_path / "user" / "Nextcloud").mkdir(parents=True)
    (cloud / "Letter.txt").touch()
    for node in (bea, new):
        node.asks_name = True
        node.environment |= {"HOME": str(cloud.parent), "USERPROFILE": str(cloud.parent)}
    (contract := tmp_path / "contract.bin").write_bytes(random.Random(1).randbytes(400_000))
    with running(anna, bea, new):
        anna.pkn("team", "new", "works")
        anna.publish("# Home\n\nWear a mask.", "--to", "works", "--kind", "page")
        anna.pkn("publish", str(contract), "--to", "works")
        link = anna.pkn("invite", "--team", "works")["invitation"]
        her = Colleague(page := Visit(chromium, bea).page)
        page.goto(str(bea.control.call(OPEN_INVITATION, OfferRequest(link)).url))
        page.get_by_label("Your name").fill("Bea")
        her.press("Join")
        her.sees("Wear a mask.")
        expect(page.locator("[data-alert=safety]")).to_have_count(0)
        diary = bea.publish("# Diary\n\nThe otter swam home.", "--to", "private")
        bea.control.request("PUT", f"/v1/items/{diary}/favourite")
        her.press("New page", within="#sidebar")
        page.get_by_label("Title").fill("Plans")
        expect(page.locator(".saved").get_by_text("Draft", exact=True)).to_be_visible()
        her.press("works", within="#sidebar")
        her.sees("If this computer is lost, you need a backup and your recovery words")
        her.take_clicks()

        her.press("Set them up")
        her.press("Show the words")
        her.sees("Write them on paper")
        paper = " ".join(page.locator(".recovery li").all_inner_texts())
        page.get_by_label("Type the 24 words").fill(paper)
        her.press("Check and delete them here")
        her.sees("Your paper is right")
        assert [file.name for file in cloud.iterdir()] == ["Letter.txt"]
        her.press("Back up to Nextcloud")
        her.sees("checked and complete")
        assert her.take_clicks() == 4

        her.press("works", within="#sidebar")
        her.sees("Last backup: ", within="#sidebar")
        expect(page.locator("[data-alert=safety]")).to_have_count(0)
        before = state_of(bea)
        assert all(is_here for *_, is_here in before["items"].values())
        bea.pkn("retract", diary, "--yes")
        her.press("Last backup: ", within="#sidebar")
        page.locator("[name=secret]").fill(paper)
        her.press("Check the backup")
        her.sees("is whole")
        her.press("Get it back")
        her.sees("“Diary” is back")
        bea.kill()
        shutil.rmtree(bea.home)

        page.goto(new.pkn("web")["url"])
        her.take_clicks()
        her.press("I have used pkn before")
        her.press("A backup")
        page.wait_for_load_state()
        page.set_input_files("[type=file]", next(cloud.glob("*/*.backup")))
        page.get_by_label("24 recovery words").fill(paper)
        her.press("Restore")
        her.sees("1 large file of other people will be fetched again")
        her.press("Continue")
        her.sees("Nightly backups")
        her.press("Resume sharing")
        assert her.take_clicks() == 5, "and one to choose the file"
        new.connect(anna)
        wait_for("the team's file", lambda: state_of(new)["items"] == before["items"])
        assert state_of(new) == before
