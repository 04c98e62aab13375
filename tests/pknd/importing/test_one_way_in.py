"""Every entrance for files, crossed with every change of a file. Each must find the same item."""

import re
from collections.abc import Awaitable, Callable
from contextlib import nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

import pytest

import pknd
from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.records.ids import parse_cid
from pknd.base.errors import DomainError
from pknd.storage.store.records.items.states import state_of
from tests.support.authoring import text_of
from tests.support.documents import docx, zipped
from tests.support.folders import imported, items, note, write
from tests.support.following import Garden, following
from tests.support.inside import Inside, until_so
from tests.support.loop_clock import LoopClock
from tests.support.machines import befriend
from tests.support.page import browser_of
from tests.support.settling import settle
from tests.support.uploads import confirm, drop

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("imports_for_friends")]

Entrance = Callable[[Inside, Path, str | None], Awaitable[object]]
"""Function that brings in the files of a folder. Only its first call names readers."""


async def publish_each(ann, folder, audience):
    for path in sorted(folder.glob("[!.]*")):
        with nullcontext() if path.stat().st_size else pytest.raises(DomainError, match="is empty now"):
            await ann.daemon.items.service.publish(PublishRequest(str(path), audience=audience))


async def import_each(ann, folder, audience):
    await imported(ann, *sorted(folder.glob("[!.]*")), audience=audience)


async def import_folder(ann, folder, audience):
    await imported(ann, folder, audience=audience)


async def import_zip(ann, folder, audience):
    archive = folder.with_suffix(".zip")
    archive.write_bytes(
        zipped({f"{folder.name}/{path.name}": path.read_bytes() for path in folder.iterdir()})
    )
    await imported(ann, archive, audience=audience)


async def upload(ann, folder, audience):
    files = {f"{folder.name}/{path.name}": path.read_bytes() for path in folder.iterdir()}
    async with browser_of(ann.daemon) as browser:
        address, _ = await drop(browser, "", files)
        if audience not in (None, "private"):
            await confirm(browser, address, to=audience)
        await confirm(browser, address)


async def follow(ann, folder, audience):
    if audience is not None:
        await Garden(ann, folder).follow(audience)


ENTRANCES: dict[str, tuple[Entrance, ...]] = {
    "items/sources/publish.py": (publish_each,),
    "importing/file_scanner.py": (import_each, import_folder, import_zip, upload, follow),
    # It converts a file, and then plans it as `publish_each` does.
    "items/editing/document_pages.py": (),
    # These only look at files, on behalf of an import.
    "importing/matching/source_matcher.py": (),
    "importing/round_trip/unpacked_exports.py": (),
    "followed_folders/disappearances.py": (),
    "followed_folders/left_out.py": (),
}
"""The modules that describe a file in order to bind it to an item, with the entrances that lead there."""

ADDITION = "Overtime is paid in walnuts."


class Change(NamedTuple):
    """What happens to a note between two entries. It keeps its item and its readers."""

    is_renamed: bool = False
    text: Callable[[str], str] = note
    in_pkn: EditRequest | None = None


def edited(title: str) -> str:
    return note(title, ADDITION)


CHANGES = {
    "renamed": Change(is_renamed=True),
    "edited": Change(text=edited),
    "both": Change(is_renamed=True, text=edited),
    "replaced": Change(text=lambda title: f"# {title}\n\nNothing of the earlier words is left here.\n"),
    "moved": Change(text=edited, in_pkn=EditRequest(folder="archive")),
    "moved and renamed": Change(is_renamed=True, in_pkn=EditRequest(folder="archive")),
    "tagged": Change(text=edited, in_pkn=EditRequest(tags=("mine",))),
    "retitled": Change(text=edited, in_pkn=EditRequest(title="My own title")),
    # An upload or a zip counts as a newer copy only if most of it is unchanged.
    **{f"unchanged {number}": Change() for number in range(8)},
}

MARK = "---\nprivate: true\n---\n"
BARS = {
    "marked": {"marked.md": MARK + note("marked")},
    "marked and edited": {"marked and edited.md": MARK + edited("marked and edited")},
    "ignored": {".pknignore": "ignored.md"},
    "emptied": {"emptied.md": ""},
    "doubted": {"doubted.md": "---\naudience: [\n---\n" + note("doubted")},
}
"""The changes that may take a note from its readers, with the files that they write."""
MARKED = {"marked", "marked and edited"}
WITHDRAWN = {
    **dict.fromkeys((publish_each, import_each, import_folder, import_zip, upload), MARKED),
    follow: {*MARKED, "ignored", "emptied"},
}
"""The changes that do so at each entrance. The other notes keep their readers and their text."""
ALL_ENTRANCES = [entrance for row in ENTRANCES.values() for entrance in row]


def test_the_table_knows_every_entrance():
    source = Path(pknd.__file__).parent
    calls = re.compile(r"(?<!def )\bsnapshot_file\(")
    modules = (path for path in source.rglob("*.py") if calls.search(path.read_text(encoding="utf-8")))
    assert {path.relative_to(source).as_posix() for path in modules} == ENTRANCES.keys()


def with_title(title: str, text: str) -> str:
    return f"---\ntitle: Stated {title}\n---\n{text}"


@pytest.mark.parametrize("enter", ALL_ENTRANCES)
async def test_a_file_keeps_its_item_and_readers(tmp_path, enter):
    LoopClock.is_shared = True
    ann = Inside("Ann", tmp_path)
    async with ann.running() as daemon:

        async def describe_all():
            return {
                item.item: (
                    item.title,
                    item.audience,
                    item.tags,
                    (await ann.env.store.read(partial(state_of, item=parse_cid(item.item)))).path,
                    await text_of(daemon, item.item),
                )
                for namesakes in (await items(ann)).values()
                for item in namesakes
            }

        # The default readers are the trusted ones, who would get a private note that counts as new.
        for audience in ("private", "trusted"):
            changes = {f"{audience} {name}": change for name, change in CHANGES.items()}
            folder = tmp_path / f"for-{audience}"
            write(folder, {f"{title}.md": with_title(title, note(title)) for title in changes})
            await enter(ann, folder, audience)
            first = await items(ann)
            ids = {title: first[f"Stated {title}"][0].item for title in changes}
            for title, change in changes.items():
                if change.in_pkn is not None:
                    await daemon.items.service.edit(ids[title], change.in_pkn)
            expected = await describe_all()
            assert {expected[item][1] for item in ids.values()} == {audience}
            for title, change in changes.items():
                path = folder / f"{title}.md"
                if change.is_renamed:
                    # Git and editors write a new file, which has another identity on disk.
                    path.unlink()
                    path = folder / f"once {title}.md"
                write(folder, {path.name: with_title(title, change.text(title))})
                expected[ids[title]] = (*expected[ids[title]][:-1], change.text(title).strip())
            await enter(ann, folder, None)
            if enter is follow:
                await until_so("the changes", describe_all, expected)
            assert await describe_all() == expected


async def shared_texts(ann: Inside) -> dict[str, str]:
    found = (item for namesakes in (await items(ann)).values() for item in namesakes)
    return {
        item.title: (await text_of(ann.daemon, item.item) or "").strip()
        for item in found
        if item.audience != "private"
    }


@pytest.mark.parametrize("enter", ALL_ENTRANCES)
async def test_a_file_that_no_longer_allows_its_readers_loses_them(tmp_path, enter):
    LoopClock.is_shared = True
    ann = Inside("Ann", tmp_path)
    titles = {*BARS, *(f"unchanged {number}" for number in range(8))}
    folder = write(tmp_path / "notes", {f"{title}.md": note(title) for title in titles})
    async with ann.running():
        await enter(ann, folder, "trusted")
        for files in BARS.values():
            write(folder, files)
        await enter(ann, folder, None)
        expected = {title: note(title).strip() for title in titles - WITHDRAWN[enter]}
        if enter is follow:
            await until_so("the items to go", partial(shared_texts, ann), expected)
        assert await shared_texts(ann) == expected
        assert (await items(ann)).keys() >= MARKED


@pytest.mark.parametrize("enter", [publish_each, import_each, import_folder, follow])
@pytest.mark.parametrize(
    ("readers", "left"), [("trusted", {"Elm", "Yew"}), ("public", {"Elm", "Oak", "Yew"})]
)
async def test_deleting_a_public_mark_takes_a_note_back_unless_its_folder_is_public(
    tmp_path, enter, readers, left
):
    LoopClock.is_shared = True
    ann = Inside("Ann", tmp_path)
    folder = write(tmp_path / "notes", {"Elm.md": note("Elm")})
    async with ann.running():
        await imported(ann, folder, audience=readers)
        write(folder, {"Oak.md": "---\naudience: public\nday: 1\n---\n" + note("Oak")})
        write(folder, {"Yew.md": "---\nday: 1\n---\n" + note("Yew")})
        await imported(ann, folder / "Oak.md", folder / "Yew.md", audience="public")
        if enter is follow:
            # Naming fewer readers would take the public notes from theirs.
            await Garden(ann, folder).follow(readers if readers == "public" else None)
        write(folder, {f"{name}.md": "---\nday: 2\n---\n" + edited(name) for name in ("Oak", "Yew")})
        await enter(ann, folder, None)
        expected = {title: (note if title == "Elm" else edited)(title).strip() for title in left}
        if enter is follow:
            await until_so("the changes", partial(shared_texts, ann), expected)
        assert await shared_texts(ann) == expected
        assert len((await items(ann))["Oak"]) == 1


async def test_publishing_obeys_a_deleted_mark_of_logseq(tmp_path):
    ann = Inside("Ann", tmp_path)
    graph = write(
        tmp_path / "graph", {"logseq/config.edn": "{}", "pages/Oak.md": "public:: true\n\n- Acorns."}
    )
    async with ann.running():
        await publish_each(ann, graph / "pages", "public")
        await publish_each(ann, write(graph / "pages", {"Oak.md": "- Acorns."}), None)
        assert not await shared_texts(ann)


async def test_publishing_says_what_a_mark_did_and_a_yes_undoes_it(tmp_path):
    ann = Inside("Ann", tmp_path)
    path = write(tmp_path, {"oak.md": note("Oak")}) / "oak.md"
    async with ann.running() as daemon:
        publish = daemon.items.service.publish
        first = await publish(PublishRequest(str(path), audience="trusted"))
        write(tmp_path, {"oak.md": MARK + note("Oak")})
        reply = await publish(PublishRequest(str(path)))
        assert "went into the trash" in reply.warnings[0] and not reply.shared_copies
        assert not any("stays" in warning for warning in reply.warnings)
        write(tmp_path, {"oak.md": edited("Oak")})
        await publish(PublishRequest(str(path)))
        with pytest.raises(DomainError, match="would go to trusted people"):
            await publish(PublishRequest(str(path), audience="trusted"))
        assert not await shared_texts(ann)
        await publish(PublishRequest(str(path), audience="trusted", widen=True))
        assert [item.item for item in (await items(ann))["Oak"]] == [first.item]
        assert await shared_texts(ann) == {"Oak": edited("Oak").strip()}


@pytest.mark.parametrize("is_upload", [False, True])
async def test_a_mark_takes_from_a_team_only_what_she_alone_wrote(tmp_path, is_upload):
    LoopClock.is_shared = True
    ann, ben = Inside("Ann", tmp_path), Inside("Ben", tmp_path)
    files = {f"{name}.md": note(name) for name in ("Oak", "Ash", "Elm")}
    async with ann.running(), ben.running(), browser_of(ann.daemon) as browser:

        async def enter(files):
            if is_upload:
                address, plan = await drop(browser, "circle=garden", files)
                return plan + await confirm(browser, address)
            paths = (write(tmp_path, files) / name for name in files)
            requests = [PublishRequest(str(path), audience="garden") for path in paths]
            return repr([(await ann.daemon.items.service.publish(request)).warnings for request in requests])

        await befriend(ann, ben)
        await ann.daemon.social.circles.create("garden", CircleRequest(("Ben",)))
        await enter(files)
        await settle()
        [oak] = (await items(ben))["Oak"]
        await ben.daemon.items.service.edit(oak.item, EditRequest(text=edited("Oak")))
        await settle()
        # Only its path shows that a file with other words is the same note.
        said = await enter(
            {name: MARK + text for name, text in files.items()} | {"Elm.md": MARK + "My diary."}
        )
        await settle()
        assert (await items(ben)).keys() == ({"Oak", "Elm"} if is_upload else {"Oak"})
        assert "members can still open it" in said
        assert ("still shared" if is_upload else "still have its earlier item") in said


async def test_what_she_gave_in_pkn_outlasts_every_save(tmp_path):
    ann = Inside("Ann", tmp_path)
    text = "---\ntitle: Long title\ntags: [design, old]\n---\n\nA way to model software.\n"
    folder = write(tmp_path / "notes", {"ddd.md": text})
    async with ann.running() as daemon:
        await imported(ann, folder)
        await daemon.items.service.edit("Long title", EditRequest(title="Short", tags=("design",)))
        for line in ("One thought.\n", "Another thought.\n"):
            await imported(ann, write(folder, {"ddd.md": (text := text + line)}))
            assert [item.tags for item in (await items(ann))["Short"]] == [("design",)]
        await imported(ann, write(folder, {"ddd.md": text.replace("Long", "Better")}))
        assert list(await items(ann)) == ["Better title"]


async def test_following_again_without_readers_changes_none(tmp_path):
    async with following(tmp_path, {"kiln.md": note("Kiln"), "diary.md": note("Diary")}, "private") as garden:
        await imported(garden.one, garden.folder / "kiln.md", audience="trusted", widen=True)
        before = await items(garden.one)
        await garden.follow()
        assert await items(garden.one) == before


async def test_a_restored_note_takes_up_its_files_present_text(tmp_path):
    async with following(tmp_path, {"kiln.md": note("Kiln"), "clay.md": note("Clay")}, "private") as garden:
        daemon = garden.one.daemon
        item = (await garden.items())["Kiln"].item
        await daemon.items.service.retract(item, trash=True)
        write(garden.folder, {"kiln.md": edited("Kiln")})
        await garden.rests()
        await daemon.items.service.edit(item, EditRequest(restore=True))
        await until_so("the file's text", partial(text_of, daemon, item), edited("Kiln"))


async def test_a_link_keeps_its_target_when_that_file_is_renamed(tmp_path):
    ann = Inside("Ann", tmp_path)
    link = "Serve it with [soup](soups/lentil.md)."
    folder = write(tmp_path / "notes", {"bread.md": note("Bread", link), "soups/lentil.md": note("Lentil")})
    async with ann.running() as daemon:
        await imported(ann, folder)
        (folder / "soups/lentil.md").rename(folder / "soups/dal.md")
        await imported(ann, folder)
        await imported(ann, write(folder, {"bread.md": note("Bread", link, ADDITION)}))
        bread = await daemon.items.service.show("Bread", fetch=False, timeout_s=0)
        assert [target.title for target in bread.linked] == ["Lentil"]


@pytest.mark.parametrize("enter", [publish_each, import_folder])
async def test_only_a_document_with_similar_words_keeps_its_wider_readers(tmp_path, enter):
    ann = Inside("Ann", tmp_path)
    rota = "On Monday Anna cleans the kitchen, then Ben takes out the bins, and Carl waters the plants."
    folder = write(tmp_path / "notes", {"rota.docx": docx(rota), "clay.md": note("Clay")})
    async with ann.running() as daemon:
        await imported(ann, folder / "rota.docx", audience="public")
        [[item]] = (await items(ann)).values()
        for text in (
            f"{rota} On Thursday Dora sweeps.",
            "The doctor wants a biopsy next week, and I told nobody.",
        ):
            with suppress(DomainError):
                await enter(ann, write(folder, {"rota.docx": docx(text)}), None)
            assert len((await daemon.items.service.history(item.item)).versions) == 2
