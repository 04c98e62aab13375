"""In a real browser, a refused form comes back, and an open view follows the state that it shows."""

from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect

from tests.support.chromium import PASTE, Visit, go, requests_of
from tests.support.chromium import chromium as chromium
from tests.support.harness import running, wait_for
from tests.support.inside_node import InsideNode, settle
from tests.support.named_readers import befriend
from tests.support.photos import photo
from tests.support.writing import caret_behind, done, tab, team_page, visual

pytestmark = pytest.mark.slow


def test_a_refused_form_comes_back_in_its_dialog(chromium: Browser, tmp_path: Path) -> None:
    anna, ben = InsideNode("Anna", tmp_path), InsideNode("Ben", tmp_path)
    with running(anna, ben):
        befriend(anna, ben)
        anna.pkn("circle", "new", "aero")
        with tab(chromium, anna, "circle/people?name=aero") as page:
            page.get_by_role("button", name="Add people").click()
            page.get_by_label("Yes, all earlier pages").check()
            page.get_by_role("button", name="Add them").click()
            dialog = page.locator("#add:popover-open")
            expect(dialog.get_by_role("alert")).to_contain_text("Nobody is ticked")
            expect(page.get_by_label("Yes, all earlier pages")).to_be_checked()
            dialog.get_by_role("checkbox").check()
            page.get_by_role("button", name="Add them").click()
            expect(page.get_by_role("heading", name="2 members")).to_be_visible()
            settle()
            assert "added you to" in ben.run("news").stdout

            page.get_by_role("button", name="Rename Ben").click()
            name = page.get_by_role("textbox", name="Their name for all in the team")
            name.fill("a/b")
            name.press("Enter")
            expect(name).to_have_accessible_description(
                "'a/b' cannot be a name in a team. Choose another, without a slash or very new emoji."
            )
            expect(name).to_be_focused()
            name.fill("Benny")
            name.press("Enter")
            expect(page.get_by_text("The team now calls them “Benny”.")).to_be_visible()
            expect(page.get_by_text("You still see your own name for them, “Ben”")).to_be_visible()


def test_a_refused_comment_outlasts_a_reload_until_it_is_sent(chromium: Browser, tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    with running(anna), tab(chromium, anna, f"items/{team_page('# Wing', anna)}") as page:
        field, send = page.locator("#comment"), page.locator("#answer button").first
        too_long = "balsa " * 12_000
        field.fill(too_long)
        send.click()
        expect(page.locator("#answer .form-error")).to_be_visible()
        page.wait_for_load_state()
        field.press("End")
        field.press("x")
        field.press("Backspace")
        page.reload()
        expect(field).to_have_value(too_long)

        send.click()
        expect(page.locator("#answer .form-error")).to_be_visible()
        page.wait_for_load_state()
        field.fill("Use balsa.")
        send.click()
        expect(page.locator(".talk")).to_contain_text("Use balsa.")
        page.wait_for_load_state()
        assert page.evaluate("sessionStorage.typed") == "[]"


def test_a_part_follows_its_state_again_once_its_refusal_is_closed(chromium: Browser, tmp_path: Path) -> None:
    anna, ben = InsideNode("Anna", tmp_path), InsideNode("Ben", tmp_path)
    with running(anna, ben):
        befriend(anna, ben)
        anna.pkn("circle", "new", "aero")
        anna.pkn("circle", "add", "aero", ben.id)
        with tab(chromium, anna, "circle/people?name=aero") as page:
            page.get_by_role("button", name="Rename Ben").click()
            name = page.get_by_role("textbox", name="Their name for all in the team")
            name.fill("a/b")
            name.press("Enter")
            expect(page.locator(":popover-open .form-error")).to_be_visible()
            page.locator(":popover-open").get_by_role("button", name="Cancel").click()
            page.get_by_role("heading", name="2 members").click()
            anna.pkn("circle", "remove", "aero", ben.id, "--yes")
            expect(page.get_by_role("button", name="Rename Ben")).to_have_count(0)


def test_open_views_follow_presence_invitations_and_signatures(chromium: Browser, tmp_path: Path) -> None:
    anna, ben = InsideNode("Anna", tmp_path), InsideNode("Ben", tmp_path)
    with running(anna, ben), tab(chromium, anna, "people") as page:
        home = page.url.removesuffix("people")
        invitation = anna.run("invite").stdout.strip()
        open_invitation = page.get_by_role("link", name="An invitation")
        expect(open_invitation).to_be_visible()
        ben.pkn("join", invitation)
        expect(open_invitation).to_have_count(0)

        item = team_page("# Rules", anna, ben)
        go(page, f"{home}items/{item}/ask")
        page.get_by_role("button", name="Ask to read").click()
        expect(page.get_by_text("0 of 2 have signed")).to_be_visible()
        settle()
        ben.run("show", item)
        ben.pkn("signoff", "sign", item)
        expect(page.get_by_text("1 of 2 has signed")).to_be_visible()

        go(page, f"{home}people/{ben.id}")
        expect(page.locator(".masthead")).to_contain_text("Online")
        ben.stop()
        expect(page.locator(".masthead")).to_contain_text("Last online")


def test_a_waiting_join_leaves_the_view_when_the_inviter_is_back(chromium: Browser, tmp_path: Path) -> None:
    anna, ben = InsideNode("Anna", tmp_path), InsideNode("Ben", tmp_path)
    with running(anna, ben), tab(chromium, ben, "people") as page:
        invitation = anna.run("invite").stdout.strip()
        anna.listen = anna.address
        anna.stop()
        page.get_by_label("Their invitation or address").fill(invitation)
        page.get_by_role("button", name="Join").click()
        expect(page.get_by_text("was not reached")).to_be_visible()
        anna.start()
        settle(60)
        expect(page.get_by_text("was not reached")).to_have_count(0)


def test_the_view_of_backups_follows_a_download_and_a_nightly_one(chromium: Browser, tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    with running(anna), tab(chromium, anna, "backup") as page:
        anna.publish("# Wing")
        state = page.locator("#safety-state")
        expect(state).to_contain_text("no complete backup")
        with page.expect_download():
            page.get_by_role("button", name="Download a backup").click()
        expect(state).not_to_contain_text("no complete backup")
        expect(page.locator("#sidebar")).not_to_contain_text("no backup")
        (tmp_path / "backups").mkdir()
        page.get_by_label("Folder for nightly backups").fill(str(tmp_path / "backups"))
        page.get_by_role("button", name="Set the folder").click()
        expect(page.get_by_role("button", name="Check the backup")).to_be_visible()
        expect(page.get_by_text("Making a backup")).to_have_count(0)


@pytest.mark.slow
def test_the_view_of_backups_follows_the_command(chromium: Browser, tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        anna.publish("# Wing")
        settle()
        with tab(chromium, anna, "backup") as page:
            state = page.locator("#safety-state")
            expect(state).to_contain_text("no complete backup")
            anna.pkn("backup", str(tmp_path / "pkn.backup"))
            expect(state).not_to_contain_text("no complete backup")
            expect(page.locator("#sidebar")).not_to_contain_text("no backup")


def test_a_block_takes_his_titles_from_an_open_page(chromium: Browser, tmp_path: Path) -> None:
    anna, ben = InsideNode("Anna", tmp_path), InsideNode("Ben", tmp_path)
    with running(anna, ben):
        befriend(anna, ben)
        text = "Glue the balsa ribs to the spar, and sand the wing."
        item = anna.publish(f"# Wing\n\n{text}", "--to", "trusted")
        settle()
        ben.publish(f"# Ribs of Ben\n\n{text} See [it](pkn:{item}).", "--to", "trusted")
        ben.publish(f"# Spar of Ben\n\n{text} Then paint it.", "--to", "trusted")
        settle()
        with tab(chromium, anna, f"items/{item}") as page:
            expect(page.locator("#linked")).to_contain_text("Ribs of Ben")
            expect(page.locator("#similar")).to_contain_text("Spar of Ben")
            anna.pkn("block", ben.id, "--yes")
            expect(page.locator("main")).not_to_contain_text("of Ben")
            expect(page.locator("#similar")).to_contain_text("Nothing yet")


def test_a_photo_that_pkn_did_not_get_survives_its_tab(chromium: Browser, tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        item = team_page("# Wifi\n\nFirst line.\n", anna)
        visit = Visit(chromium, anna)
        page, home = visit.page, visit.page.url
        go(page, f"{home}items/{item}/edit")
        caret_behind(page, "First")
        anna.stop()
        expect(page.get_by_text("pkn is not running")).to_be_visible()
        visual(page).evaluate(PASTE, list(photo("PNG")))
        expect(visual(page).locator("img[src^='blob:']")).to_have_count(1)
        expect(page.locator("[data-draft-state]")).to_have_text("Draft in this browser")
        page.close()

        anna.start()
        page = visit.context.new_page()
        requests = requests_of(page)
        go(page, f"{home}drafts")
        picture = page.locator("main img[src^='/drafts/file?']")
        expect(picture).not_to_have_js_property("naturalWidth", 0)
        page.get_by_role("link", name="Continue").click()
        expect(page.locator("[data-attached]")).to_contain_text("flock.png")
        done(page)
        assert not [address for address in requests if "%22" in address]
        expect(page.locator("#note img")).not_to_have_js_property("naturalWidth", 0)
        wait_for("the end of the browser's copy", lambda: page.evaluate(COUNT_KEPT_FILES) == 0)


COUNT_KEPT_FILES = """() => new Promise((done) => {
    indexedDB.open("unsent").onsuccess = ({ target }) => {
        const counting = target.result.transaction("files").objectStore("files").count();
        counting.onsuccess = () => done(counting.result);
    };
})"""
