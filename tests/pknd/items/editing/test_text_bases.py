"""A new text is merged with what has changed since its writer got the item. No other act undoes an edit."""

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.pages import MergeRequest
from pkn_protocol.control.work import RetractRequest
from pknd.base.errors import DomainError
from pknd.daemon import Daemon
from tests.support.audience_changes import change_audience
from tests.support.authoring import friends, seen, text_of
from tests.support.inside import Inside
from tests.support.page import anna, browser
from tests.support.settling import settle

__all__ = ["anna", "browser"]

OVEN = "# Oven\n\nCure at 180 degrees.\n\nWear gloves.\n\nLog each run.\n"
COOLER = OVEN.replace("180", "120")


async def get(daemon: Daemon, ref: str) -> str:
    """Do what `pkn get` does."""
    content = await daemon.items.service.payload(ref, timeout_s=5, hidden=True, is_download=True)
    return b"".join([chunk async for chunk in content.chunks]).decode("latin-1")


async def type_in(daemon: Daemon, item: str, old: str, new: str) -> None:
    """Do what an editor does."""
    opened = (await seen(daemon, item)).for_editor()
    await daemon.items.service.edit(
        item, EditRequest(text=str(opened.text).replace(old, new), shown=opened.shown)
    )
    await settle()


async def send(daemon: Daemon, ref: str, file: Path, text: str, **more: Any) -> str:
    """Do what `pkn edit ITEM FILE` does, and return the warnings."""
    file.write_bytes(text.encode("latin-1"))
    published = await daemon.items.service.edit(ref, EditRequest(path=str(file), **more))
    await settle()
    return " ".join(published.warnings)


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "oven.md"


@pytest.fixture
async def note(anna: Inside) -> str:
    return (await anna.daemon.items.service.publish(PublishRequest(text=OVEN, audience="private"))).item


@pytest.fixture
async def team(tmp_path: Path) -> AsyncIterator[tuple[Daemon, Daemon]]:
    async with friends(tmp_path) as (ann, ben):
        await ann.social.circles.create("team", CircleRequest(("Ben",)))
        yield ann, ben


async def share(daemon: Daemon, **fields: Any) -> str:
    request = replace(PublishRequest(text=OVEN, audience="team", kind=Kind.PAGE), **fields)
    item = (await daemon.items.service.publish(request)).item
    await settle()
    return item


@pytest.mark.slow
async def test_a_file_keeps_a_colleagues_edit_however_often_it_is_sent(team, file):
    ann, ben = team
    page = await share(ann)
    text = await get(ann, page)
    await type_in(ben, page, "180", "120")
    await get(ann, page)  # She only looks.
    for words in ("each run in the book", "each run in the red book", "each run in the red book"):
        assert "later changes of Ben" in await send(ann, page, file, text.replace("each run", words))
        assert await get(ann, page) == await text_of(ben, page) == COOLER.replace("each run", words)
        assert len((await seen(ben, page)).heads) == 1

    text = await get(ann, page)
    await type_in(ben, page, "120", "130")
    assert "both wordings" in await send(ann, page, file, text.replace("120", "140"))
    assert (await seen(ben, page)).conflicts == 1

    # Even a text that shares nothing with the page does not replace a colleague's edit.
    page = await share(ann)
    await get(ann, page)
    await type_in(ben, page, "180", "120")
    await send(ann, page, file, "Out of order.\n")
    assert "120" in str(await text_of(ann, page))


@pytest.mark.slow
async def test_what_cannot_merge_stays_as_an_unmerged_version(team, tmp_path):
    ann, ben = team
    file = tmp_path / "plan.bin"
    binary = bytes(range(256)).decode("latin-1")
    file.write_bytes(binary.encode("latin-1"))
    plan = await share(ben, text=None, path=str(file), kind=None)
    await get(ann, plan)
    await ben.items.service.edit(plan, EditRequest(tags=("plans",)))
    await settle()
    assert "another edit" not in await send(ann, plan, file, binary + "two")
    assert (await seen(ben, plan)).tags == ("plans",)

    await get(ben, plan)
    await send(ann, plan, file, binary + "three")
    assert "another edit" in await send(ben, plan, file, binary + "four")
    assert {await get(ann, head) for head in (await seen(ann, plan)).heads} == {
        binary + "three",
        binary + "four",
    }


@pytest.mark.slow
@pytest.mark.parametrize("audience", ["team", "trusted"])
async def test_a_suggestion_or_a_friends_edit_has_only_its_own_change(team, file, audience):
    ann, ben = team
    is_suggestion = audience == "team"
    item = await share(ann, audience=audience, kind=Kind.NOTE if is_suggestion else Kind.PAGE)
    text = await get(ben, item)
    await type_in(ann, item, "180", "120")
    for words in ("mittens",) if is_suggestion else ("mittens", "red mittens"):
        await send(ben, item, file, text.replace("gloves", words), suggest=is_suggestion)
        if is_suggestion:
            [comment] = (await seen(ann, item)).comments
            await ann.items.editing.merge(item, MergeRequest(others=(comment.id,)), timeout_s=1)
        await settle(10)
        assert await text_of(ann, item) == COOLER.replace("gloves", words)


async def test_a_download_is_merged_with_ones_own_edit_and_keeps_hidden_comments(anna, browser, note, file):
    text = (await browser.get(f"/items/{note}/content?save=1"))[1]
    assert text == OVEN
    await type_in(anna.daemon, note, "180 degrees.", "120 degrees. %%ask Bea%%")
    assert "your later changes" in await send(anna.daemon, note, file, text.replace("gloves", "mittens"))
    assert await get(anna.daemon, note) == OVEN.replace("gloves", "mittens").replace(
        "180 degrees.", "120 degrees. %%ask Bea%%"
    )


async def test_a_pipe_begins_from_what_it_got_and_can_undo_a_change(anna, note):
    ann = anna.daemon
    await get(ann, note)
    await type_in(ann, note, "180", "120")
    text = await get(ann, note)
    await type_in(ann, note, "gloves", "mittens")
    await ann.items.service.edit(note, EditRequest(text=text.replace("120", "180")))
    assert await text_of(ann, note) == OVEN.replace("gloves", "mittens")


@pytest.mark.parametrize(
    ("got", "text"), [(False, OVEN + "\nMore.\n"), (True, "Out of order.\n"), (True, COOLER + "\nMore.\n")]
)
async def test_a_text_without_an_earlier_base_starts_from_the_current_version(anna, note, file, got, text):
    if got:
        await get(anna.daemon, note)
    await type_in(anna.daemon, note, "180", "120")
    assert await send(anna.daemon, note, file, text) == ""
    detail = await seen(anna.daemon, note)
    assert (detail.text, detail.versions) == (text, 3)


async def test_a_named_version_is_the_base_and_only_going_back_replaces(anna, note, file):
    ann = anna.daemon
    edit = ann.items.service.edit
    second = (await edit(note, EditRequest(text=OVEN + "\nSweep.\n"))).id
    await type_in(ann, note, "180", "120")
    await edit(second, EditRequest(tags=("hot",)))
    await edit(second, EditRequest(title="Kiln"))
    await edit(second, EditRequest(append="Lock up."))
    detail = await seen(ann, note)
    assert (detail.text, detail.title, detail.tags) == (COOLER + "\nSweep.\n\nLock up.\n", "Kiln", ("hot",))

    await send(ann, f"{note}@1", file, OVEN.replace("gloves", "mittens"))
    merged = await seen(ann, note)
    assert (merged.text, merged.title, merged.tags) == (
        str(detail.text).replace("gloves", "mittens"),
        "Kiln",
        ("hot",),
    )
    await edit(second, EditRequest(restore=True))
    assert await text_of(ann, note) == OVEN + "\nSweep.\n"


async def test_a_file_is_merged_after_its_item_has_got_other_readers(anna, note, file):
    text = await get(anna.daemon, note)
    await type_in(anna.daemon, note, "180", "120")
    await change_audience(anna.daemon, note, "trusted")
    for _ in range(2):
        await send(anna.daemon, note, file, text.replace("gloves", "mittens"))
        assert await text_of(anna.daemon, note) == COOLER.replace("gloves", "mittens")
    versions = (await seen(anna.daemon, note)).versions
    item = (await seen(anna.daemon, note)).item
    for number in range(1, versions + 1):
        assert "180" not in str(await text_of(anna.daemon, f"{item}@{number}"))


async def test_a_file_takes_back_ones_own_addition(anna, note, file):
    await get(anna.daemon, note)
    await anna.daemon.items.service.edit(note, EditRequest(append="The code is 1234."))
    await get(anna.daemon, note)
    await send(anna.daemon, note, file, OVEN)
    assert await text_of(anna.daemon, note) == OVEN


async def test_a_file_keeps_its_base_after_a_pipe_and_when_it_grows(anna, note, file):
    text = await get(anna.daemon, note)
    await anna.daemon.items.service.edit(note, EditRequest(text=COOLER + "\n%%ask Bea%%\n"))
    longer = text.replace("Wear", " ".join(f"Step{number}." for number in range(100)) + " Wear")
    await send(anna.daemon, note, file, longer)
    assert await get(anna.daemon, note) == longer.replace("180", "120") + "\n%%ask Bea%%\n"


@pytest.mark.slow
async def test_a_file_does_not_bring_back_erased_words(team, file):
    ann, ben = team
    page = await share(ann)
    text = await get(ben, page)
    request = RetractRequest(words="gloves", circle="team", others=True)
    _ = [step async for step in ann.import_export.selections.retract(request)]
    await settle()
    with pytest.raises(DomainError, match="erased"):
        await send(ben, page, file, text + "\nSweep.\n")
    assert "gloves" not in str(await text_of(ann, page))


async def test_an_items_own_file_begins_from_what_was_last_published_from_it(anna, file):
    ann = anna.daemon
    file.write_text(OVEN, newline="")
    request = PublishRequest(path=str(file), audience="private")
    note = (await ann.items.service.publish(request)).item
    await type_in(ann, note, "180", "120")
    await send(ann, note, file, OVEN.replace("gloves", "mittens"))
    assert await text_of(ann, note) == COOLER.replace("gloves", "mittens")
    file.write_text(OVEN.replace("gloves", "goggles"), newline="")
    await ann.items.service.publish(request)
    assert await text_of(ann, note) == COOLER.replace("gloves", "goggles")
