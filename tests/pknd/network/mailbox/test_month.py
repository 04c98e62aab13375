"""A team's month over each kind of storage. Only one of its three daemons is ever awake."""

import os
from base64 import b64encode
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.invitations import JoinRequest
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.control.sign_offs import SIGNED, AskRequest, RequestChoice, SignRequest
from pkn_protocol.control.work import RetractRequest
from pkn_protocol.mailbox.catalogue import DAY_MS
from pkn_protocol.records.ids import did_key
from pknd.daemon import Daemon
from pknd.formats.http_client.routes import RouteChooser
from pknd.network.mailbox.places.addresses import check_address, open_place
from pknd.network.mailbox.places.place import Place
from pknd.network.mailbox.places.server import Reply, ServerClient
from tests.support.apart import alerts, awake, publish_file
from tests.support.authoring import refused, text_of
from tests.support.disk import files_with
from tests.support.inside import Inside
from tests.support.machines import another_machine, readable, write
from tests.support.office import invite
from tests.support.settling import settle
from tests.support.sharing import comments, keys_at, rows, type_words
from tests.support.storages import rclone_webdav, seaweed_s3
from tests.support.syncthing import synced
from tests.support.titles import titles
from tests.support.wiki import CIRCLE, change, page
from tests.support.work import as_work

NAMES = ("Annika", "Bernhard", "Carlotta")
"""These and the words are too long to occur in ciphertext by chance."""
WORDS = ("Handbook", "Monday", "Tuesday", "hangar", "qqsesame7", "Salaries", "Moved by", "/aero", "treasury")
HANDBOOK = "# Handbook\n\nWe meet on Monday.\n\nThe key is qqsesame7.\n\nTools are in the cellar.\n"
MERGED = HANDBOOK.replace("Monday", "Tuesday").replace("cellar", "hangar")
ERASED = MERGED.replace("qqsesame7", "[erased]")
FILE_BYTES, LONG_BYTES = 9 * 1024 * 1024, 60_000
"""A file of two parts, and a page whose pack can be told by its size."""
TURN_SECONDS = 35


class Month:
    """`carry` returns when the changes in one person's folder have reached the others."""

    def __init__(
        self, folder: Path, addresses: Sequence[object], carry: Callable[[Path], None] | None = None
    ) -> None:
        self.folder, self._carry = folder, carry
        self.addresses = dict(zip(NAMES, map(str, addresses), strict=True))
        self.stored: dict[str, bytes] = {}
        self.ever_stored: dict[str, bytes] = {}
        self.keys: set[bytes] = set()

    @asynccontextmanager
    async def day(self, number: int, person: Inside) -> AsyncIterator[Daemon]:
        person.offset = number * DAY_MS
        async with awake(person) as daemon:
            yield daemon
            await settle(TURN_SECONDS)
            assert not daemon.network.sync.peers()
            assert not [one.problem for one in await daemon.network.mailboxes.states() if one.problem]
        self.keys |= {person.env.keys.author, person.env.keys.device}
        async with self.storage(person) as place:
            self.stored = {
                name: self.ever_stored.get(name) or await place.read(name, size) or b""
                for name, size in (await place.list()).items()
            }
        self.ever_stored |= self.stored

    @asynccontextmanager
    async def storage(self, person: Inside) -> AsyncIterator[Place]:
        """Reach the files as a person can without pkn."""
        address = self.addresses[person.name]
        place = open_place(*check_address(address, person.folder), person.env, RouteChooser())
        try:
            yield place
        finally:
            await place.close()
        if self._carry:
            self._carry(Path(address))

    def large_files(self) -> set[str]:
        return {name for name, data in self.stored.items() if len(data) > LONG_BYTES}


@pytest.fixture(
    params=[
        pytest.param("folder", marks=pytest.mark.slow),
        *(
            pytest.param(one, marks=[pytest.mark.long, pytest.mark.needs(one)])
            for one in ("syncthing", "rclone", "weed")
        ),
    ]
)
def month(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Month]:
    drive, send = tmp_path / "drive", ServerClient.request

    async def counted(*arguments: Any, **named: Any) -> Reply:
        with as_work():
            return await send(*arguments, **named)

    if request.param == "folder":
        drive.mkdir()
        yield Month(tmp_path, [drive] * 3)
    elif request.param == "syncthing":
        with synced(tmp_path / "syncthing", copies := [drive / one for one in NAMES]) as carry:
            yield Month(tmp_path, copies, carry)
    else:
        monkeypatch.setattr(ServerClient, "request", counted)
        with {"rclone": rclone_webdav, "weed": seaweed_s3}[request.param](drive) as address:
            yield Month(tmp_path, [address] * 3)


async def test_a_team_that_never_meets_lives_a_month_and_the_storage_learns_nothing(month: Month) -> None:
    anna, ben, carla = (Inside(name, month.folder) for name in NAMES)
    handbook = await join(month, anna, ben, carla)
    await work(month, anna, ben, carla, handbook)
    await erase(month, anna, ben, carla, handbook)
    await remove(month, anna, ben, carla)
    await restore(month, anna, carla, handbook)

    assert all(month.ever_stored.values())
    assert {one.partition("-")[0] for one in month.ever_stored} >= {
        "knock",
        "letter",
        "notice",
        "pack",
        "part",
        "receipt",
    }
    stored = b"".join(name.encode() + data for name, data in month.ever_stored.items())
    texts = [*NAMES, *WORDS, *(form for key in month.keys for form in (key.hex(), did_key(key)))]
    secrets = [*map(str.encode, texts), *month.keys, *map(b64encode, month.keys)]
    secrets += [one.read_bytes()[:16] for one in month.folder.glob("scan-*")]
    assert not [one for one in secrets if one in stored]


async def join(month: Month, anna: Inside, *guests: Inside) -> str:
    async with month.day(1, anna) as daemon:
        await daemon.social.circles.create(CIRCLE, CircleRequest())
        await daemon.network.mailboxes.use(CIRCLE, month.addresses[anna.name])
        handbook, link = await page(anna, HANDBOOK), await invite(anna)
    for guest in guests:
        async with month.day(2, guest) as daemon:
            await daemon.network.mailboxes.join(JoinRequest(link), month.addresses[guest.name])
    async with month.day(3, anna) as daemon:
        await daemon.social.circles.create("treasury", CircleRequest(("Bernhard",), team=CIRCLE))
        await write(anna, "Salaries", "treasury")
        assert rows(anna, "SELECT stage FROM undelivered")
    return handbook


async def work(month: Month, anna: Inside, ben: Inside, carla: Inside, handbook: str) -> None:
    """Carlotta edits without the storage, while Bernhard edits the same page."""
    async with month.day(4, carla) as daemon:
        assert readable(carla) == {"Handbook"}
        await daemon.network.mailboxes.turn_off(CIRCLE)
        await change(carla, handbook, "cellar", "hangar")
    async with month.day(5, ben) as daemon:
        assert readable(ben) == {"Handbook", "Salaries"} and await text_of(daemon, handbook) == HANDBOOK
        await change(ben, handbook, "Monday", "Tuesday")
        await daemon.items.remarks.comment(handbook, CommentRequest(text="Moved by a day"))
        await publish_file(ben, FILE_BYTES)
    async with month.day(8, carla) as daemon:
        await daemon.network.mailboxes.use(CIRCLE, month.addresses[carla.name])
        await settle()
        assert await text_of(daemon, handbook) == MERGED and len(readable(carla)) == 2
    async with month.day(9, anna) as daemon:
        assert await text_of(daemon, handbook) == MERGED and "Moved by a day" in comments(anna)
        assert not rows(anna, "SELECT stage FROM undelivered")
        await daemon.items.sign_offs.ask_to_read(handbook, AskRequest(people=("Bernhard",)))


async def erase(month: Month, anna: Inside, ben: Inside, carla: Inside, handbook: str) -> None:
    """A page, a file and a word are erased. Then the storage brings back all that it ever had."""
    kept = month.large_files()
    async with month.day(10, ben) as daemon:
        await daemon.items.sign_offs.sign(handbook, SignRequest())
        mistakes = [await publish_file(ben, FILE_BYTES // 4)]
        await write(ben, "Wifi", CIRCLE)
        mistakes.append(await page(ben, "# Door\n\n" + os.urandom(LONG_BYTES // 2).hex()))
    assert len(month.large_files() - kept) == 2
    async with month.day(11, anna) as daemon:
        signers = (await daemon.items.sign_offs.report(handbook, RequestChoice())).signers
        assert [(one.name, one.state) for one in signers] == [("Bernhard", SIGNED)]
        for item in mistakes:
            await daemon.items.service.retract(item, others=True)
        async for _ in daemon.items.service.retract_all(RetractRequest(words="qqsesame7", circle=CIRCLE)):
            pass
    for day, people in ((12, (ben, anna)), (21, (carla, ben))):
        if day == 21:
            async with month.storage(anna) as place:
                for name in month.ever_stored.keys() - month.stored.keys():
                    await place.write(name, month.ever_stored[name])
        for one in people:
            async with month.day(day, one) as daemon:
                assert await text_of(daemon, handbook) == ERASED
                assert readable(one) & {"Wifi", "Door"} == {"Wifi"}
            assert not files_with(one.folder, b"qqsesame7")
        assert month.large_files() == kept


async def remove(month: Month, anna: Inside, ben: Inside, carla: Inside) -> None:
    """Bernhard is removed, and hides that for a day by deleting files."""
    async with month.day(22, anna) as daemon:
        keys = keys_at(anna)
        await daemon.social.circles.remove(CIRCLE, CircleRequest(("Bernhard",)))
        await write(anna, "New locks", CIRCLE)
        new_keys = keys_at(anna) - keys
        assert new_keys and await alerts(daemon) == ["mailbox-removal-pending"]
    async with month.storage(ben) as place:
        for name in month.stored:
            if name.startswith(("letter", "notice")):
                await place.delete(name)
    async with month.day(22, ben):
        keys = keys_at(ben)
        await write(ben, "Afterthought", CIRCLE)
    async with month.day(23, anna) as daemon:
        assert await alerts(daemon) == ["mailbox-removal-vanished"]
    async with month.day(24, ben) as daemon:
        assert not daemon.social.people.view.circles
        assert keys_at(ben) == keys and not keys & new_keys and "New locks" not in titles(ben)
    async with month.day(25, carla):
        assert readable(carla) & {"New locks", "Afterthought", "Salaries"} == {"New locks"}
    async with month.day(26, anna) as daemon:
        assert not await alerts(daemon) and "Afterthought" not in titles(anna)
        await daemon.social.circles.accept_pending(CIRCLE, CircleRequest(("Bernhard",)))


async def restore(month: Month, anna: Inside, carla: Inside, handbook: str) -> None:
    """All laptops are lost. The 24 words and the storage bring the team back."""
    shared = {"Handbook", "Wifi", "New locks", "Afterthought"}
    for day, lost, more in ((29, anna, "Salaries"), (30, carla, "Annika is back")):
        type_words(new := another_machine(lost), lost)
        async with month.day(day, new) as daemon:
            address = month.addresses[new.name]
            await refused(daemon.network.mailboxes.use("aeor", address), "no-such-circle")
            await daemon.network.mailboxes.use(CIRCLE, address)
            await settle()
            [file] = readable(new) ^ {*shared, more}
            assert str(FILE_BYTES) in file
            assert await text_of(daemon, handbook) == ERASED and "Moved by a day" in comments(new)
            await write(new, f"{new.name} is back", CIRCLE)
        assert not files_with(new.folder, b"qqsesame7")
