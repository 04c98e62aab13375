"""A removed computer learns of its removal from the peers that refuse it, and loses nothing."""

from __future__ import annotations

from pathlib import Path

import pytest

from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.device_removal import RemoveDeviceRequest
from pkn_protocol.records.device_removal import removal_records
from pkn_protocol.records.signing import Ed25519Key
from pknd.base.errors import DomainError
from pknd.network.sync.service import REMOVED_BY_OWNER
from pknd.storage.keys.author_key import load_author_key
from pknd.storage.repair import repair
from tests.support.apart import awake, visit
from tests.support.harness import Node, running
from tests.support.inside import Inside
from tests.support.links import dial
from tests.support.machines import another_machine, befriend, join
from tests.support.page import browser_of
from tests.support.released import ReleasedNode
from tests.support.settling import settle
from tests.support.sharing import note, type_words
from tests.support.titles import titles
from tests.support.wiki import CIRCLE, wiki

pytestmark = pytest.mark.slow


async def remove(at: Inside, device: bytes) -> None:
    await at.daemon.network.device_removal.remove_device(device.hex(), RemoveDeviceRequest())
    await settle()


async def says_removed(computer: Inside) -> bool:
    return (await computer.daemon.faces.report.status()).removed


def author_key(person: Inside) -> Ed25519Key:
    return load_author_key(person.folder / "keys", person.env.keys.author, None)


async def test_a_computer_that_was_off_is_told_by_a_colleague(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Anna", "Bruno") as (anna, bruno):
        await join(laptop := another_machine(anna), anna)
        await visit(laptop, seconds=15)
        await remove(anna, laptop.env.keys.device)
        await anna.stop()
        async with awake(laptop) as daemon:
            assert await says_removed(laptop)
            with pytest.raises(DomainError, match="this computer was removed"):
                await daemon.social.circles.remove(CIRCLE, CircleRequest(("Bruno",)))
            with pytest.raises(DomainError, match="this computer was removed"):
                await note(laptop, "For nobody")
            for computer in (laptop, bruno):
                async with browser_of(computer.daemon) as browser:
                    home = (await browser.get("/"))[1]
                assert ("This computer was removed" in home) == (computer is laptop)


async def test_a_computer_that_is_dialled_is_told(tmp_path: Path) -> None:
    desk = Inside("Anna", tmp_path)
    laptop = another_machine(desk)
    bruno = Inside("Bruno", tmp_path)
    async with desk.running():
        await join(laptop, desk)
        await visit(laptop)
        await remove(desk, laptop.env.keys.device)
        async with awake(bruno):
            await befriend(desk, bruno)
    async with awake(laptop), bruno.running():
        assert not await says_removed(laptop)
        with pytest.raises(ChannelError, match="removed by its owner"):
            await dial(bruno.daemon, laptop.daemon)
        await settle()
        assert await says_removed(laptop)


async def test_a_told_computer_keeps_its_notes_through_a_repair_and_a_new_key(tmp_path: Path) -> None:
    desk = Inside("Anna", tmp_path)
    laptop = another_machine(desk)
    async with desk.running():
        await join(laptop, desk)
        async with awake(laptop):
            await note(laptop, "Before")
        old_device = laptop.env.keys.device
        await remove(desk, old_device)
    async with awake(laptop):
        await note(laptop, "Only here", "private")
    async with desk.running():
        async with awake(laptop):
            with pytest.raises(ChannelError, match="removed by its owner"):
                await dial(laptop.daemon, desk.daemon)

        with (laptop.folder / "pkn.db").open("r+b") as database:
            database.write(b"no header")
        assert repair(laptop.folder, now=laptop.now()).repaired
        async with awake(laptop):
            assert await says_removed(laptop)
            assert titles(laptop) == {"Before", "Only here"}

        type_words(laptop, desk, new_key=True)
        async with awake(laptop):
            await dial(laptop.daemon, desk.daemon)
            await settle()
            await remove(laptop, old_device)
            await settle(15)
            assert not await says_removed(laptop)
            assert titles(laptop) == titles(desk) == {"Before", "Only here"}


@pytest.mark.parametrize("claim", ["true", "words", "junk", "altered", "other author", "other device"])
async def test_only_the_owners_signature_removes_a_computer(tmp_path: Path, claim: str) -> None:
    anna = Inside("Anna", tmp_path)
    bruno = Inside("Bruno", tmp_path)
    async with anna.running(), bruno.running():
        await befriend(anna, bruno)
        await settle()
        signer = bruno if claim == "other author" else anna
        target = bruno if claim == "other device" else anna
        [record] = removal_records(author_key(signer), target.env.keys.device, [], time=anna.now())
        false_blocks = {
            "words": None,
            "junk": b"removed",
            "altered": record.block.replace(b"parts\x01", b"parts\x02"),
        }
        connection = bruno.daemon.network.channel.connections[anna.env.keys.device]
        await connection.close(CloseCode.BLOCKED, REMOVED_BY_OWNER, false_blocks.get(claim, record.block))
        await settle()
        assert await says_removed(anna) == (claim == "true")
        assert bool(anna.daemon.social.people.view.removed_devices) == (claim == "true")


@pytest.mark.needs("release")
@pytest.mark.parametrize("release", ["0.3.0", "0.8.0"])
def test_a_removed_computer_of_a_release_still_reads_the_reason(tmp_path: Path, release: str) -> None:
    desk = Node("Anna", tmp_path)
    laptop = ReleasedNode("Laptop", tmp_path, release)
    with running(desk):
        invitation = desk.pkn("device", "invite")["invitation"]
        try:
            laptop.pkn("up", "--join", invitation, "--listen", "127.0.0.1:0", "--no-mdns")
            desk.pkn("device", "remove", laptop.pkn("status")["device"], "--force", "--yes")
            assert REMOVED_BY_OWNER in laptop.run("connect", desk.address).stderr
        finally:
            laptop.run("down")
