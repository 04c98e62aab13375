"""A line that narrows a note's readers is quoted, and only the user's own yes overrules a guess."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from lxml import html

from tests.support.chain import on_terminal
from tests.support.folders import write
from tests.support.following import following
from tests.support.harness import running
from tests.support.inside import Inside, until_so
from tests.support.inside_node import InsideNode
from tests.support.page import browser_of

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("imports_for_friends")]

LINE = "Access: through the cellar"
CABIN = f"# Cabin\n\n{LINE}\n\nBring boots.\n"
WIFI = "# Wi-Fi\n\nNetwork: Birdhouse\nPassword: Quince4Jelly\n\nIn the hall.\n"
DIARY = "---\ndraft: true\n---\n# Diary\n"


@pytest.fixture
def anna(tmp_path: Path) -> Iterator[InsideNode]:
    node = InsideNode("Anna", tmp_path)
    with running(node):
        yield node


@pytest.fixture
def notes(tmp_path: Path) -> Path:
    return write(tmp_path / "notes", {"cabin.md": CABIN, "wifi.md": WIFI, "diary.md": DIARY})


def shared(node: InsideNode) -> set[str]:
    return {item["title"] for item in node.pkn("list")["items"] if item["audience"] != "private"}


def test_a_script_is_warned_and_needs_the_option(anna: InsideNode, notes: Path) -> None:
    for name, quote in (("cabin", LINE), ("wifi", "Password: …"), ("diary", "draft: true")):
        result = anna.run("publish", f"{notes}/{name}.md", "--to", "trusted", "--yes", "--allow-secrets")
        assert result.returncode == 0 and quote in result.stderr
        assert ("--as-prose" in result.stderr) == (name != "diary")
    result = anna.run("import", str(notes), "--to", "trusted", "--all", "--yes")
    assert LINE in result.stderr and "--as-prose" in result.stderr
    assert "--as-prose" in anna.run("move", "Cabin", "--to", "trusted", "--yes").stderr
    assert shared(anna) == set()

    anna.pkn("move", "Cabin", "--to", "trusted", "--yes", "--as-prose")
    anna.pkn("import", str(notes), "--to", "trusted", "--yes", "--as-prose")
    assert shared(anna) == {"Cabin"}
    anna.pkn("import", str(notes), "--to", "trusted", "--yes", "--as-prose", "--allow-secrets")
    assert shared(anna) == {"Cabin", "Wi-Fi"}


def test_a_yes_lasts_until_the_line_changes(anna: InsideNode, notes: Path) -> None:
    path = str(notes / "cabin.md")
    with pytest.raises(subprocess.CalledProcessError):
        on_terminal(anna, "publish", path, "--to", "trusted", typed="")
    assert LINE in on_terminal(anna, "publish", path, "--to", "trusted", typed="y")
    write(notes, {"cabin.md": CABIN + "And a lamp.\n"})
    assert anna.pkn("publish", path)["audience"] == "trusted"
    write(notes, {"cabin.md": CABIN + "And two lamps.\n"})
    assert anna.pkn("import", path)["by_audience"] == {"trusted": 1}
    anna.pkn("edit", "Cabin", "--append", "And wood.")

    changed = CABIN.replace("cellar", "roof")
    refused = anna.run("edit", "Cabin", "-", "--allow-secrets", text=changed)
    assert refused.returncode == 1 and "through the roof" in refused.stderr
    write(notes, {"cabin.md": changed})
    assert anna.pkn("publish", path, "--yes")["audience"] == "private"


def test_a_password_at_the_top_gets_one_question_and_another_for_more_readers(
    anna: InsideNode, notes: Path
) -> None:
    path = str(notes / "wifi.md")
    screen = on_terminal(anna, "publish", path, "--to", "trusted", typed="y")
    assert "holds a password" in screen and "Quince" not in screen
    assert anna.run("publish", path, "--to", "public", "--yes").returncode == 1
    assert anna.run("move", "Wi-Fi", "--to", "public", "--yes", "--allow-secrets").returncode == 1
    anna.pkn("import", path, "--to", "public", "--yes")
    assert [item["audience"] for item in anna.pkn("list")["items"]] == ["trusted"]


def test_the_note_of_a_bookmark_is_treated_like_any_other(anna: InsideNode) -> None:
    words = ("publish", "https://example.org/cabin", "--offline", "--to", "trusted", "--note")
    assert LINE in anna.run(*words, LINE).stderr and not shared(anna)
    item = anna.pkn(*words, LINE, "--as-prose", "--yes")["item"]
    assert anna.pkn(*words, f"{LINE}\n\nBring boots.")["item"] == item
    assert "Online: no" in on_terminal(anna, *words, "Online: no", typed="y")


def test_an_import_asks_once_about_each_guess(anna: InsideNode, notes: Path) -> None:
    screen = " ".join(on_terminal(anna, "import", str(notes), "--to", "trusted", typed="y\n\ny").split())
    assert LINE in screen and "draft: true" in screen
    assert shared(anna) == {"Wi-Fi"}
    assert "[y/N]" not in on_terminal(anna, "import", str(notes), "--to", "trusted", typed="")


async def test_the_browser_asks_and_names_a_binding_mark(tmp_path: Path) -> None:
    async with Inside("Anna", tmp_path).running() as daemon, browser_of(daemon) as browser:
        status, page = await browser.send("/write", text=CABIN, to="trusted")
        [box] = html.fromstring(page).xpath("//input[@name='secret']")
        assert status == 422 and not box.checked
        assert f'"{LINE}"' in html.fromstring(page).text_content()
        status, page = await browser.send("/write", text=CABIN, to="trusted", secret=box.get("value"))
        assert status == 200 and "for you alone" not in page
        _, page = await browser.send("/write", text="# Diary\n\nRain. #private", to="trusted")
        assert "for you alone, because it is tagged private" in page


async def test_a_yes_to_a_merge_conflict_overrules_no_guess(tmp_path: Path) -> None:
    async with following(tmp_path, {"lamp.md": "# Lamp\n"}, "trusted") as garden:
        write(garden.folder, {"wifi.md": WIFI + "\n<<<<<<< HEAD\nHall\n=======\nAttic\n>>>>>>> main\n"})
        await garden.rests()
        await garden.share("wifi.md")
        assert await garden.has("Wi-Fi") and await garden.shared() == {"Lamp"}


async def test_a_followed_folder_raises_one_alert_and_a_shared_note_stays_one_item(tmp_path: Path) -> None:
    files = {"wifi.md": "# Wi-Fi\n\nIn the hall.\n", "diary.md": "# Diary\n"}
    async with following(tmp_path, files, "trusted") as garden:
        folders = garden.one.daemon.import_export.folders
        write(
            garden.folder, {"cabin.md": CABIN, "wifi.md": WIFI, "diary.md": DIARY, "new.md": DIARY + "Rain"}
        )

        async def alerts() -> dict[str, str]:
            return {alert.code: alert.text for alert in await folders.list_alerts()}

        async def quotes() -> list[bool]:
            text = " ".join((await alerts()).values())
            return [quote in text for quote in (LINE, "Password: …", "diary.md", "new.md")]

        await until_so("the alerts", quotes, [True, True, False, False])
        await garden.rests()
        assert "Diary" not in await garden.shared()
        write(garden.folder, {"cabin.md": CABIN + "And a lamp.\n"})
        await garden.rests()
        assert set(await alerts()) == {"folder-kept-back"}

        await garden.share("wifi.md", can_ask=False)
        assert (await garden.kept(), await garden.versions("Wi-Fi")) == ({"wifi.md"}, 1)
        await garden.share("wifi.md")
        write(garden.folder, {"wifi.md": WIFI + "Behind the coats.\n"})
        await garden.rests()
        assert (await garden.kept(), await garden.versions("Wi-Fi")) == (set(), 3)
        assert "Cabin" not in await garden.shared()
