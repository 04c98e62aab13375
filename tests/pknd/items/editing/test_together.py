"""Edits at the same time, suggestions, and friends' edits, between real daemons."""

from pathlib import Path

import pytest

from pkn_protocol.control.discovering import WhoRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, Published, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.pages import Merged, MergeRequest
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.control.verdicts import STILL_TRUE
from pkn_protocol.records.ids import parse_cid
from pknd.daemon import Daemon
from pknd.frontends.control.bindings import EditBases
from pknd.items.editing.filing import move_to_folders
from pknd.items.remarks.verdicts import YEAR_MS
from tests.support.authoring import TEXT, finds, friends, has_states, reaches, reads, refused, seen
from tests.support.homes import back_up, go_back
from tests.support.inside import Inside
from tests.support.machines import another_machine, befriend, have_same_state, join, meet
from tests.support.settling import settle
from tests.support.titles import listed_titles

pytestmark = pytest.mark.slow

HOT, WEEKLY = TEXT.replace("230", "240"), TEXT.replace("daily", "weekly")
BOTH = HOT.replace("daily", "weekly")


async def accept(daemon: Daemon, sent: Published) -> Merged:
    return await daemon.items.editing.merge(sent.id, MergeRequest(), timeout_s=5)


async def test_edits_at_once_read_as_one_text_and_the_next_edit_has_both(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben):
        items = ann.items.service
        page = await items.publish(PublishRequest(text=TEXT, kind=Kind.PAGE, audience="public"))
        await reaches(ben, page)
        await ben.items.service.edit(page.id, EditRequest(text=HOT, tags=("oven",), base=page.id))
        await items.edit(page.id, EditRequest(text=WEEKLY + "%%mine%%", base=page.id))
        for one in (ann, ben):
            await reads(one, page.id, BOTH)
        await settle(seconds=30)  # The owner joins the two edits.
        shown = await seen(ben, page.id)
        assert (shown.shown, shown.versions, shown.tags) == (shown.heads, 4, ("oven",))
        content = await ben.items.service.payload(page.id, timeout_s=5)
        assert [chunk async for chunk in content.chunks] == [BOTH.encode()]
        assert (await seen(ben, f"{page.id}@2")).text == HOT

        await items.edit(page.id, EditRequest(title="Rye bread"))
        late = await items.edit(page.id, EditRequest(text=TEXT.replace("warm", "cool"), shown=(page.id,)))
        shown = await seen(ann, page.id)
        assert (shown.text, shown.heads) == (BOTH.replace("warm", "cool"), (late.id,))
        assert (shown.title, shown.tags, len(shown.hidden_comments)) == ("Rye bread", ("oven",), 1)
        clash = await items.edit(page.id, EditRequest(text=TEXT.replace("230", "9"), shown=(page.id,)))
        assert "another edit" in clash.warnings[0]


async def test_the_author_decides_on_suggestions_after_the_text_has_moved_on(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben):
        note = await ann.items.service.publish(PublishRequest(text=TEXT))
        await reaches(ben, note)
        edit = ben.items.service.edit
        sent = await edit(note.id, EditRequest(text=HOT + "%%psst%%", suggest=True, message="Crust!"))
        clash = await edit(note.id, EditRequest(text=TEXT.replace("daily", "hourly"), suggest=True))
        await refused(edit(note.id, EditRequest(text=TEXT, suggest=True)), ErrorCode.CONFLICT)
        long = " ".join(str(number**7 % 99991) for number in range(9000))
        await refused(edit(note.id, EditRequest(text=long, suggest=True)), ErrorCode.TOO_LARGE)
        await refused(accept(ben, sent), ErrorCode.NOT_YOURS)
        await ann.items.service.edit(note.id, EditRequest(text=WEEKLY + "%%mine%%"))
        await has_states(ann, note.id, "open", "open")
        comment = await ann.items.service.show_comment(sent.id)
        assert "Crust!" in comment.text and "Bake at 240" in comment.text and "psst" not in repr(comment)

        await accept(ann, sent)
        await refused(accept(ann, sent), ErrorCode.CONFLICT)
        found = await accept(ann, clash)
        assert (found.conflicts, found.published) == (1, None)
        await ann.items.editing.decline(clash.id)
        await has_states(ben, note.id, "accepted", "declined")
        await reads(ben, note.id, BOTH)
        shown = await seen(ann, note.id)
        assert [one.author_name for one in shown.contributors] == ["Ann", "Ben"] and shown.hidden_comments
        newest = (await ann.items.service.history(note.id)).versions[0]
        assert newest.suggested_by is not None and newest.suggested_by.author_name == "Ben"
        await ann.items.editing.merge(clash.id, MergeRequest(found.merged, TEXT), timeout_s=5)
        await has_states(ben, note.id, "accepted", "accepted")


async def test_one_machine_of_the_author_takes_in_a_friends_edits(tmp_path: Path) -> None:
    ann, ben = Inside("Ann", tmp_path), Inside("Ben", tmp_path)
    laptop = another_machine(ann)
    async with ben.running():
        async with ann.running():
            await befriend(ann, ben)
            await join(laptop, ann)
            page = await ann.daemon.items.service.publish(PublishRequest(text=TEXT, kind=Kind.PAGE))
            async with laptop.running():
                await meet(laptop, ann)
                await reaches(laptop.daemon, page)
                assert have_same_state(ann, laptop)
            await reaches(ben.daemon, page)
        edit = ben.daemon.items.service.edit
        assert "once the computer of Ann" in (await edit(page.id, EditRequest(text=HOT))).warnings[0]
        await edit(page.id, EditRequest(text=TEXT.replace("230", "9")))
        await edit(page.id, EditRequest(title="Mine", suggest=True))
        await edit(page.id, EditRequest(text=WEEKLY))
        async with laptop.running():
            await meet(laptop, ben)
            await has_states(laptop.daemon, page.id, *["open"] * 4)
            async with ann.running():
                await meet(ann, ben)
                await has_states(ben.daemon, page.id, "accepted", "open", "open", "accepted")
                await reads(ben.daemon, page.id, BOTH)
                shown = await seen(ben.daemon, page.id)
                assert (shown.versions, shown.by) == (3, ann.env.keys.device.hex())
                closed = await ann.daemon.items.service.edit(page.id, EditRequest(kind=Kind.NOTE))
                await reaches(ben.daemon, closed)
                await refused(edit(page.id, EditRequest(text=TEXT)), ErrorCode.NOT_YOURS)


async def test_an_accepted_suggestion_outlasts_changes_of_the_file(tmp_path: Path) -> None:
    path, diary = tmp_path / "rye.md", tmp_path / "diary.md"
    async with friends(tmp_path / "homes") as (ann, ben):

        async def publish(text: str) -> Published:
            path.write_text(text)
            return await ann.items.service.publish(PublishRequest(path=str(path)))

        diary.write_text("# Diary")
        await ann.items.service.publish(PublishRequest(path=str(diary), audience="private"))
        note, link = await publish(TEXT), "\n[See](diary.md)\n"
        await reaches(ben, note)
        sent = await ben.items.service.edit(note.id, EditRequest(text=HOT + link, suggest=True))
        await has_states(ann, note.id, "open")
        await accept(ann, sent)
        for often in ("weekly", "monthly"):
            await publish(TEXT.replace("daily", often))
            shown = await seen(ann, note.id)
            assert (shown.text, len(shown.heads), shown.links) == (HOT.replace("daily", often) + link, 1, ())
        await ann.items.service.old_versions.drop(note.id)
        assert "another edit" in (await publish(TEXT)).warnings[0]


async def test_a_client_that_names_one_base_can_change_all_that_it_read(tmp_path: Path) -> None:
    async with Inside("Ann", tmp_path).running() as ann:
        items, bases = ann.items.service, EditBases()
        page = await items.publish(PublishRequest(text="- tea\n"))
        for entry in ("milk", "jam"):
            await items.edit(page.id, EditRequest(text=f"- tea\n- {entry}\n", base=page.id))
        bases.remember(read := await seen(ann, page.id))
        await items.edit(
            read.id, bases.fill_in_shown(EditRequest(text="- tea\n- cream\n- jam\n", base=read.id))
        )
        assert (await seen(ann, page.id)).text == "- tea\n- cream\n- jam\n"


async def test_lines_of_others_turn_no_hidden_comment_into_code(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben):
        items, secret = ann.items.service, TEXT.replace("warm.", "warm. %%psst%%")
        page = await items.publish(PublishRequest(text=TEXT, kind=Kind.PAGE, audience="public"))
        await reaches(ben, page)
        await reaches(ann, await ben.items.service.edit(page.id, EditRequest(text=f"```\n{TEXT}```\n")))
        await reaches(ben, await items.edit(page.id, EditRequest(text=secret, shown=(page.id,))))
        assert (await seen(ben, page.id)).text == f"```\n{TEXT}```\n"

        page = await items.publish(PublishRequest(text=secret, kind=Kind.PAGE))
        await reaches(ben, page)
        nested = f"---\na: b\n---\n---\nc: |\n ```\n---\n```\n{TEXT}"
        await ben.items.service.edit(page.id, EditRequest(text=nested))
        await has_states(ann, page.id, "accepted")
        shown = await seen(ann, page.id)
        assert "psst" not in (shown.text or "") and shown.hidden_comments


async def test_a_friend_goes_on_from_waiting_edits_and_learns_no_other_friend(tmp_path: Path) -> None:
    ann, ben, cem = (Inside(name, tmp_path) for name in ("Ann", "Ben", "Cem"))
    async with ben.running():
        async with ann.running(), cem.running():
            await befriend(ann, ben)
            await befriend(ann, cem)
            page = await ann.daemon.items.service.publish(PublishRequest(text=TEXT, kind=Kind.PAGE))
            await reaches(ben.daemon, page)
        for old, new in (("230", "250"), ("250", "240"), ("daily", "daily, @Cem and @Ann")):
            read = (await seen(ben.daemon, page.id)).for_editor()
            text = (read.text or "").replace(old, new)
            await ben.daemon.items.service.edit(page.id, EditRequest(text=text, shown=read.shown))
    ann.offset = YEAR_MS
    # Ben is away meanwhile. A clock that is corrected during a connection is noticed only a minute later.
    async with ann.running():
        await ann.daemon.items.service.edit(page.id, EditRequest(text=TEXT.replace("warm", "cool")))
        ann.offset = 0
        async with ben.running():
            await meet(ann, ben)
            await has_states(ben.daemon, page.id, *["accepted"] * 3)
            shown = await seen(ann.daemon, page.id)
            assert shown.text == text.replace("warm", "cool") and "240" in text
            assert [one.text for one in shown.mentions] == ["@Ann"]
            # The edits waited until Ann's own had the right date, so none had to be repeated.
            assert shown.versions == 5


async def test_a_change_brings_linked_files_once_and_needs_no_foreign_item(tmp_path: Path) -> None:
    (path := tmp_path / "plan.bin").write_bytes(bytes(range(256)))
    async with friends(tmp_path) as (ann, ben):
        note, items = await ann.items.service.publish(PublishRequest(text=TEXT)), ben.items.service
        await reaches(ben, note)
        await (
            file := await items.attaching.prepare_upload(PublishRequest(path=str(path)), note.id)
        ).publish()
        diary = await items.publish(PublishRequest(text="Diary", audience="private"))
        text = f"{TEXT}\n[a](pkn:{file.item}) [b](pkn:{file.item}) ![](pkn:{diary.id})\n"
        sent = await items.edit(note.id, EditRequest(text=text, suggest=True))
        await has_states(ann, note.id, "open")
        assert await listed_titles(ann) == {"Rye", "plan.bin"}
        await finds(ann, "plan", "plan.bin")
        published = (await accept(ann, sent)).published
        assert published is not None and "you do not have" in published.warnings[0]
        [copy] = (await ann.items.service.list_items(ListFilter(mine=True, kind=Kind.FILE))).items
        assert (await seen(ann, note.id)).text == text.replace(file.item, copy.id)


async def test_a_move_keeps_the_verdicts_and_the_age_of_a_text(tmp_path: Path) -> None:
    ann = Inside("Ann", tmp_path)
    async with ann.running():
        library = ann.daemon.items
        old, true = [await library.service.publish(PublishRequest(text=text)) for text in (TEXT, HOT)]
        ann.offset = 2 * YEAR_MS
        await library.remarks.comment(true.id, CommentRequest("", mark=STILL_TRUE))
        async for _ in move_to_folders(
            ann.env.store, library.publisher, {parse_cid(one.id): "/a" for one in (old, true)}
        ):
            pass
        assert [
            one.item for one in (await library.service.list_items(ListFilter(unconfirmed=True))).items
        ] == [old.id]
        assert (await seen(ann.daemon, true.id)).verdicts
        await library.service.edit(true.id, EditRequest(text=BOTH, folder="b"))
        assert not (await seen(ann.daemon, true.id)).verdicts


async def test_a_page_counts_for_its_writers_and_not_for_a_mover(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben):

        async def experts() -> set[str]:
            found = await ben.search.expert_search.find_experts(WhoRequest(query="rye"))
            return {one.author_name for one in found.people}

        page = await ann.items.service.publish(PublishRequest(text=TEXT, kind=Kind.PAGE, audience="public"))
        await reaches(ben, page)
        await ben.items.service.edit(page.item, EditRequest(folder="a"))
        assert (await seen(ben, page.item)).versions == 1
        assert await experts() == {"Ann"}
        await ben.items.service.edit(page.item, EditRequest(text=HOT))
        assert await experts() == {"Ann", "Ben"}


async def test_a_restored_author_takes_in_no_edit_twice(tmp_path: Path) -> None:
    ann, ben = Inside("Ann", tmp_path), Inside("Ben", tmp_path)
    async with ben.running():
        async with ann.running():
            await befriend(ann, ben)
            page = await ann.daemon.items.service.publish(PublishRequest(text=TEXT, kind=Kind.PAGE))
            await reaches(ben.daemon, page)
            await back_up(ann)
            await ben.daemon.items.service.edit(page.id, EditRequest(text=HOT))
            await has_states(ben.daemon, page.id, "accepted")
            await reaches(ben.daemon, await ann.daemon.items.service.edit(page.id, EditRequest(text=TEXT)))
        go_back(ann)
        await ben.daemon.items.service.edit(page.id, EditRequest(text=WEEKLY))
        async with ann.running():
            await ann.daemon.frontends.review.resume()
            await meet(ann, ben)
            await has_states(ben.daemon, page.id, "accepted", "accepted")
            await reads(ben.daemon, page.id, WEEKLY)


async def test_a_friends_title_waits_if_the_author_has_chosen_another(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben):
        page = await ann.items.service.publish(PublishRequest(text=TEXT, kind=Kind.PAGE))
        await reaches(ben, page)
        await ann.items.service.edit(page.id, EditRequest(title="Ann's rye"))
        sent = await ben.items.service.edit(page.id, EditRequest(title="Ben's rye", shown=(page.id,)))
        await ben.items.service.edit(page.id, EditRequest(text=HOT, shown=(page.id,)))
        await has_states(ann, page.id, "open", "accepted")
        assert (await seen(ann, page.id)).title == "Ann's rye"
        await accept(ann, sent)
        assert (await seen(ann, page.id)).title == "Ben's rye"


async def test_dropping_old_versions_names_who_still_quotes_them(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben):
        note = await ann.items.service.publish(PublishRequest(text=TEXT))
        await reaches(ben, note)
        sent = await ben.items.service.edit(note.id, EditRequest(text=HOT, suggest=True))
        await has_states(ann, note.id, "open")
        await accept(ann, sent)
        assert "changes sent by Ben" in (await ann.items.service.old_versions.drop(note.id)).warnings[-1]


async def test_a_change_with_a_nul_character_is_refused_in_words(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben):
        await reaches(ben, note := await ann.items.service.publish(PublishRequest(text=TEXT)))
        sending = ben.items.service.edit(note.id, EditRequest(text=TEXT + "\0", suggest=True))
        assert "NUL" in await refused(sending, ErrorCode.NOT_CAPTURED)
