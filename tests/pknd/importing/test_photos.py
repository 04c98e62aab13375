"""Imported and published photos: others get them without the place, and the home has each once."""

import sqlite3
from io import BytesIO
from pathlib import Path

import pytest
from PIL import Image

from pkn_protocol.control.items import EditRequest, PublishRequest
from pknd.formats.capture.parsed_content import LARGE_FILE_BYTES
from pknd.storage.store.social.recovery import begin_recovery
from tests.support.folders import imported, items, write
from tests.support.inside import Inside
from tests.support.photos import MAKER, photo

pytestmark = pytest.mark.usefixtures("imports_for_friends")

SMALL, LARGE = photo("JPEG"), photo("JPEG", size=(2400, 1600))
FILES = {"small.jpg": SMALL, "large.jpg": LARGE, "large.avif": photo("AVIF")}


async def content(one: Inside, title: str) -> bytes:
    [item] = (await items(one))[title]
    found = await one.daemon.items.service.payload(item.id, timeout_s=10)
    data = b"".join([part async for part in found.chunks])
    assert len(data) == found.size == item.size
    return data


@pytest.mark.slow
@pytest.mark.parametrize("audience", ["public", "trusted"])
async def test_others_get_photos_without_the_place(tmp_path: Path, audience: str) -> None:
    assert len(LARGE) > LARGE_FILE_BYTES
    folder = write(tmp_path / "photos", FILES)
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        assert (await imported(anna, folder, audience=audience))["imported"] == len(FILES)
        for name in FILES:
            assert MAKER.encode() in (folder / name).read_bytes()
            assert MAKER.encode() not in await content(anna, name)
        kept = sum(path.stat().st_size for path in anna.folder.glob("blocks/??/*"))
        assert kept < 1.1 * len(LARGE), "the home has the large photo once"
        again = await imported(anna, folder)
        assert (again["imported"], again["unchanged"]) == (0, len(FILES))
        # A volume that was copied has other times.
        (folder / "large.jpg").touch()
        assert MAKER.encode() not in await content(anna, "large.jpg")


@pytest.mark.slow
async def test_metadata_stays_where_it_is_wanted_or_nobody_else_sees_it(tmp_path: Path) -> None:
    folder = write(tmp_path / "photos", FILES)
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        await imported(anna, folder, audience="private")
        assert [await content(anna, name) for name in FILES] == list(FILES.values())
    bruno = Inside("Bruno", tmp_path)
    async with bruno.running():
        await imported(bruno, folder, audience="public")
        wanted = PublishRequest(path=str(folder / "small.jpg"), keep_metadata=True)
        assert not (await bruno.daemon.items.service.publish(wanted)).unchanged
        assert (await bruno.daemon.items.service.publish(wanted)).unchanged
        assert await content(bruno, "small.jpg") == SMALL
        assert (await imported(bruno, folder, keep_metadata=True))["imported"] == len(FILES) - 1
        assert [await content(bruno, name) for name in FILES] == list(FILES.values())
        assert (await imported(bruno, folder))["unchanged"] == len(FILES)


async def test_photos_that_the_released_program_shared_lose_the_place_when_imported_again(
    tmp_path: Path,
) -> None:
    plain = BytesIO()
    Image.new("RGB", (64, 40)).save(plain, "JPEG")
    folder = write(tmp_path / "photos", {**FILES, "plain.jpg": plain.getvalue()})
    private = write(tmp_path / "private", {"own.jpg": photo("JPEG")})
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        await imported(anna, folder, audience="public", keep_metadata=True)
        await imported(anna, private, audience="private")

        def as_released(db: sqlite3.Connection) -> None:
            db.execute("UPDATE source SET content = NULL, names = NULL")
            db.execute("DELETE FROM cleanup")

        await anna.env.store.write(as_released)
    async with anna.running():
        again = await imported(anna, folder, private)
        assert (again["imported"], again["unchanged"]) == (len(FILES), 2)
        assert all("earlier version" in one["note"] for one in again["notes"])
        assert len(again["notes"]) == len(FILES)
        for name in FILES:
            assert MAKER.encode() not in await content(anna, name)
        assert (await imported(anna, folder, private))["imported"] == 0


@pytest.mark.slow
async def test_another_title_costs_no_copy(tmp_path: Path) -> None:
    folder = write(tmp_path / "photos", FILES)
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        await imported(anna, folder, audience="trusted")
        before = await content(anna, "large.jpg")
        [item] = (await items(anna))["large.jpg"]
        await anna.daemon.items.service.edit(item.id, EditRequest(title="Over the reeds", tags=("birds",)))
        assert await content(anna, "Over the reeds") == before
        kept = sum(path.stat().st_size for path in anna.folder.glob("blocks/??/*"))
        assert kept < 1.1 * len(LARGE)
        assert (await imported(anna, folder))["unchanged"] == len(FILES)


@pytest.mark.slow
async def test_photos_that_came_back_from_friends_are_known_by_their_files(tmp_path: Path) -> None:
    folder = write(tmp_path / "photos", FILES)
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        await imported(anna, folder)
        await anna.env.store.write(lambda db: db.execute("DELETE FROM source"))
        await anna.env.store.write(lambda db: begin_recovery(db, anna.env.now()))
        again = await imported(anna, folder)
        assert (again["imported"], again["unchanged"]) == (0, len(FILES))


@pytest.mark.slow
async def test_a_drawing_loses_its_author_and_paths(tmp_path: Path) -> None:
    drawing = """<svg sodipodi:docname="/home/zoe/a.svg"><metadata><rdf:RDF><dc:creator>Zoë</dc:creator>
</rdf:RDF></metadata><text>Pond</text></svg>"""
    folder = write(tmp_path / "drawings", {"pond.svg": drawing})
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        await imported(anna, folder, audience="public")
        [title] = await items(anna)
        assert (
            await content(anna, title)
        ).split() == b"<svg ><metadata> </metadata><text>Pond</text></svg>".split()
        await anna.env.store.write(lambda db: db.execute("DELETE FROM source"))
        await anna.env.store.write(lambda db: begin_recovery(db, anna.env.now()))
        assert (await imported(anna, folder))["unchanged"] == 1


@pytest.mark.slow
async def test_formats_that_cannot_be_cleaned_stay_private(tmp_path: Path) -> None:
    raw = b"FUJIFILMCCD-RAW 0201" + bytes(range(256))
    folder = write(tmp_path / "photos", {"one.raf": raw, "two.raf": raw + b"2", **FILES})
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        summary = await imported(anna, folder, audience="public")
        assert (summary["with_place"], summary["by_audience"]) == (0, {"public": len(FILES), "private": 2})
