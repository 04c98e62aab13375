"""A mailbox whose storage is idle, damaged, emptied, full or gone."""

import os
import shutil
from pathlib import Path
from unittest.mock import patch

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.mailbox.files import MAX_FILE_BYTES, FileKind, make_file_name
from pknd.network.mailbox.places import place
from pknd.network.mailbox.places.folder import FolderPlace
from pknd.network.mailbox.places.webdav import WebDavPlace
from pknd.storage.keys.logins import Login, save_login
from tests.support.apart import OFFLINE, Apart, alerts, awake, publish_file, visit
from tests.support.authoring import refused
from tests.support.homes import back_up, go_back
from tests.support.inside import Inside
from tests.support.machines import another_machine, join, readable, write
from tests.support.page import browser_of
from tests.support.settling import settle
from tests.support.sharing import rows
from tests.support.storages import USER, rclone_webdav
from tests.support.wiki import CIRCLE

pytestmark = pytest.mark.slow
FORM = f"/circle/mailbox?name={CIRCLE}"


async def test_small_packs_are_merged_and_an_idle_round_is_one_listing(tmp_path: Path) -> None:
    team = Apart(tmp_path, "Anna", "Bruno")
    anna, bruno = await team.found()
    async with awake(anna):
        for number in range(18):
            await write(anna, f"Page {number}", CIRCLE)
            await settle(1)
    async with awake(bruno):
        assert len(readable(bruno)) == 18
    assert len(team.files("pack")) == 3
    await visit(anna, bruno)
    with patch.object(
        FolderPlace, "_run_in_thread", autospec=True, side_effect=FolderPlace._run_in_thread
    ) as calls:
        async with awake(anna):
            assert calls.call_count == 1
            await write(anna, "Diary", "private")
            await settle(60)
        assert calls.call_count == 2


async def test_bad_files_stop_nothing_and_lost_ones_are_posted_again(tmp_path: Path) -> None:
    team = Apart(tmp_path, "Anna", "Bruno")
    anna, bruno = await team.found()
    packs: list[Path] = []
    async with awake(anna):
        for title in ("Cut off", "Flipped", "Lost", "Whole"):
            await write(anna, title, CIRCLE)
            await settle()
            packs += team.files("pack").difference(packs)
    cut, flipped, lost, whole = packs
    cut.write_bytes(cut.read_bytes()[:-9])
    flipped.write_bytes(flipped.read_bytes()[::-1])
    lost.unlink()
    foreign = [
        whole.with_name(one)
        for one in ("pack (conflict).pkn", *(make_file_name(kind, b"?") for kind in FileKind))
    ]
    for file in [*foreign, large := whole.with_name(make_file_name(FileKind.LETTER, b""))]:
        file.write_bytes(b"?")
    os.truncate(large, MAX_FILE_BYTES + 1)
    async with awake(bruno):
        assert readable(bruno) == {"Whole"}
    (later := whole.with_name(make_file_name(FileKind.PACK, b"another hash"))).write_bytes(b"pkn mailbox 2\n")
    for one in (bruno, anna, anna):
        team.skip(hours=2)
        await visit(one)
        assert flipped.exists()
    async with awake(bruno):
        assert len(readable(bruno)) == 4
    assert all(one.exists() for one in (*foreign, large, later, cut))
    assert not flipped.exists()


async def test_a_half_synced_file_stays_and_is_read_once_it_is_whole(tmp_path: Path) -> None:
    team = Apart(tmp_path, "Anna", "Bruno")
    anna, bruno = await team.found()
    async with awake(anna):
        await write(anna, "Handbook", CIRCLE)
    [pack] = team.files("pack")
    pack.write_bytes(bytes(len(whole := pack.read_bytes())))
    for hours in (2, 40 * 24, 25):
        await visit(bruno)
        team.skip(hours=hours)
    assert pack.exists()
    async with awake(bruno) as daemon:
        assert (
            "mailbox-damaged" in await alerts(daemon)
            and pack.name in daemon.network.mailboxes.list_problems()[0]
        )
    team.skip(hours=25)
    pack.write_bytes(whole)
    async with awake(bruno):
        assert readable(bruno) == {"Handbook"}


async def test_a_guests_damaged_letter_and_a_damaged_part_are_written_again(tmp_path: Path) -> None:
    team = Apart(tmp_path, "Anna", "Bruno")
    anna, bruno = await team.found()
    (scan := tmp_path / "scan.bin").write_bytes(os.urandom(1_100_000))
    async with awake(anna) as daemon:
        await daemon.items.service.publish(PublishRequest(path=str(scan), audience=CIRCLE))
    for file in team.files("letter") | team.files("part"):
        file.write_bytes(file.read_bytes()[::-1])
    team.skip(hours=25)
    for one in (anna, bruno, bruno, anna):
        await visit(one, seconds=70)  # Parts are fetched last, so the next round's receipt names them.
        team.skip(hours=2)
    async with awake(bruno):
        assert rows(bruno, "SELECT complete FROM payload WHERE size > 1000000") == {(1,)}


async def test_silent_full_and_gone_storage_each_give_one_alert(tmp_path: Path) -> None:
    team = Apart(tmp_path, "Anna", "Bruno")
    anna, bruno = await team.found()
    team.skip(hours=73)
    async with awake(anna) as daemon:
        assert await alerts(daemon) == ["mailbox-silent"]
        await write(anna, "Handbook", CIRCLE)
    with patch.object(FolderPlace, "write", side_effect=place.full_error("drive")):
        async with awake(bruno) as daemon:
            assert readable(bruno) == {"Handbook"}
            await write(bruno, "Wifi", CIRCLE)
            [alert] = await daemon.network.mailboxes.alerts()
            assert alert.text == 'the mailbox of aero does not work: the storage "drive" is full'
    shutil.rmtree(team.drive / place.ROOT_FOLDER)
    async with awake(bruno) as daemon:
        assert await alerts(daemon) == ["mailbox-failing"] and not any(team.drive.iterdir())
        (wrong := tmp_path / "wrong").mkdir()
        await refused(daemon.network.mailboxes.use(CIRCLE, str(wrong)), "unreachable")
        await daemon.network.mailboxes.use(CIRCLE, str(team.drive))
        assert not await alerts(daemon)
    async with awake(anna) as daemon:
        assert readable(anna) == {"Handbook", "Wifi"} and not await alerts(daemon)


async def test_a_restored_backup_gets_its_later_pages_back(tmp_path: Path) -> None:
    [anna] = await Apart(tmp_path, "Anna").found()
    async with awake(anna):
        await back_up(anna)
        await write(anna, "Later", CIRCLE)
    go_back(anna)
    async with awake(anna):
        assert readable(anna) == {"Later"}


async def test_placeholders_count_against_the_mailbox_over_a_restart(tmp_path: Path) -> None:
    team = Apart(tmp_path, "Anna", "Bruno")
    anna, bruno = await team.found()
    async with awake(anna):
        await write(anna, "Handbook", CIRCLE)
    [pack] = team.files("pack")
    placeholder = pack.rename(pack.with_name(f".{pack.name}.icloud"))
    for _ in range(2):
        async with awake(bruno) as daemon:
            assert await alerts(daemon) == ["mailbox-failing"]
            async with browser_of(daemon) as browser:
                shown = (await browser.get(FORM))[1]
            assert "1 file cannot be read" in shown
        team.skip(hours=2)
    placeholder.rename(pack)
    async with awake(bruno) as daemon:
        assert readable(bruno) == {"Handbook"} and await alerts(daemon) == []
        with patch.object(FolderPlace, "read", return_value=None):
            await refused(daemon.network.mailboxes.use(CIRCLE, str(team.drive)), "unreachable")


async def test_a_wrong_password_is_tried_twice_and_then_after_hours(tmp_path: Path) -> None:
    team = Apart(tmp_path, "Anna")
    [anna] = await team.found()
    with patch.object(FolderPlace, "list", side_effect=place.denied_error("drive", is_login=True)) as logins:
        for expected in (2, 2, 3):
            await visit(anna, seconds=200)
            assert logins.call_count == expected
            team.skip(hours=4)
    async with awake(anna) as daemon:
        assert await alerts(daemon) == ["mailbox-failing"]
        async with browser_of(daemon) as browser:
            assert "the right password" in (await browser.get(FORM))[1]
            await browser.send("/circle/mailbox", name=CIRCLE, place=str(team.drive))
        assert not await alerts(daemon)


@pytest.mark.needs("rclone")
async def test_teams_on_one_server_share_the_tries_and_the_new_password(tmp_path: Path) -> None:
    anna, drive = Inside("Anna", tmp_path), tmp_path / "server" / "drive" / "Aero Büro"
    with rclone_webdav(tmp_path / "server") as address:
        # All before the first request, since rclone keeps a folder's listing.
        for name in (names := ("aero", "choir", "chess")):
            (drive / name).mkdir()
        async with awake(anna) as daemon:
            for name in names:
                await daemon.social.circles.create(name, CircleRequest())
                await daemon.network.mailboxes.use(name, f"{address}/{name}")
            states = await daemon.network.mailboxes.states()
        for one in states:
            save_login(next(tmp_path.rglob("*.login")).parent, one.address or "", Login(USER, "outdated"))
        with patch.object(WebDavPlace, "list", autospec=True, side_effect=WebDavPlace.list) as logins:
            for _ in range(2):
                async with awake(anna) as daemon:
                    await daemon.network.mailboxes.flush()
                    assert (await alerts(daemon), logins.call_count) == (["mailbox-failing"] * 3, 2)
        async with awake(anna) as daemon:
            await daemon.network.mailboxes.use("aero", f"{address}/aero")
            await daemon.network.mailboxes.flush()
            assert not await alerts(daemon)


async def test_an_account_that_may_only_read_goes_on_reading(tmp_path: Path) -> None:
    anna, bruno = await Apart(tmp_path, "Anna", "Bruno").found()
    for title in ("Handbook", "Rota"):
        async with awake(anna):
            await write(anna, title, CIRCLE)
        with patch.object(FolderPlace, "write", side_effect=place.denied_error("drive", is_login=True)):
            async with awake(bruno) as daemon:
                await settle(200)
                assert title in readable(bruno) and await alerts(daemon) == ["mailbox-failing"]


async def test_a_file_above_the_limit_says_why_it_stays(tmp_path: Path) -> None:
    [anna] = await Apart(tmp_path, "Anna").found()
    with patch("pkn_protocol.mailbox.parts.MAX_CARRIED_BYTES", 1_099_999):
        async with awake(anna) as daemon:
            written = await daemon.network.deliveries.status_of_record(await publish_file(anna, 1_100_000))
            assert (
                written
                and written.stage == "local"
                and "100 MiB that a mailbox carries" in str(written.reason)
            )
            [alert] = await daemon.network.mailboxes.alerts()
            assert "scan-1100000" in alert.text and "needs a connection" in alert.text


async def test_an_upload_limit_holds_back_only_larger_items_and_names_them(tmp_path: Path) -> None:
    team, upload = Apart(tmp_path, "Anna", "Bruno"), FolderPlace.write
    anna, bruno = await team.found()

    async def limited(folder: FolderPlace, name: str, data: bytes) -> None:
        if len(data) > 1 << 20:
            raise place.PlaceError(place.PlaceFailure.TOO_LARGE, "too large")
        await upload(folder, name, data)

    with patch.object(FolderPlace, "write", limited):
        async with awake(anna):
            for size in (1_100_000, 1_048_400, 899_000, 400_000):
                await publish_file(anna, size)
        async with awake(bruno):
            assert rows(bruno, "SELECT size FROM payload WHERE complete") == {(899_000,), (400_000,)}
        async with awake(anna) as daemon:
            async with browser_of(daemon) as browser:
                shown = (await browser.get(FORM))[1]
            assert shown.count("only over a connection") == 2 and "scan-1100000" in shown
            [group] = await daemon.network.deliveries.undelivered()
            assert (group.stage, group.files) == ("local", 2) and "upload" in str(group.reason)
    with patch.object(FolderPlace, "list", side_effect=OFFLINE):
        async with awake(anna) as daemon:
            assert await alerts(daemon) == ["mailbox-too-large"]
    await visit(anna)
    async with awake(bruno):
        assert len(rows(bruno, "SELECT size FROM payload WHERE complete")) == 4


async def test_a_private_note_says_that_no_mailbox_takes_it_to_the_other_machine(tmp_path: Path) -> None:
    [anna] = await Apart(tmp_path, "Anna").found()
    async with awake(anna) as daemon:
        diary = await write(anna, "Diary", "private")
        assert await daemon.network.deliveries.status_of_record(diary) is None
        await join(another_machine(anna), anna)
        await settle()
        assert "needs a connection" in str(await daemon.network.deliveries.status_of_record(diary))
