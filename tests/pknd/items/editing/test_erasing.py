"""The trash loses nothing, and an erasure leaves nothing but what it names."""

from pathlib import Path

import pytest

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.control.work import ImportRequest, RetractRequest
from pkn_protocol.records.places import Placement, placement_fields
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.storage.store.sources.source_files import all_sources
from tests.support.authoring import finds, lose_text, refused, seen, text_of
from tests.support.disk import files_with
from tests.support.folders import write
from tests.support.machines import meet
from tests.support.settling import settle
from tests.support.wiki import CIRCLE, change, page, wiki

TEXT = "# Router\n\nIt stands in the hall.\n\nAsk at the desk.\n"
PICTURE = '<svg xmlns="http://www.w3.org/2000/svg"><!-- qqpassport --></svg>'


async def listed(person, **wanted):
    found = await person.daemon.items.service.list_items(ListFilter(audience=CIRCLE, **wanted))
    return sorted(one.title for one in found.items)


async def run(person, **request):
    steps = [one async for one in person.daemon.items.service.retract_all(RetractRequest(**request))]
    await settle()
    return steps[-1]


async def has_on_disk(person, word):
    await person.env.store.erase_traces()
    return bool(files_with(person.env.store.home, word))


async def attach(person, item, folder):
    (folder / "passport.svg").write_text(PICTURE)
    text = f"{await text_of(person.daemon, item)}\n![](passport.svg)\n"
    await person.daemon.items.service.edit(item, EditRequest(text=text, files_in=str(folder)))
    await settle()
    return (await seen(person.daemon, item)).linked[0].id


@pytest.mark.slow
async def test_any_member_undoes_the_trash_and_an_unseen_edit_does_too(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben", "Cy") as (ann, ben, cy):
        item, note = await page(ben, TEXT), await page(ben, "# Memo\n", Kind.NOTE)
        await cy.daemon.items.remarks.comment(item, CommentRequest("Which hall?"))
        await refused(cy.daemon.items.service.retract(note, trash=True), ErrorCode.NOT_YOURS)
        assert (await cy.daemon.items.service.retract(item, trash=True)).archived
        assert (await ann.daemon.items.service.retract(note, trash=True)).archived
        await finds(ben.daemon, "hall")
        assert (await listed(ben), await listed(ben, trash=True)) == ([], ["Memo", "Router"])
        trasher = (await seen(ben.daemon, item)).trashed_by
        assert trasher is not None and trasher.author_name == "Cy"

        await cy.daemon.items.service.edit(note, EditRequest(restore=True))
        await ann.daemon.items.service.edit(item, EditRequest(restore=True))
        await finds(ben.daemon, "desk", "Router")
        back = await seen(ben.daemon, item)
        assert (await listed(ben), back.versions, len(back.comments)) == (["Memo", "Router"], 1, 1)

        await cy.stop()
        await ben.daemon.items.service.retract(item, trash=True)
        await ann.stop()
        await ben.stop()
        await cy.start()
        await change(cy, item, "hall", "cellar")
        await ben.start()
        await meet(ben, cy)
        await finds(ben.daemon, "cellar", "Router")
        assert await listed(ben, trash=True) == await listed(cy, trash=True) == []


@pytest.mark.slow
async def test_a_writer_erases_only_their_own_and_an_admin_everything(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben", "Cy") as (ann, ben, cy):
        item = await page(ben, TEXT + "\nqqfirst\n")
        picture = await attach(cy, item, tmp_path)
        await change(ben, item, "qqfirst", "qqsecond")
        await cy.daemon.items.remarks.comment(item, CommentRequest("qqremark"))
        await settle()
        await change(ann, item, "qqsecond", "qqthird")

        # Without the new key, an admin's request means what it did: their own versions.
        taken = await ann.daemon.items.service.retract(item)
        assert (taken.act, taken.versions) == ("taken-back", 1) and "earlier version" in taken.notes[1]
        await settle()
        assert "qqsecond" in str(await text_of(cy.daemon, item))

        done = await ben.daemon.items.service.retract(item)
        assert (done.archived, done.versions) == (True, 1) and "versions by Cy stay" in done.notes[1]
        await settle()
        assert (await seen(ann.daemon, item)).versions == 2

        plan = await run(ann, items=(item,), others=True, dry_run=True)
        assert plan.items[0].notes == ("erases 2 versions and 1 comment by Ben, Cy, for all members",)
        assert [one.id for one in plan.attachments] == [picture] and "change it" in plan.warnings[-1]
        await run(ann, items=(item,), others=True)
        for one in (ann, ben, cy):
            assert (await listed(one), await listed(one, trash=True)) == ([], [])
            assert not (await seen(one.daemon, item)).comments
        assert not any([await has_on_disk(ann, word) for word in (b"qqsecond", b"qqremark", b"Router")])


@pytest.mark.slow
async def test_erased_words_leave_every_version_title_comment_and_suggestion(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben", "Cy") as (ann, ben, cy):
        item, note = (
            await page(ann, TEXT),
            await page(ben, "# Code qqOpen sesame\n\nFor the door.\n", Kind.NOTE),
        )
        picture = await attach(ann, item, tmp_path)
        await change(ben, item, "desk.", "desk for qqopen\nsesame.")
        kept = await cy.daemon.items.remarks.comment(item, CommentRequest("Thanks"))
        await ben.daemon.items.remarks.comment(item, CommentRequest("It is qqopen sesame"))
        await ann.daemon.items.service.edit(note, EditRequest(text="For the gate.\n", suggest=True))
        old = await page(ben, "# Old\n\nqqopen sesame\n")
        await change(ben, old, "qqopen sesame", "Ask Ben.")
        await ben.daemon.items.service.retract(old, trash=True)
        await ben.daemon.items.service.publish(PublishRequest(text="qqopen sesame", audience="private"))
        await settle()
        await refused(run(cy, words="qqopen sesame", circle=CIRCLE), ErrorCode.NOT_YOURS)

        done = await run(ann, words="qqopen sesame", circle=CIRCLE)
        assert sorted(one.title for one in done.items) == ["Code [erased]", "Old", "Router"]
        assert "private note; that may be Ben" in done.warnings[0] and not done.attachments
        for one in (ann, cy):
            now = await seen(one.daemon, item)
            assert "desk for [erased]." in str(now.text) and now.versions == 3
            assert ([said.id for said in now.comments], now.linked[0].id) == ([kept.id], picture)
            assert await listed(one, attachments=False) == ["Code [erased]", "Router"]
            assert await listed(one, trash=True) == ["Old"]
            assert not await has_on_disk(one, b"qqopen") and not await has_on_disk(one, b"qqOpen")
        await change(cy, item, "hall", "cellar")
        await settle()
        assert "cellar" in str(await text_of(ben.daemon, item))


@pytest.mark.slow
async def test_one_version_or_comment_goes_with_what_only_it_shows(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        item = await page(ben, TEXT)
        picture = await attach(ben, item, tmp_path)
        await ben.daemon.items.service.edit(item, EditRequest(text=TEXT))
        said = await ben.daemon.items.remarks.comment(item, CommentRequest("Rude"))
        await ben.daemon.items.service.edit(said.id, EditRequest(text="Ruder"))
        await settle()
        items = ann.daemon.items.service
        await refused(items.retract(f"{item}@3", others=True), ErrorCode.CONFLICT)
        await refused(items.retract(said.id), ErrorCode.NOT_YOURS)

        assert [one.id for one in (await items.retract(f"{item}@2", others=True)).attachments] == [picture]
        await items.retract(said.id, others=True)
        await settle()
        now = await seen(ben.daemon, item)
        assert (now.text, now.versions, len(now.heads), now.comments) == (TEXT, 2, 1, ())
        assert (await seen(ben.daemon, picture)).title == "Erased"


@pytest.mark.slow
async def test_dropping_old_versions_takes_their_pictures_along(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        item = await page(ben, TEXT)
        picture = await attach(ben, item, tmp_path)
        await ben.daemon.items.service.edit(item, EditRequest(text=TEXT))
        await ben.daemon.items.service.retract(item, trash=True)

        assert "passport" in " ".join((await ben.daemon.items.service.old_versions.drop(item)).warnings)
        await settle()
        await refused(seen(ann.daemon, picture), ErrorCode.RETRACTED)
        assert await listed(ann, trash=True) == ["Router"]


@pytest.mark.slow
async def test_words_in_a_file_name_go_and_a_folders_old_title_is_named(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        files = {"qqsesame.svg": PICTURE, "door.md": "# Door\n\n![](qqsesame.svg)\n", "it/vpn.md": "# VPN\n"}
        files["it/key.md"] = "# Key qqsesame\n"
        wanted = ImportRequest((str(write(tmp_path / "book", files)),), audience=CIRCLE)
        _ = [step async for step in ben.daemon.import_export.work.import_paths(wanted)]
        publisher = ben.daemon.items.publisher
        titled = placement_fields(Placement(folder="/it", title="Say qqsesame"))
        circle = next(iter(publisher.people.circles))
        await publisher.commit([UnsignedRecord("place", circle, extra=titled, preconditions=())])
        await settle()

        done = await run(ann, words="qqsesame", circle=CIRCLE)
        assert "keep the old name or title of the folder '/it'" in done.warnings[0]
        assert [one.name for one in (await seen(ben.daemon, "Door")).linked] == ["[erased].svg"]
        assert await listed(ben, attachments=False) == ["Door", "Key [erased]", "VPN"]
        names = ben.daemon.storage.env.store.read_blocking(
            lambda db: [one.file.names for one in all_sources(db)]
        )
        assert "qqsesame" not in str(names) and "VPN" in str(names)
        assert "erase words" in await refused(run(ben, words="Door", circle=CIRCLE), ErrorCode.NOT_YOURS)


@pytest.mark.slow
async def test_erasing_words_spares_the_edit_whose_text_is_on_its_way(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        item = await page(ann, TEXT)
        await change(ben, item, "hall", "qqsesame hall")
        late = await change(ben, item, "desk", "new counter")
        await settle()
        await ben.stop()
        await lose_text(ann.daemon, late.id)

        done = await run(ann, words="qqsesame", circle=CIRCLE)
        assert "an edit by Ben has the words" in done.warnings[0] and late.id in done.warnings[0]
        assert "[erased] hall" in str(await text_of(ann.daemon, item))
        await ben.start()
        await meet(ben, ann)
        await settle()
        await run(ann, words="qqsesame", circle=CIRCLE)
        [draft] = (await ben.daemon.items.drafts.list_all()).drafts
        assert "new counter" in str(draft.text)
        assert not await has_on_disk(ann, b"qqsesame")


@pytest.mark.slow
async def test_erasing_a_late_edit_brings_back_no_deleted_line_and_warns(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        item = await page(ann, "# Router\n\nBring a cable\n")
        await change(ann, item, "Bring a cable", "Key: qqsesame\nRoom 1\nCall Cy")
        await settle()
        await ben.stop()
        await change(ann, item, "Room 1\nCall Cy", "Room 2")
        await run(ann, words="qqsesame", circle=CIRCLE)
        await ann.stop()
        await ben.start()
        await change(ben, item, "Call Cy", "Call Cy\nBring a cable")
        await ann.start()
        await meet(ben, ann)
        await settle()

        preview = await run(ann, words="qqsesame", circle=CIRCLE, dry_run=True)
        assert "an edit by Ben missed an earlier erasure" in str(preview)
        await run(ann, words="qqsesame", circle=CIRCLE)
        for one in (ann, ben):
            assert await text_of(one.daemon, item) == "# Router\n\nKey: [erased]\nRoom 2\n"
        [draft] = (await ben.daemon.items.drafts.list_all()).drafts
        assert str(draft.text).count("Bring a cable") == 1
