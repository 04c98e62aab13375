"""A personal invitation first shows what the new friend will read, and offers to make that private."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from urllib.parse import urljoin

import pytest
from playwright.sync_api import Browser, expect

from tests.support.chromium import Visit
from tests.support.chromium import chromium as chromium
from tests.support.harness import running, trust_each_other
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.page import browser_of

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
        told = " ".join(anna.run("invite", text="n\ny\n").stderr.split())
        assert '"Doctor"' in told and "deleted for Fritz" in told
        [*_, invitation] = anna.pkn("invite", "list")["invitations"]
        assert '"Diary"' in guest.run("join", invitation["invitation"], text="\n").stderr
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
        hers.page.get_by_text("If they should not read these").click()
        hers.page.get_by_label("Make these private first").check()
        assert anna.pkn("invite", "list")["invitations"] == []
        hers.page.get_by_role("button", name="Make the invitation").click()
        theirs.page.get_by_label("Their invitation").fill(hers.page.locator("#message").inner_text())
        theirs.page.get_by_role("button", name="Join").click()
        expect(theirs.page.locator("form .list")).to_contain_text("Diary")
        theirs.page.get_by_role("button", name="Accept the invitation").click()
        expect(theirs.page.get_by_text("everybody can see whom you recommend")).to_be_visible()
        assert titles(guest) == {"Diary"} and {"Doctor", "Diary"} <= titles(anna)


def send(node: InsideNode, path: str, **fields: str) -> str:
    async def post() -> str:
        async with browser_of(node.inside.daemon) as browser:
            return (await browser.send(path, **fields))[1]

    return Background.current().run(post())


def shared_titles(node: InsideNode) -> set[str]:
    return {item["title"] for item in node.pkn("list")["items"] if item["audience"] == "trusted"}


@pytest.mark.slow
def test_an_invitation_that_fails_makes_nothing_private(
    people: People, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, guest = people
    monkeypatch.setattr("pkn_cli.trust_preview.can_ask", lambda: True)
    dead, own = anna.pkn("invite"), guest.pkn("invite")
    anna.pkn("invite", "remove", str(dead["number"]))
    for invitation, problem in (dead, "has removed"), (own, "your own"):
        assert problem in guest.run("join", invitation["invitation"], text="y\n").stderr
        assert problem in send(
            guest, "/connect", address=invitation["invitation"], previewed="1", private="1"
        )
    assert guest.run("invite", "--address", "no address:x", text="y\n").returncode
    assert shared_titles(guest) == {"Diary"}


@pytest.mark.slow
def test_the_notes_become_private_when_an_absent_inviter_answers(people: People) -> None:
    anna, guest = people
    invitation = anna.pkn("invite")["invitation"]
    anna.listen = anna.address
    anna.stop()
    assert "become private when" in send(guest, "/connect", address=invitation, previewed="1", private="1")
    settle()
    guest.publish("# Written since", "--to", "trusted")
    assert shared_titles(guest) == {"Diary", "Written since"}
    guest.stop()
    anna.start()
    guest.start()
    assert titles(anna).isdisjoint({"Diary", "Written since"})
    assert titles(guest) >= {"Diary", "Written since", "Doctor"}


@pytest.mark.slow
def test_revoking_a_used_invitation_names_the_guest_and_offers_to_untrust(people: People) -> None:
    anna, guest = people
    guest.pkn("join", anna.pkn("invite")["invitation"], "--yes")
    page = send(anna, "/invitations/1/remove")
    assert "Guest</a> has used it" in page and f"/people/{guest.id}/untrust" in page
    assert len(anna.pkn("invite", "list")["invitations"]) == 1
    told = anna.run("invite", "remove", "1").stderr
    assert "Guest has already used it" in told and "pkn untrust Guest" in told


@pytest.mark.slow
def test_a_repeated_join_keeps_the_wish(people: People) -> None:
    anna, guest = people
    invitation = anna.pkn("invite")["invitation"]
    anna.listen = anna.address
    anna.stop()
    send(guest, "/connect", address=invitation, previewed="1", private="1")
    anna.start()
    guest.pkn("join", invitation, "--yes")
    assert "Doctor" in titles(guest) and "Diary" not in titles(anna)


@pytest.mark.slow
def test_a_join_that_is_given_up_during_the_answer_gives_no_key(people: People) -> None:
    anna, guest = people
    joiner = guest.inside.daemon.network.joining

    async def give_up_instead() -> None:
        await joiner.give_up(1)

    joiner.make_private = give_up_instead
    send(guest, "/connect", address=anna.pkn("invite")["invitation"], previewed="1", private="1")
    assert "Diary" not in titles(anna) and not guest.inside.daemon.social.people.view.trusted


@pytest.mark.slow
def test_a_note_that_cannot_become_private_stops_all_before_an_invitation_exists(
    people: People, monkeypatch: pytest.MonkeyPatch
) -> None:
    _, guest = people
    guest.publish("# Recipe\n\nSome salt.", "--to", "trusted")
    # As if the text were still on another computer of hers.
    lose_text = (
        "DELETE FROM block WHERE cid = (SELECT cid FROM payload ORDER BY record DESC LIMIT 1)",
        "UPDATE payload SET complete = 0 WHERE record = (SELECT max(record) FROM payload)",
    )
    Background.current().run(guest.inside.env.store.write(lambda db: list(map(db.execute, lose_text))))
    monkeypatch.setattr("pkn_cli.trust_preview.can_ask", lambda: True)
    assert "nothing was changed" in guest.run("invite", text="n\ny\n").stderr
    assert {"Diary", "Recipe"} <= shared_titles(guest)
    assert guest.pkn("invite")["number"] == 1
