"""A converted page has one attached original, which follows its file."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.sign_offs import AskRequest, ProofRequest, SignRequest
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.ids import Cid, cid_text
from pknd.importing.job import ImportJob
from pknd.importing.stages.match import MatchedFiles, match_files
from pknd.importing.stages.read import ReadFiles
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import ItemFilter, list_items, stored_versions
from tests.support.documents import docx, paragraph, related, xml
from tests.support.folders import imported, items, note, write
from tests.support.following import Garden, following
from tests.support.inside import Inside
from tests.support.machines import befriend
from tests.support.mails import mail
from tests.support.settling import settle
from tests.support.wiki import CIRCLE, change, wiki

pytestmark = pytest.mark.slow

COMMENT = {
    "word/_rels/document.xml.rels": related("comments", "comments.xml"),
    "word/comments.xml": xml(paragraph("Too dear")),
}


def document(title: str, more: str = "", **parts: str) -> bytes:
    return docx(note(title, more)[2:], {"docProps/core.xml": xml(f"<title>{title}</title>"), **parts})


async def files_of(reader: Inside) -> dict[Cid, tuple[str | None, int]]:
    """Return the name and size of each file that somebody reads, by its item."""
    await settle()
    found = await reader.env.store.read(lambda db: list_items(db, ItemFilter(now=reader.now()), limit=50))
    bodies = {held.record.item_id: body_of(held.record) for held in found if held.record.kind == "file"}
    return {item: (body.name, body.payload.size) for item, body in bodies.items() if body.payload}


def stored_file_names(db) -> list[str | None]:
    """List the name of every stored version of a file, also of old ones."""
    blocks = db.execute("SELECT block FROM record WHERE kind = 'file'")
    return [body_of(decode_record(block)).name for (block,) in blocks]


async def kinds_of(reader: Inside) -> dict[Cid, str]:
    await settle()
    found = await reader.env.store.read(lambda db: list_items(db, ItemFilter(now=reader.now()), limit=50))
    return {held.record.item_id: held.record.kind for held in found}


@asynccontextmanager
async def following_pages(tmp_path: Path) -> AsyncIterator[tuple[Garden, Inside]]:
    ben = Inside("Ben", tmp_path)
    async with following(tmp_path, {"plan.md": "# Plan\n"}, "trusted") as garden, ben.running():
        await befriend(garden.one, ben)
        await garden.follow("trusted", pages=True)
        yield garden, ben


async def test_an_original_follows_its_file(tmp_path: Path) -> None:
    async with following_pages(tmp_path) as (garden, ben):
        folder = write(garden.folder, {"offer.docx": document("Offer", "We could go lower.", **COMMENT)})
        await garden.rests()
        await garden.share("offer.docx")
        [item] = await files_of(ben)
        (folder / "offer.docx").rename(folder / "final.docx")
        await garden.rests()
        write(folder, {"final.docx": (edited := document("Offer", **COMMENT))})
        await garden.rests()
        assert await files_of(ben) == {item: ("final.docx", len(edited))}
        (folder / "final.docx").rename(tmp_path / "final.docx")
        await garden.rests()
        assert not await files_of(ben)


@pytest.mark.parametrize("suffix", [".docx", ".eml"])
async def test_a_returned_attachment_goes_with_its_page_again(tmp_path: Path, suffix: str) -> None:
    offer = document("Offer")
    content = offer if suffix == ".docx" else bytes(mail("Talk", note("Talk"), files={"offer.docx": offer}))
    async with following_pages(tmp_path) as (garden, ben):
        for name in (f"first{suffix}", f"second{suffix}"):
            write(garden.folder, {name: content})
            await garden.rests()
            assert len(await files_of(ben)) == 1
            (garden.folder / name).rename(tmp_path / name)
            await garden.rests()
            assert not await files_of(ben)


async def test_an_original_waits_with_its_page(tmp_path: Path) -> None:
    async with following_pages(tmp_path) as (garden, ben):
        write(garden.folder, {"offer.docx": document("Offer")})
        await garden.rests()
        before = await files_of(ben)
        for name in ("offer.docx", "final.docx"):
            (garden.folder / "offer.docx").rename(garden.folder / name)
            write(garden.folder, {name: (commented := document("Offer", **COMMENT))})
            await garden.rests()
            assert await garden.kept() == {name}
            assert await files_of(ben) == before
        await garden.share("final.docx")
        assert await files_of(ben) == dict.fromkeys(before, ("final.docx", len(commented)))


async def test_an_import_gives_each_original_to_its_page(tmp_path: Path) -> None:
    ann, ben = Inside("Ann", tmp_path), Inside("Ben", tmp_path)
    offer, lease = document("Offer"), document("Lease", "It runs for ten years, and then ends by itself.")
    folder = write(tmp_path / "papers", {"a.docx": offer, "plan.md": "# Plan\n"})

    async def import_again() -> dict[Cid, tuple[str | None, int]]:
        assert not (await imported(ann, folder, audience="trusted", pages=True, prune=True))["failed"]
        return await files_of(ben)

    async with ann.running(), ben.running():
        await befriend(ann, ben)
        [first] = await import_again()

        (folder / "a.docx").unlink()
        write(folder, {"old/b.docx": (edited := document("Offer", "Or June."))})
        assert await import_again() == {first: ("b.docx", len(edited))}
        (folder / "old/b.docx").unlink()
        assert not await import_again()

        # Another document takes the name, and then the first returns.
        write(folder, {"old/b.docx": lease})
        [second] = await import_again()
        write(folder, {"c.docx": edited})
        files = await import_again()
        assert files.pop(second) == ("b.docx", len(lease))
        assert list(files.values()) == [("c.docx", len(edited))]


async def test_an_original_is_postponed_with_a_file_that_changes_during_its_import(tmp_path, monkeypatch):
    async with following_pages(tmp_path) as (garden, ben):
        offer = garden.folder / "offer.docx"

        async def match_after_a_move(job: ImportJob, read: ReadFiles) -> MatchedFiles:
            if offer in read.found.paths:
                offer.rename(tmp_path / offer.name)
            return await match_files(job, read)

        monkeypatch.setattr("pknd.importing.import_files.match_files", match_after_a_move)
        write(garden.folder, {offer.name: document("Offer")})
        await garden.rests()
        assert not offer.exists() and not await files_of(ben)


@pytest.mark.parametrize("audience", ["private", "trusted"])
@pytest.mark.parametrize("entrance", ["import", "publish"])
async def test_a_renamed_document_stays_a_page_without_the_option(tmp_path, audience, entrance) -> None:
    ann, ben = Inside("Ann", tmp_path), Inside("Ben", tmp_path)
    folder = write(tmp_path / "papers", {"a.docx": document("Offer"), "plan.md": "# Plan\n"})

    async def offers() -> list[tuple[str, str]]:
        return [(item.item, item.audience) for item in (await items(ann))["Offer"] if item.kind != Kind.FILE]

    async with ann.running(), ben.running():
        await befriend(ann, ben)
        publish = ann.daemon.items.service.publish
        if entrance == "import":
            await imported(ann, folder / "a.docx", audience=audience, pages=True)
        else:
            await publish(PublishRequest(path=str(folder / "a.docx"), audience=audience, kind=Kind.PAGE))
        [page] = await offers()
        (folder / "old").mkdir()
        moved = (folder / "a.docx").rename(folder / "old/b.docx")
        await imported(ann, folder, audience="trusted", prune=True)
        assert await offers() == [page]
        renamed = moved.rename(moved.with_name("c.docx"))
        assert (await publish(PublishRequest(path=str(renamed)))).item == page[0]
        names = [name for name, _ in (await files_of(ben)).values()]
        assert "c.docx" in names if audience == "trusted" else not names


@pytest.mark.parametrize("name", ["offer.docx", "offer.html"])
@pytest.mark.parametrize("move", ["file", "folder"])
async def test_a_page_stays_one_when_its_file_or_folder_is_renamed(tmp_path, name, move) -> None:
    ann, ben = Inside("Ann", tmp_path), Inside("Ben", tmp_path)
    html = f"<html><title>Offer</title><p>{note('Offer')[2:]}</p></html>"
    folder = write(tmp_path / "papers", {name: html if name.endswith(".html") else document("Offer")})
    async with ann.running(), ben.running():
        await befriend(ann, ben)
        await imported(ann, folder, audience="trusted", pages=True)
        before = await kinds_of(ben)
        if move == "file":
            (folder / name).rename(folder / f"final-{name}")
        else:
            folder = folder.rename(tmp_path / "archive")
        await imported(ann, folder, audience="trusted", prune=True)
        assert await kinds_of(ben) == before and len(before) == 2


@pytest.mark.parametrize("entrance", ["import", "publish"])
async def test_a_copy_of_a_converted_document_stays_a_file(tmp_path, entrance) -> None:
    ann = Inside("Ann", tmp_path)
    folder = write(tmp_path / "papers", {"a.docx": document("Offer")})
    async with ann.running():
        await imported(ann, folder, audience="trusted", pages=True)
        write(folder, {"sent/b.docx": document("Offer")})
        if entrance == "import":
            await imported(ann, folder, audience="trusted")
        else:
            await ann.daemon.items.service.publish(PublishRequest(path=str(folder / "sent/b.docx")))
        before = await kinds_of(ann)
        assert sorted(before.values()) == ["file", "file", "page"]
        await imported(ann, folder.rename(tmp_path / "archive"), audience="trusted", prune=True)
        assert await kinds_of(ann) == before


async def share(writer: Inside, entrance: str, path: Path, audience: str) -> None:
    if entrance == "import":
        await imported(writer, path.parent, audience=audience, pages=True)
    else:
        request = PublishRequest(path=str(path), audience=audience, kind=Kind.PAGE)
        await writer.daemon.items.service.publish(request)


@pytest.mark.parametrize("first", ["import", "publish"])
@pytest.mark.parametrize("second", ["import", "publish"])
async def test_a_new_friend_gets_only_the_latest_original(tmp_path, first, second) -> None:
    ann, ben = Inside("Ann", tmp_path), Inside("Ben", tmp_path)
    path = write(tmp_path / "papers", {"a.docx": document("Offer", "We could go lower.")}) / "a.docx"
    async with ann.running(), ben.running():
        await share(ann, first, path, "trusted")
        path.write_bytes(edited := document("Offer"))
        await share(ann, second, path, "trusted")
        await befriend(ann, ben)
        assert list((await files_of(ben)).values()) == [("a.docx", len(edited))]
        assert (await imported(ann, path.parent, audience="trusted"))["imported"] == 0
        path.unlink()
        write(path.parent, {"plan.md": "# Plan\n"})  # An empty folder is never pruned.
        await imported(ann, path.parent, audience="trusted", prune=True)
        assert not await files_of(ben)


@pytest.mark.parametrize("audience", ["trusted", CIRCLE])
@pytest.mark.parametrize("entrance", ["import", "publish"])
async def test_old_originals_go_with_the_old_versions_of_their_page(tmp_path, audience, entrance) -> None:
    path = write(tmp_path / "papers", {"a.docx": document("Offer", "We could go lower.")}) / "a.docx"
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        await share(ann, entrance, path, audience)
        await settle()
        path.write_bytes(edited := document("Offer"))
        await share(ann, entrance, path, audience)
        [page] = (item for item, kind in (await kinds_of(ben)).items() if kind == "page")
        old_versions = ann.daemon.items.service.old_versions
        [announced] = (await old_versions.preview_drop(cid_text(page))).warnings
        assert "the attachment 'Offer'" in announced
        assert announced in (await old_versions.drop(cid_text(page))).warnings
        [original] = await files_of(ben)
        versions, state = await ben.env.store.read(
            lambda db: (stored_versions(db, original), state_of(db, original))
        )
        payloads = (body_of(version.record).payload for version in versions)
        assert [payload.size for payload in payloads if payload] == [len(edited)]
        assert state.is_attached
        path.write_bytes(edited := document("Offer", "Or June."))
        await share(ann, entrance, path, audience)
        assert ("a.docx", len(edited)) in (await files_of(ben)).values()


@pytest.mark.parametrize("entrance", ["import", "publish"])
async def test_earlier_readers_lose_old_originals_with_the_old_versions(tmp_path, entrance) -> None:
    path = write(tmp_path / "papers", {"a.docx": document("Offer", "We could go lower.")}) / "a.docx"
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        await share(ann, entrance, path, "trusted")
        [first] = await files_of(ben)
        path.write_bytes(document("Offer"))
        await share(ann, entrance, path, "trusted")
        [page] = (cid_text(item) for item, kind in (await kinds_of(ben)).items() if kind == "page")
        await ann.daemon.items.audience_changer.change(page, ReadersRequest(CIRCLE, confirmed=True))
        [page] = (cid_text(item) for item, kind in (await kinds_of(ben)).items() if kind == "page")
        old_versions = ann.daemon.items.service.old_versions
        announced = set((await old_versions.preview_drop(page)).warnings)
        assert announced and announced <= set((await old_versions.drop(page)).warnings)
        assert len(await files_of(ben)) == 1
        versions = await ben.env.store.read(lambda db: stored_versions(db, first))
        assert not [version for version in versions if version.record.kind == "file"]


@pytest.mark.parametrize("is_shown_elsewhere", [False, True])
async def test_a_picture_that_moved_goes_with_the_versions_that_showed_it(
    tmp_path, is_shown_elsewhere
) -> None:
    pictures = {
        f"{name}.svg": f'<svg xmlns="http://www.w3.org/2000/svg"><text>{name}</text></svg>' for name in "ab"
    }
    notes = {"plan.md": "# Plan\n\n![a](a.svg)\n\n![b](b.svg)\n"}
    if is_shown_elsewhere:
        notes["other.md"] = "# Other\n\n![a](a.svg)\n"
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        await imported(ann, write(tmp_path / "notes", notes | pictures), audience="trusted")
        await settle()
        await ann.daemon.items.audience_changer.change("Plan", ReadersRequest(CIRCLE, confirmed=True))
        await change(ann, "Plan", "![a](a.svg)", "")
        old_versions = ann.daemon.items.service.old_versions
        announced = (await old_versions.preview_drop("Plan")).warnings
        said = (await old_versions.drop("Plan")).warnings
        for warnings in (announced, said):
            assert sum("the attachment" in warning for warning in warnings) == (not is_shown_elsewhere)
        await settle()
        names = await ben.env.store.read(stored_file_names)
        assert set(names) == ({"a.svg", "b.svg"} if is_shown_elsewhere else {"b.svg"})
        assert names.count("b.svg") == 1


@pytest.mark.parametrize("entrance", ["import", "publish"])
@pytest.mark.parametrize("by_admin", [True, False])
async def test_a_signed_original_outlasts_the_old_versions_of_its_page(tmp_path, by_admin, entrance) -> None:
    path = write(tmp_path / "papers", {"a.docx": document("Offer", "We could go lower.")}) / "a.docx"
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        writer, signer = (ann, ben) if by_admin else (ben, ann)
        await share(writer, entrance, path, CIRCLE)
        ids = {kind: cid_text(item) for item, kind in (await kinds_of(signer)).items()}
        await ann.daemon.items.sign_offs.ask_to_read(ids["file"], AskRequest())
        await settle()
        await signer.daemon.items.sign_offs.sign(ids["file"], SignRequest((ids["file"],)))
        await settle()
        path.write_bytes(document("Offer"))
        await share(writer, entrance, path, CIRCLE)
        old_versions = writer.daemon.items.service.old_versions
        [announced] = (await old_versions.preview_drop(ids["page"])).warnings
        assert "is signed" in announced
        assert announced in (await old_versions.drop(ids["page"])).warnings
        await settle()
        proof = await ann.daemon.items.sign_offs.export_proof(f"{ids['file']}@1", ProofRequest())
        assert proof.signatures == 1


async def test_deleting_old_versions_names_the_files_that_lack_an_edit(tmp_path: Path) -> None:
    path = write(tmp_path / "papers", {"a.docx": document("Offer", "We could go lower.")}) / "a.docx"
    async with wiki(tmp_path, "Ann") as (ann,):
        await share(ann, "import", path, CIRCLE)
        [page] = (cid_text(item) for item, kind in (await kinds_of(ann)).items() if kind == "page")
        old_versions = ann.daemon.items.service.old_versions
        await ann.daemon.items.service.edit(page, EditRequest(tags=("offers",)))
        assert not (await old_versions.preview_drop(page)).warnings
        await change(ann, page, "We could go lower.", "")
        for outcome in (await old_versions.preview_drop(page), await old_versions.drop(page)):
            said = "\n".join(outcome.warnings)
            assert "a.docx lacks the edits" in said and "'a.docx' keeps its whole text" in said
