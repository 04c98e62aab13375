"""Joins: one member writes a merged text for those who lack its base, and then all rest."""

from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.control.verdicts import STILL_TRUE
from pknd.items.editing.merge_versions import MergeVersionPublisher
from tests.support.authoring import TEXT, reads, seen
from tests.support.inside import Inside
from tests.support.machines import befriend, meet
from tests.support.settling import settle
from tests.support.wiki import CIRCLE, page, wiki

pytestmark = pytest.mark.slow

HERS, HIS = TEXT.replace("daily", "hourly"), TEXT.replace("230", "250")
BOTH = HERS.replace("230", "250")


async def fork(person: Inside, item: str, text: str) -> None:
    await person.daemon.items.service.edit(item, EditRequest(text=text, base=item))


async def admit(admin: Inside, newcomer: Inside) -> None:
    await befriend(admin, newcomer)
    await admin.daemon.social.circles.add(CIRCLE, CircleRequest((newcomer.name,)))
    await settle()


async def writers(person: Inside, item: str) -> list[str]:
    history = await person.daemon.items.service.history(item)
    return [one.author_name for one in sorted(history.versions, key=lambda one: one.number)]


async def test_the_newest_writer_joins_and_another_stands_in_later(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), (cy := Inside("Cy", tmp_path)).running():
        first, second, trashed = [await page(ann, TEXT) for _ in range(3)]
        await admit(ann, cy)
        for item in (first, second, trashed):
            await fork(ann, item, HERS)
        await settle()
        await fork(ben, first, HIS)
        await settle(seconds=60)
        await reads(cy.daemon, first, BOTH)
        assert (await writers(ann, first))[2:] == ["Ben", "Ben"]

        # Ben's edits are the newest, but he is away before he can join them.
        await meet(ben, cy)
        await ann.stop()
        monkeypatch.setattr(MergeVersionPublisher, "_queue_position", lambda *_, **__: None)
        for item in (second, trashed):
            await fork(ben, item, HIS)
        await ben.daemon.items.service.retract(trashed, trash=True)
        shown = (await seen(ben.daemon, second)).shown
        await ben.daemon.items.remarks.comment(second, CommentRequest("", mark=STILL_TRUE, base=shown))
        await settle()
        await ben.stop()
        monkeypatch.undo()
        await ann.start()
        await meet(ann, cy)
        await settle(seconds=3)
        assert len((await seen(ann.daemon, second)).heads) == 2
        await settle(seconds=60)
        await reads(cy.daemon, second, BOTH)
        joined = await seen(ann.daemon, second)
        assert (joined.versions, [one.author_name for one in joined.verdicts]) == (4, ["Ben"])
        gone = await seen(ann.daemon, trashed)
        assert gone.trashed and gone.versions == 3

        await ann.daemon.items.service.edit(trashed, EditRequest(restore=True))
        await settle(seconds=60)
        await reads(cy.daemon, trashed, BOTH)


async def test_two_joins_of_one_conflict_come_to_rest(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), (cy := Inside("Cy", tmp_path)).running():
        item = await page(ann, TEXT)
        await admit(ann, cy)
        monkeypatch.setattr(MergeVersionPublisher, "_queue_position", lambda *_, **__: None)
        await fork(ann, item, TEXT.replace("daily.", "hourly.<!-- qqsecret -->"))
        await fork(ben, item, TEXT.replace("daily", "weekly"))
        await settle()
        for one in (ann, ben):
            await one.stop()
        monkeypatch.undo()
        for one in (ann, ben):
            await one.start()
            await settle(seconds=60)
            await one.stop()
        for one in (ann, ben):
            await one.start()
        for other in (ben, cy):
            await meet(ann, other)
        await settle(seconds=120)
        hers, his, newcomers = [await seen(one.daemon, item) for one in (ann, ben, cy)]
        assert (hers.versions, len(hers.heads), hers.hidden_comments) == (5, 2, ("<!-- qqsecret -->",))
        assert hers.text == his.text == newcomers.text and newcomers.conflicts == 1
        assert "qqsecret" not in (newcomers.text or "")
