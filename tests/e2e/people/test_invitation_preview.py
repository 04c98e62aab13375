"""A personal invitation first shows what the new friend will read, and offers to make that private."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from urllib.parse import urljoin

import pytest
from playwright.sync_api import Browser, expect

from tests.support.chromium import Visit
from tests.support.chromium import chromium as chromium
from tests.support.harness import running, trust_each_other
from tests.support.inside_node import InsideNode, settle

People = tuple[InsideNode, InsideNode]


@pytest.fixture
def people(tmp_path: Path) -> Iterator[People]:
    (notes := tmp_path / "notes").mkdir()
    (notes / "scan.bin").write_bytes(b"\0\1rash")
    (notes / "doctor.md").write_text("# Doctor\n\nThe rash is back.\n\n![Scan](scan.bin)\n")
    with running(anna := InsideNode("Anna", tmp_path), guest := InsideNode("Guest", tmp_path)):
        anna.pkn("import", str(notes), "--to", "trusted", "--yes")
        guest.publish("# Diary\n\nAnna has a rash.")
        yield anna, guest


def titles(node: InsideNode) -> set[str]:
    settle()
    return {one["title"] for one in node.pkn("list")["items"]}


@pytest.mark.slow
def test_a_terminal_asks_both_sides(people: People, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    anna, guest = people
    with running(friend := InsideNode("Fritz", tmp_path)):
        anna.connect(friend)
        trust_each_other(anna, friend)
        assert "Doctor" in titles(friend)
        assert "Doctor" not in anna.run("invite", text="y\n").stderr
        monkeypatch.setattr("pkn_cli.trust_preview.can_ask", lambda: True)
        told = anna.run("invite", text="y\n").stderr
        assert "- Doctor" in told and "deleted for Fritz" in told
        [*_, invitation] = anna.pkn("invite", "list")["invitations"]
        assert "- Diary" in guest.run("join", invitation["invitation"], text="\n").stderr
        # Another import must not undo it.
        anna.pkn("import", str(tmp_path / "notes"), "--to", "trusted", "--yes")
        assert (titles(friend), titles(guest)) == (set(), {"Diary"})
        assert {"Doctor", "Diary"} <= titles(anna)


@pytest.mark.slow
def test_the_browser_asks_both_sides(people: People, chromium: Browser) -> None:
    anna, guest = people
    with closing(Visit(chromium, anna)) as hers, closing(Visit(chromium, guest)) as theirs:
        for page in (hers.page, theirs.page):
            page.goto(urljoin(page.url, "/people"))
        hers.page.get_by_role("button", name="Make an invitation").click()
        hers.page.get_by_label("Make these private first").check()
        assert anna.pkn("invite", "list")["invitations"] == []
        hers.page.get_by_role("button", name="Make the invitation").click()
        theirs.page.get_by_label("Their invitation").fill(hers.page.locator("#message").inner_text())
        theirs.page.get_by_role("button", name="Join").click()
        expect(theirs.page.locator("form .list")).to_contain_text("Diary")
        theirs.page.get_by_role("button", name="Accept the invitation").click()
        expect(theirs.page.get_by_text("Everybody can see a vouch")).to_be_visible()
        assert titles(guest) == {"Diary"} and {"Doctor", "Diary"} <= titles(anna)
