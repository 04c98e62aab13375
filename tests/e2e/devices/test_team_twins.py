"""A merge of twins in a team is undone if it crosses the deletion of the twin that it kept."""

from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import RetractOptions
from pknd.storage.store.private_drafts import private_drafts
from tests.support.authoring import text_of
from tests.support.folders import imported, items, note, write
from tests.support.inside import Inside, until_so
from tests.support.machines import another_machine, befriend, join, meet, readable
from tests.support.settling import settle

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("act", ["retracted before a newcomer", "erased by an admin", "erased knowingly"])
async def test_the_spare_twin_returns_for_its_old_readers(tmp_path: Path, act: str) -> None:
    desk, bea, cem = (Inside(name, tmp_path) for name in ("Ann", "Bea", "Cem"))
    laptop = another_machine(desk)
    here, there = (write(tmp_path / f"{place}/notes", {"oak.md": note("Oak")}) for place in ("here", "there"))

    async def list_ids(person: Inside = laptop) -> list[str]:
        found = (item for copies in (await items(person)).values() for item in copies)
        return [item.item for item in found if item.audience == "aero"]

    async with desk.running(), bea.running():
        await befriend(desk, bea)
        await desk.daemon.social.circles.create("aero", CircleRequest(("Bea",)))
        await desk.daemon.social.circles.promote("aero", CircleRequest(("Bea",), yes=True))
        await join(laptop, desk)
        async with laptop.running():
            await meet(desk, laptop)
            await settle()
        await imported(desk, here, audience="aero")
        await settle()
        [kept] = await list_ids(bea)
    async with laptop.running():
        await imported(laptop, there, audience="aero")
        [spare] = await list_ids()
        # The one who deletes is away during the merge.
        deleter, messenger = (bea, desk) if act.startswith("erased") else (desk, bea)
        async with messenger.running():
            await meet(messenger, laptop)
            await until_so("the twins to become one", list_ids, [kept])
            await settle()
    if act == "erased knowingly":
        async with desk.running(), bea.running():
            await meet(desk, bea)
            await settle()
    async with deleter.running():
        await deleter.daemon.items.service.deleting.delete_one(kept, RetractOptions(others=deleter is bea))
        async with cem.running():
            if deleter is desk:
                await befriend(desk, cem)
                await desk.daemon.social.circles.add("aero", CircleRequest(("Cem",), yes=True))
            async with laptop.running(), messenger.running():
                await meet(deleter, laptop)
                await meet(deleter, messenger)
                await settle()
                expected = [] if act == "erased knowingly" else [spare]
                for person in (laptop, desk, bea):
                    assert await list_ids(person) == expected
                assert not readable(cem)
                assert not await laptop.env.store.read(private_drafts)
                if expected:
                    assert readable(bea) == {"Oak"}
                if act == "erased by an admin":
                    await imported(laptop, write(there, {"oak.md": note("Oak", "Tall.")}))
                    await settle()
                    assert await list_ids() == [spare]
                    assert "Tall." in str(await text_of(bea.daemon, spare))
