"""Work and requests that lie in a mailbox when people or the place change."""

import shutil
from pathlib import Path
from unittest.mock import patch

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.device_removal import RemoveDeviceRequest, ReviewRequest
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.control.work import RetractRequest
from pknd.network.mailbox.places.folder import FolderPlace
from tests.support.apart import OFFLINE, Apart, alerts, awake, visit
from tests.support.disk import files_with
from tests.support.inside import Inside
from tests.support.machines import another_machine, join, readable, write
from tests.support.office import invite
from tests.support.settling import settle
from tests.support.sharing import rows
from tests.support.wiki import CIRCLE, change, erase, page

pytestmark = pytest.mark.slow
BRUNO = CircleRequest(("Bruno",), yes=True)
HANDOVER = ('Bruno\'s work on "Handover"',)


async def with_unread_page(folder: Path) -> Apart:
    team = Apart(folder, "Anna", "Bruno")
    anna, bruno = await team.found()
    await visit(anna, bruno, anna)
    async with awake(bruno):
        await write(bruno, "Handover", CIRCLE)
    with patch.object(FolderPlace, "list", side_effect=OFFLINE):
        async with awake(anna) as daemon:
            await daemon.social.circles.remove(CIRCLE, BRUNO)
    return team


async def test_a_stop_and_an_end_name_the_work_that_waits(tmp_path: Path) -> None:
    team = await with_unread_page(tmp_path)
    async with awake(anna := team.people[0]) as daemon:
        assert (await daemon.network.mailboxes.turn_off(CIRCLE)).undecided == HANDOVER
        await daemon.network.mailboxes.use(CIRCLE, str(team.drive))
        assert (await daemon.network.mailboxes.end(CIRCLE)).undecided == HANDOVER
        assert (await daemon.network.mailboxes.state(CIRCLE)).undecided == HANDOVER
    async with awake(anna) as daemon:
        await daemon.social.circles.accept_pending(CIRCLE, BRUNO)
        assert readable(anna) == {"Handover"}
        await settle(70)
        assert not rows(anna, "SELECT number FROM mailbox")


@pytest.mark.parametrize("was_seen", [False, True])
async def test_the_loss_of_an_old_place_is_told(tmp_path: Path, was_seen: bool) -> None:
    team = await with_unread_page(tmp_path)
    (new := tmp_path / "new").mkdir()
    if not was_seen:
        shutil.rmtree(team.drive)
    async with awake(team.people[0]) as daemon:
        await daemon.network.mailboxes.use(CIRCLE, str(new), hint="New")
        if was_seen:
            assert not await alerts(daemon)
            shutil.rmtree(team.drive)
            await settle(70)
        assert "mailbox-old-place-lost" in await alerts(daemon)


async def test_deleted_unread_work_is_told_until_it_is_back(tmp_path: Path) -> None:
    team = await with_unread_page(tmp_path)
    async with awake(team.people[0]) as daemon:
        away = {one: one.rename(tmp_path / one.name) for one in team.files("pack")}
        await settle(70)
        assert await alerts(daemon) == ["mailbox-work-vanished"]
        for name, file in away.items():
            file.rename(name)
        await settle(70)
        assert not await alerts(daemon)


async def test_an_erased_page_beside_unread_work_is_told_until_that_is_accepted(tmp_path: Path) -> None:
    anna, bruno = await Apart(tmp_path, "Anna", "Bruno").found()
    async with awake(anna):
        codes = await page(anna, "# Codes\n\nThe door has 1234.\n")
    await visit(bruno, anna)
    with patch.object(FolderPlace, "list", side_effect=OFFLINE):
        async with awake(bruno):
            await change(bruno, codes, "door", "gate")
            await write(bruno, "Handover", CIRCLE)
        async with awake(anna) as daemon:
            await daemon.social.circles.remove(CIRCLE, BRUNO)
            await daemon.items.service.retract(codes, others=True)
    await visit(bruno)
    async with awake(anna) as daemon:
        assert await alerts(daemon) == ["mailbox-keeps-erased"]
        await daemon.social.circles.accept_pending(CIRCLE, BRUNO)
        await settle(70)
        assert readable(anna) == {"Handover"} and not await alerts(daemon)


async def test_an_erasure_hides_the_title_of_a_page_that_waits(tmp_path: Path) -> None:
    anna, bruno = await Apart(tmp_path, "Anna", "Bruno").found()
    async with awake(anna):
        await page(anna, "# Codes\n\nThe door has qqsesame7.\n")
    await visit(bruno, anna)
    async with awake(bruno):
        await write(bruno, "About qqsesame7", CIRCLE)
    with patch.object(FolderPlace, "list", side_effect=OFFLINE):
        async with awake(anna) as daemon:
            await daemon.social.circles.remove(CIRCLE, BRUNO)
    async with awake(anna) as daemon:
        assert "qqsesame7" in str(await daemon.network.mailboxes.state(CIRCLE))
        request = RetractRequest(words="qqsesame7", circle=CIRCLE)
        events = [event async for event in daemon.items.service.retract_all(request)]
        assert "may stay in 1 late change" in str(events[-1])
        assert (await daemon.network.mailboxes.state(CIRCLE)).undecided == ("Bruno's work",)
        await settle(70)
        work = (await daemon.social.circles.circle(CIRCLE)).work
        assert work and work.missed_erasure
        assert [change.title for change in work.withheld] == [""]
        await anna.env.store.erase_traces()
        assert not files_with(anna.env.store.home, b"About qqsesame7")
        accepted = await daemon.social.circles.accept_pending(CIRCLE, BRUNO)
        assert "erase the words again" in accepted.warnings[-1]


async def test_a_deletion_hides_no_waiting_title_but_erased_words_of_a_comment_do(tmp_path: Path) -> None:
    anna, bruno = await Apart(tmp_path, "Anna", "Bruno").found()
    async with awake(anna):
        item = await page(anna, "# Plan\n\nWe meet on Monday.\n")
    async with awake(bruno):
        await change(bruno, item, "Monday", "Friday")
        await bruno.daemon.items.remarks.comment(item, CommentRequest("The door has qqsesame7."))
    await visit(anna)
    async with awake(bruno):
        await write(bruno, "Handover", CIRCLE)
    with patch.object(FolderPlace, "list", side_effect=OFFLINE):
        async with awake(anna) as daemon:
            await daemon.social.circles.remove(CIRCLE, BRUNO)
    async with awake(anna) as daemon:
        await daemon.items.service.retract(item)
        assert rows(anna, "SELECT 1 FROM record WHERE kind = 'drop'")
        assert (await daemon.network.mailboxes.state(CIRCLE)).undecided == HANDOVER
        await erase(anna, "qqsesame7")
        assert (await daemon.network.mailboxes.state(CIRCLE)).undecided == ("Bruno's work",)


@pytest.mark.parametrize("has_room", [True, False])
async def test_a_removed_computers_unread_work_comes_back_after_a_yes(tmp_path: Path, has_room: bool) -> None:
    team = Apart(tmp_path, "Anna")
    [anna] = await team.found()
    async with awake(anna):
        await join(laptop := another_machine(anna), anna)
        async with awake(laptop):
            device = laptop.env.keys.device.hex()
    async with awake(laptop) as daemon:
        await daemon.network.mailboxes.use(CIRCLE, str(team.drive))
        await write(laptop, "On the train", CIRCLE)
    with patch.object(FolderPlace, "list", side_effect=OFFLINE):
        async with awake(anna) as daemon:
            await daemon.network.device_removal.remove_device(device, RemoveDeviceRequest())
    if not has_room:
        with patch("pknd.storage.store.records.admission.pending.MAX_PENDING_RECORDS", 0):
            async with awake(anna) as daemon:
                assert not (await daemon.network.device_reviews.review(device, ReviewRequest())).records
    async with awake(anna) as daemon:
        assert await alerts(daemon) == [] and not readable(anna)
        review = daemon.network.device_reviews.review
        [change] = (await review(device, ReviewRequest())).records
        await review(device, ReviewRequest(mine=(change.id,)))
        assert readable(anna) == {"On the train"}


async def test_a_halt_and_a_late_guest_show_after_a_start_without_the_storage(tmp_path: Path) -> None:
    team = await with_unread_page(tmp_path)
    anna, bruno = team.people
    async with awake(anna):
        team.link = await invite(anna)
    for file in team.files("notice"):
        file.unlink()
    await visit(bruno)
    await team.knock(Inside("Carla", tmp_path))
    team.skip(hours=9 * 24)
    await visit(anna)
    with patch.object(FolderPlace, "list", side_effect=OFFLINE):
        for one, code in ((anna, "mailbox-guests"), (bruno, "mailbox-halted")):
            async with awake(one) as daemon:
                assert await alerts(daemon) == [code]


@pytest.mark.parametrize("has_heard", [False, True])
async def test_a_letter_copied_into_the_old_place_undoes_no_move(tmp_path: Path, has_heard: bool) -> None:
    team = Apart(tmp_path, "Anna", "Chiara")
    anna, chiara = await team.found()
    await visit(anna, chiara)
    (new := tmp_path / "new").mkdir()
    async with awake(anna) as daemon:
        await daemon.network.mailboxes.use(CIRCLE, str(new), hint="New")
    if has_heard:
        await visit(chiara)
        for file in team.files("notice"):
            file.unlink()
    for letter in new.glob("*/letter-*"):
        shutil.copy(letter, team.drive / letter.relative_to(new))
    before = team.files()
    async with awake(chiara) as daemon:
        await write(chiara, "Salaries", CIRCLE)
        await settle(70)
        assert (await daemon.network.mailboxes.state(CIRCLE)).moved and team.files() == before
