"""The one state that says whether the user could come back, and the trial of a backup."""

import io
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from subprocess import PIPE
from typing import Any

import pytest
from PIL import Image

from pkn_protocol.control.backups import CheckWordsRequest, OnlyHere
from pkn_system import system
from pknd.base.errors import DomainError
from pknd.storage.backup import program
from pknd.storage.backup.home_files import LAST_BACKUP_FILE_NAME
from pknd.storage.keys.words import words_state
from pknd.storage.store.settings import WORDS_FACT
from tests.support.backups import DAY, alerts, back_up_night, lose_computer, status
from tests.support.chain import on_terminal
from tests.support.harness import Node, running, trust_each_other, wait_for
from tests.support.homes import back_up
from tests.support.inside import Inside, until_so
from tests.support.machines import another_machine, join, meet, write
from tests.support.page import Browser, anna, browser, downloaded, part_of
from tests.support.settling import settle

__all__ = ["anna", "browser"]
pytestmark = pytest.mark.slow


async def safety(person: Inside) -> Any:
    return (await status(person)).safety


async def home_notices(browser: Browser) -> list[str]:
    return [notice.get("data-alert") for notice in part_of((await browser.get("/"))[1], "live-notices")]


async def test_one_notice_leads_to_the_words_and_a_folder(
    anna: Inside, browser: Browser, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for variable in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(variable, str(tmp_path))
    (cloud := tmp_path / "Nextcloud").mkdir()
    (cloud / "Letter.txt").touch()
    assert await home_notices(browser) == []
    await write(anna, "Diary", "private")
    assert await home_notices(browser) == ["safety"]
    assert "1 item is only on this computer, with no backup" in (await browser.get("/drafts"))[1]
    assert not [alert for alert in await anna.daemon.frontends.report.alerts(thorough=True) if alert.next]
    await browser.send("/backup/later")
    assert "safety" not in await home_notices(browser)
    anna.pass_time(15 * DAY)
    assert await home_notices(browser) == ["safety"]
    anna.pass_time(-15 * DAY)  # The backup's program reads the machine's clock.

    assert "Back up to Nextcloud" in (await browser.get("/backup"))[1] and len(list(cloud.iterdir())) == 1
    status, refusal = await browser.send("/machine/nightly", suggested=str(tmp_path / "elsewhere"))
    assert status == 400 and "is not there any more" in refusal and not (tmp_path / "elsewhere").exists()
    words = " ".join(re.findall(r"<li>([a-z]+)</li>", (await browser.send("/machine/words"))[1]))
    assert (await safety(anna)).words == "shown"
    assert "Your paper is right" in (await browser.send("/backup/words", words=words))[1]
    await browser.send("/machine/nightly", suggested=str(cloud / "pkn backups"))
    await settle()
    state = await safety(anna)
    assert (state.words, state.only_here, state.is_at_risk) == ("confirmed", OnlyHere(), False)
    assert Path(state.backup.file).parent == cloud / "pkn backups"
    assert "checked and complete" in (await browser.get("/machine"))[1]
    await write(anna, "Letter", "private")
    assert (await safety(anna)).only_here.items == 1 and "safety" not in await home_notices(browser)


def test_the_words_of_a_replaced_identity_prove_nothing(tmp_path: Path) -> None:
    """Releases up to 0.12 left the file `words-shown` behind when a computer joined another identity."""
    old_keys = tmp_path / "before-restore-20260102T000000" / "keys"
    for folder, author in ((old_keys, "11"), (tmp_path / "keys", "22")):
        folder.mkdir(parents=True)
        (folder / "author.pub").write_text(author * 32, "ascii")
    (tmp_path / "words-shown").touch()
    for day, state in ((1, "unknown"), (3, "confirmed")):
        shown_at = datetime(2026, 1, day, tzinfo=UTC).timestamp()
        os.utime(tmp_path / "words-shown", (shown_at, shown_at))
        assert words_state(tmp_path, tmp_path / "keys") == state


@pytest.fixture
def cloud(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for variable in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(variable, str(tmp_path))
    (tmp_path / "Dropbox").mkdir()
    (tmp_path / "Dropbox" / ".dropbox").touch()
    return tmp_path / "Dropbox"


@pytest.mark.parametrize("way", ["download", "folder"])
async def test_a_backup_on_this_disk_ends_the_notice_only_if_she_copies_it(anna, browser, tmp_path, way):
    await anna.daemon.items.identity.recovery_words()
    await write(anna, "Diary", "private")
    if way == "download":
        await downloaded(browser, "/machine/backup")
    else:
        await anna.config.set("backup_folder", str(tmp_path))
    await until_so("the backup", lambda: has_backup(anna), True)
    assert (await safety(anna)).only_here.items == 1 and await home_notices(browser) == ["safety"]
    home = (await browser.get("/"))[1]
    assert "Your last backup is not known to exist elsewhere" in home and "I copy it elsewhere myself" in home
    await browser.send("/backup/later", copied="true")
    anna.pass_time(60 * DAY)
    assert not (await safety(anna)).is_at_risk
    await browser.send("/backup/copied", copied="false")
    assert (await safety(anna)).is_at_risk


async def has_backup(person):
    return (await safety(person)).backup is not None


async def test_a_backup_that_is_gone_stops_counting(anna, cloud):
    await anna.daemon.items.identity.recovery_words()
    await write(anna, "Diary", "private")
    file = back_up_night(anna, 0, cloud)
    assert not (await safety(anna)).is_at_risk
    file.unlink()
    state = await safety(anna)
    assert state.is_at_risk and state.backup is None and state.only_here.items == 1


async def test_a_download_that_0_13_noted_stops_counting(anna):
    await write(anna, "Diary", "private")
    reach = {"time": anna.now(), "serial": 999, "draft_time": 0}
    passed = {"time": reach["time"], "file": "", "place": "download"}
    note = {"time": reach["time"], "file": "", "reach": reach, "passed": passed}
    (anna.folder / LAST_BACKUP_FILE_NAME).write_text(json.dumps(note))
    assert (await safety(anna)).only_here.items == 1


@pytest.fixture
def memory_folder(tmp_path):
    if not Path("/dev/shm").is_dir() or Path("/dev/shm").stat().st_dev == tmp_path.stat().st_dev:
        pytest.skip("there is no folder in memory")
    with tempfile.TemporaryDirectory(dir="/dev/shm") as parent:
        (folder := Path(parent, "backups")).mkdir()
        yield folder


@pytest.mark.needs("posix")
async def test_a_backup_in_memory_does_not_count_even_if_it_once_did(anna, memory_folder):
    await write(anna, "Diary", "private")
    await anna.config.set("backup_folder", str(memory_folder))
    await until_so("the backup", lambda: has_backup(anna), True)
    backup = (await safety(anna)).backup
    reach = {"time": backup.time, "serial": 999, "file": backup.file, "place": "other-drive"}
    passed = {"time": backup.time, "file": backup.file, "place": "other-drive"}
    earlier_note = {"time": backup.time, "file": backup.file, "reach": reach, "passed": passed}
    for _ in range(2):
        state = await safety(anna)
        assert state.backup.place == "memory" and state.only_here.items == 1
        (anna.folder / LAST_BACKUP_FILE_NAME).write_text(json.dumps(earlier_note))


# The machine may have one disk only, so the folder in memory is passed off as a second one.
WITH_SECOND_DISK = """
import runpy, pkn_system
pkn_system.system.disks_of = lambda path: frozenset([path.stat().st_dev])
runpy.run_module("pknd.storage.backup", run_name="__main__")
"""


async def test_a_deleted_backup_is_gone_and_one_on_an_unmounted_drive_is_judged_by_its_age(
    anna, memory_folder, monkeypatch
):
    monkeypatch.setattr(program, "_PYTHON_ARGUMENTS", ("-P", "-c", WITH_SECOND_DISK))
    monkeypatch.setattr(system, "disks_of", lambda path: frozenset([path.stat().st_dev]))
    await anna.daemon.items.identity.recovery_words()
    await write(anna, "Diary", "private")
    await anna.config.set("backup_folder", drive := str(memory_folder))
    await until_so("the backup", lambda: has_backup(anna), True)
    await settle()
    assert (await safety(anna)).only_here.items == 0
    shutil.rmtree(memory_folder)
    assert (await safety(anna)).only_here.items == 1
    monkeypatch.setattr(os.path, "ismount", lambda path: str(path) == "/")
    anna.pass_time(DAY)
    await anna.config.set("backup_folder", drive)
    await settle()
    assert "backup" not in await alerts(anna) and (await safety(anna)).only_here.items == 0
    anna.pass_time(3 * DAY)
    assert "is not there; the last one is 4 days old" in (await alerts(anna))["backup"]


async def test_a_restored_home_leaves_the_backups_of_the_old_computer(tmp_path):
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        await back_up(anna)
    earlier = {back_up_night(anna, day) for day in (1, 2)}
    await lose_computer(anna)
    later = [back_up_night(anna, day) for day in range(3, 11)]
    assert set((tmp_path / "drive").iterdir()) == earlier | set(later)


@pytest.mark.needs("posix")
@pytest.mark.parametrize("action", ["check", "restore"])
def test_a_closed_terminal_leaves_nothing_unpacked(tmp_path, action):
    ada, borrowed, file = Node("Ada", tmp_path), tmp_path / "borrowed", tmp_path / "ada.backup"
    (tmp_path / "film.bin").write_bytes(os.urandom(40_000_000))
    with running(ada):
        ada.pkn("publish", str(tmp_path / "film.bin"), "--to", "private")
        ada.pkn("backup", str(file))
        paper = ada.run("identity", "recovery-words").stdout
    command = [sys.executable, "-m", "pknd.storage.backup", action, "--home", borrowed, "--file", file]
    with subprocess.Popen(command, stdin=PIPE, stdout=PIPE, stderr=PIPE, text=True) as process:
        assert process.stdin and process.stderr
        process.stdin.write(paper)
        process.stdin.close()
        while process.poll() is None and not list(borrowed.glob("*/pkn.db")):
            pass
        for _ in ("terminal", "shell"):
            process.send_signal(signal.SIGHUP)
        assert process.stderr.read() == ""
    assert not list(borrowed.glob("*/pkn.db"))


async def test_a_backup_by_hand_counts_for_a_week_and_its_age_is_no_fault(anna: Inside, cloud: Path) -> None:
    await anna.daemon.items.identity.recovery_words()
    back_up_night(anna, 0, cloud)
    await write(anna, "Diary", "private")
    assert not (await safety(anna)).is_at_risk
    anna.pass_time(8 * DAY)
    assert (await safety(anna)).is_at_risk and "8 days old" in (await alerts(anna))["backup-old"]


async def test_every_computer_warns_until_one_has_shown_the_words(anna: Inside, tmp_path: Path) -> None:
    laptop = another_machine(anna)
    await write(anna, "Diary", "private")
    await join(laptop, anna)
    async with laptop.running() as daemon:
        await meet(laptop, anna)
        await settle(seconds=10)
        assert (await safety(laptop)).words == "unseen" and "words-unseen" in await alerts(laptop)
        assert (await safety(anna)).only_here.items == 0, "the laptop has the diary"
        with pytest.raises(DomainError) as refusal:
            await daemon.items.identity.recovery_words()
        assert "paper" not in refusal.value.line()
        setting = await laptop.config.set("backup_folder", str(tmp_path))
        assert [alert.code for alert in setting.alerts] == ["backup-words"]
        await anna.daemon.items.identity.recovery_words()
        await settle()
        assert (await safety(laptop)).words == "shown"
        assert not {"backup-words", "words-unseen"} & (await alerts(laptop)).keys()


async def test_a_computer_that_cannot_know_says_so_until_the_words_are_typed(tmp_path: Path) -> None:
    anna = Inside("Anna", tmp_path)
    laptop = another_machine(anna)
    async with anna.running() as first:
        words = await first.items.identity.recovery_words()
        await join(laptop, anna)
    async with laptop.running() as daemon:
        assert not await laptop.env.store.read(WORDS_FACT.members)
        await laptop.config.set("backup_folder", str(tmp_path))
        await settle()
        found = {alert.code: alert for alert in await daemon.frontends.report.alerts(thorough=True)}
        assert not found["words-unknown"].next and "backup-words" not in found
        keys = {path: path.read_bytes() for path in (laptop.folder / "keys").iterdir()}
        assert (
            await daemon.frontends.services.safety.check_words(CheckWordsRequest(words))
        ).words == "confirmed"
        assert keys == {path: path.read_bytes() for path in (laptop.folder / "keys").iterdir()}
        async with anna.running():
            await meet(laptop, anna)
            await settle()
            assert (await safety(anna)).words == "confirmed"


@pytest.mark.needs("posix")
def test_commands_show_the_state_and_take_the_words_as_printed(tmp_path: Path) -> None:
    ada, new, file = Node("Ada", tmp_path), Node("New", tmp_path), tmp_path / "ada.backup"
    with running(ada):
        ada.publish("# Nettle soup", "--to", "private")
        for command in ("status", "doctor"):
            assert re.search(r"only here +1 item", ada.run(command).stdout)
        script = ada.run("device", "invite")
        assert script.returncode == 0 and "never shown" in script.stderr
        assert " 1 " in on_terminal(ada, "device", "invite", typed="y\ny\n")
        paper = ada.run("identity", "recovery-words").stdout
        assert "23 words" in ada.run("identity", "check-words", text=paper.rsplit(maxsplit=2)[0]).stderr
        assert ada.pkn("identity", "check-words", text=paper)["words"] == "confirmed"
        assert "still on this disk" in ada.run("status").stdout
        ada.pkn("backup", str(file))
        on_terminal(ada, "identity", "check-words", typed=f"{' '.join(paper.split())}\ny")
        assert not ada.pkn("identity")["author_secret_on_disk"]
    assert new.pkn("backup", "--check", str(file), text=paper)["items"] == 1 and not new.home.exists()
    shown = on_terminal(new, "restore", str(file), typed="\n" + paper)
    assert "Which computer made the backup?" in shown and "1 item of yours restored" in shown
    with running(new):
        assert len(new.pkn("device", "list")["devices"]) == 2


def test_a_trial_changes_nothing_and_a_lost_note_comes_back_private(tmp_path: Path) -> None:
    ada, notes, file = Node("Ada", tmp_path), tmp_path / "notes", tmp_path / "ada.backup"
    notes.mkdir()
    Image.new("RGB", (40, 40), "green").save(picture := io.BytesIO(), "PNG")
    (notes / "leaf.png").write_bytes(picture.getvalue())
    (notes / "Soup.md").write_text(
        "---\naudience: public\n---\n# Soup\n\nNettles.\n\n![](leaf.png)\n", "utf-8"
    )
    with running(ada):
        ada.pkn("import", str(notes), "--to", "public", "--yes")
        ada.publish("# Soup stock", "--to", "private")
        ada.pkn("backup", str(file))
        ada.pkn("retract", "Soup", "--yes")
        before = ada.pkn("status")["safety"]
        report = ada.pkn("backup", "--check")
        assert {note["title"] for note in report["notes"] if not note["is_here"]} >= {"Soup"}
        assert "is whole" in ada.run("backup", "--check", str(file)).stdout
        assert ada.pkn("status")["safety"] == before
        assert "several items" in ada.run("restore", str(file), "--note", "sou").stderr
        back = ada.pkn("restore", str(file), "--note", "soup")
        shown = ada.pkn("show", back["item"])
        assert shown["audience"] == "private" and "Nettles" in shown["text"] and len(back["files"]) == 1
        assert {item["audience"] for item in ada.pkn("list")["items"]} == {"private"}
        assert len(shown["links"]) == 1, "the picture is in its place"
        assert not list(ada.home.glob("backup-*-*"))
        file.write_bytes(file.read_bytes()[:-1])
        assert "cut short" in ada.run("backup", "--check").stderr
        assert ada.pkn("status")["safety"]["backup"] is None
        assert not list(ada.home.glob("backup-*-*"))


def test_an_outdated_file_does_not_replace_the_text_that_friends_returned(tmp_path: Path) -> None:
    ada, ben, file = Node("Ada", tmp_path), Node("Ben", tmp_path), tmp_path / "ada.backup"
    note, old_text = tmp_path / "Soup.md", "# Soup\n\nNettles.\n\nWater.\n\nSalt.\n"

    def text_at(node: Node) -> str:
        return node.run("show", "Soup").stdout

    with running(ada, ben):
        trust_each_other(ada, ben)
        ada.connect(ben)
        note.write_text(old_text, "utf-8")
        ada.pkn("import", str(note), "--to", "public")
        ada.pkn("backup", str(file))
        note.write_text(old_text.replace("Nettles", "Young nettles"), "utf-8")
        ada.pkn("import", str(note))
        wait_for("Ben to have the new text", lambda: "Young" in text_at(ben))
        ada.stop()
        ada.pkn("restore", str(file), "--yes")
        ada.start().connect(ben)
        wait_for("the new text to return", lambda: "Young" in text_at(ada))
        ada.pkn("status", "--review", "--yes")
        note.write_text(old_text.replace("Salt", "Pepper"), "utf-8")
        ada.pkn("import", str(note))
        assert "Young nettles" in text_at(ada) and "Pepper" in text_at(ada)
