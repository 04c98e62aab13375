"""A further reading keeps corrections, respects erasures, and has the file's readers."""

from __future__ import annotations

from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.recognition import AgainQueued, AgainRequest, CorrectRequest, RecognitionState
from pkn_protocol.records.ids import parse_cid
from pkn_protocol.records.recognised import Paragraph, Part
from pknd.base.errors import DomainError
from pknd.base.programs import output_of
from pknd.library.publishing.gate import word_drafts
from pknd.storage.store.records.states import current_version
from tests.support import settling
from tests.support.audience_changes import change_audience
from tests.support.inside import Inside
from tests.support.links import on_disk
from tests.support.machines import befriend, meet
from tests.support.page import browser_of
from tests.support.recognition import hits, picture_of, publish, scan, shown, speech
from tests.support.settling import settle
from tests.support.sharing import rows
from tests.support.wiki import CIRCLE, Member, erase, page, wiki

pytestmark = [pytest.mark.slow, pytest.mark.needs("tesseract")]


@pytest.fixture(autouse=True)
def _patience(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(settling, "DEADLINE_SECONDS", 240)


async def scanned(person: Inside, file: Path, *texts: str, audience: str = CIRCLE) -> str:
    first, *others = (picture_of(text, (600, 160)) for text in texts)
    first.save(file, save_all=True, append_images=others, resolution=300)
    return await publish(person, file, audience)


async def write(person: Inside, item: str, *parts: Part) -> None:
    held = person.env.store.read_now(lambda db: current_version(db, parse_cid(item)))
    assert held is not None
    await person.daemon.library.publisher.commit(word_drafts(held.record, parts))


async def turn(person: Inside, setting: str) -> RecognitionState:
    await person.daemon.social.settings.set("recognise", setting)
    await settle()
    return await person.daemon.library.recognition.state()


async def misread(person: Inside, file: Path, pages: dict[str, str]) -> str:
    """Publish a scan of some true texts, with a part of earlier words for each page."""
    await person.daemon.social.settings.set("recognise", "off")
    item = await scanned(person, file, *pages)
    parts = [
        Part(
            1000 * number * (number > 1),
            1000 * (number + 1),
            (Paragraph(1000 * number, text),),
            number == len(pages),
        )
        for number, text in enumerate(pages.values(), 1)
    ]
    await write(person, item, *parts)
    await turn(person, "mine")
    return item


async def again(person: Inside, item: str | None = None, **flags: bool) -> AgainQueued:
    queued = await person.daemon.library.recognition.again(AgainRequest(item, **flags))
    await settle()
    return queued


async def words(person: Inside, item: str) -> list[str]:
    return ((await shown(person, item)).document_text or "").split("\n\n")


async def test_corrections_stay_and_no_new_reader_gets_the_words(tmp_path):
    async with wiki(tmp_path, "Anna", "Bruno", "Chiara") as (anna, bruno, chiara):
        pages = {
            "The walrus sleeps": "Tbe wa1rus sleeps",
            "Call the plumber": "Call the plumber",
            "Good night": "Goo",
        }
        item = await misread(anna, tmp_path / "a.pdf", pages)
        await bruno.daemon.library.corrections.correct(item, CorrectRequest("plumber", "porter"))
        async with (nora := Member("Nora", tmp_path)).running():
            await befriend(anna, nora)
            await anna.daemon.social.circles.add(CIRCLE, CircleRequest(("Nora",)))
            await anna.daemon.social.circles.remove(CIRCLE, CircleRequest(("Chiara",)))
            assert "around corrections stay" in (await again(anna, item)).notes[0]
            await settle(120)
            assert await words(bruno, item) == ["The walrus sleeps", "Call the porter", "Good night"]
            assert not await hits(bruno, '"wa1rus"') and await hits(bruno, '"walrus sleeps"')
            assert not on_disk(nora, b"walrus") and not on_disk(chiara, b"walrus")
        before = rows(anna, "SELECT id FROM record WHERE mark = 'words'")
        await again(anna, item)
        assert rows(anna, "SELECT id FROM record WHERE mark = 'words'") == before

        await anna.daemon.library.corrections.correct(item, CorrectRequest("sleeps", "rests"))
        await settle(120)
        assert not on_disk(anna, b"rus sleeps")
        await erase(anna, "walrus")
        await settle(120)
        assert await words(bruno, item) == ["The [erased] rests", "Call the porter", "Good night"]


async def test_an_erasure_forbids_it_for_its_file_and_needs_a_yes_for_older_ones(tmp_path):
    async with wiki(tmp_path, "Anna") as (anna,):
        erased = await misread(anna, tmp_path / "erased.pdf", {"The walrus sleeps": "The walrus"})
        older = await misread(anna, tmp_path / "older.pdf", {"The walrus swims": "Tbe"})
        await erase(anna, "walrus")
        await anna.daemon.library.items.edit(older, EditRequest(title="Renamed"))
        newer = await misread(anna, tmp_path / "newer.pdf", {"Good night": "Goo"})
        queued = await again(anna, all=True)
        assert queued.files == 1 and "'Renamed'" in (queued.warning or "") and "erased" in queued.notes[0]
        await settle(120)
        assert await words(anna, newer) == ["Good night"] and not on_disk(anna, b"walrus")
        async with browser_of(anna.daemon) as browser:
            assert "Recognise again" in (await browser.get(f"/items/{older}"))[1]
            assert "Recognise these anyway" in (await browser.send("/recognition", item=older))[1]
            await browser.send("/recognition", all="1", confirmed="1")
        await settle()
        assert [hit.item for hit in await hits(anna, "walrus")] == [older]
        moved = (await change_audience(anna.daemon, erased, "private")).item
        await settle()
        with pytest.raises(DomainError, match="has erased words"):
            await again(anna, moved, confirmed=True)


async def test_a_request_does_not_cover_an_erasure_that_comes_while_it_waits(tmp_path):
    async with wiki(tmp_path, "Anna") as (anna,):
        item = await misread(anna, tmp_path / "a.pdf", {"The walrus swims": "Tbe"})
        await page(anna, "# Zoo\n\nThe walrus")
        await anna.daemon.library.recognition.again(AgainRequest(item))
        await anna.daemon.social.settings.set("recognise", "off")
        await erase(anna, "walrus")
        await anna.daemon.social.settings.set("recognise", "mine")
        await settle()
        [file] = (await anna.daemon.library.recognition.state()).failed
        assert "needs your yes" in file.problem and await words(anna, item) == ["Tbe"]


async def test_a_computer_that_does_not_know_of_earlier_readings_needs_the_yes_too(tmp_path):
    async with wiki(tmp_path, "Anna", "Bruno") as (anna, bruno):
        # A reading that found nothing has left no record, so these may have had one.
        old, moved, uploaded = [
            await scanned(anna, tmp_path / f"{name}.pdf", "The walrus swims") for name in "abc"
        ]
        await page(anna, "# Zoo\n\nThe walrus")
        await erase(anna, "walrus")
        moved = (await change_audience(anna.daemon, moved, "private")).item
        new = scan(tmp_path / "d.pdf", "Good night")
        await anna.daemon.library.items.edit(uploaded, EditRequest(path=str(new)))
        shared = await scanned(anna, tmp_path / "e.pdf", "Good morning", audience="private")
        shared = (await change_audience(anna.daemon, shared, CIRCLE)).item
        state = await turn(anna, "mine")
        assert {file.item for file in state.failed} == {old, moved} and state.offered == 2
        [file] = (await turn(bruno, "team")).failed
        assert "needs your yes" in file.problem and not await hits(anna, "walrus")
        assert {hit.item for hit in await hits(bruno, "good")} == {uploaded, shared}
        assert (await again(anna)).warning and (await again(anna, confirmed=True)).files == 2
        assert {hit.item for hit in await hits(anna, "walrus")} == {old, moved}


async def test_a_move_ends_no_erasure_and_is_none(tmp_path):
    async with wiki(tmp_path, "Anna") as (anna,):
        clean = await misread(anna, tmp_path / "a.pdf", {"Good night": "Goo"})
        clean = (await change_audience(anna.daemon, clean, "private")).item
        await settle()
        assert await again(anna, clean) == AgainQueued(1) and await words(anna, clean) == ["Good night"]
        await turn(anna, "off")
        item = await scanned(anna, tmp_path / "b.pdf", "The walrus sleeps", "The walrus swims")
        await write(anna, item, Part(0, 2000, (Paragraph(1000, "The walrus sleeps"),)))
        await erase(anna, "walrus")
        await change_audience(anna.daemon, item, "private")
        [file] = (await turn(anna, "mine")).failed
        assert "only a new upload" in file.problem and not await hits(anna, "walrus")


async def test_a_reading_that_missed_an_erasure_is_taken_back(tmp_path):
    async with wiki(tmp_path, "Anna", "Bruno") as (anna, bruno):
        pages = {"The walrus sleeps": "The walrus", "The walrus swims": "Tbe"}
        item = await misread(bruno, tmp_path / "a.pdf", pages)
        await bruno.stop()
        await erase(anna, "walrus")
        await anna.stop()
        await bruno.start()
        await again(bruno, item)
        assert await words(bruno, item) == list(pages)
        await anna.start()
        await meet(bruno, anna)
        await settle(120)
        for person in (anna, bruno):
            assert await words(person, item) == ["The [erased]", "Tbe"] and not on_disk(person, b"walrus")


async def test_a_pack_that_is_installed_later_is_offered_once(tmp_path, monkeypatch):
    listed = (await output_of("tesseract", "--list-langs")).decode()
    english = Path(listed.split('"')[1], "eng.traineddata")
    (tmp_path / english.name).symlink_to(english)
    monkeypatch.setenv("TESSDATA_PREFIX", str(tmp_path))
    async with wiki(tmp_path, "Anna") as (anna,):
        await anna.daemon.social.settings.set("scan_languages", "de")
        item = await misread(anna, tmp_path / "a.pdf", {"Good night": "Goo"})
        state = await anna.daemon.library.recognition.state()
        assert "pack deu" in state.obstacles[0].problem and not state.offered
        (tmp_path / "deu.traineddata").symlink_to(english)
        await settle(90)
        state = await anna.daemon.library.recognition.state()
        assert (state.obstacles, state.offered) == ((), 1)
        await again(anna, decline=True)
        await anna.stop()
        await anna.start()
        await settle()
        assert not (await anna.daemon.library.recognition.state()).offered and await words(anna, item) == [
            "Goo"
        ]


@pytest.mark.needs("speech")
async def test_a_recording_is_heard_again_up_to_its_corrected_minutes(tmp_path):
    said = {1: "The elephant is sleeping in the garden.", 9: "My brother went to the doctor."}
    async with (anna := Inside("Anna", tmp_path)).running() as daemon:
        item = await publish(anna, speech(tmp_path / "talk.ogg", said), "private")
        held = anna.env.store.read_now(lambda db: current_version(db, parse_cid(item)))
        assert held is not None
        parts = [Part(0, 8, (Paragraph(0, "Elegant"),)), Part(8, 12, (Paragraph(8, "My brother"),), True, 1)]
        await daemon.library.publisher.commit(word_drafts(held.record, parts))
        for key, value in (("recognise", "mine"), ("speech_model", "tiny")):
            await daemon.social.settings.set(key, value)
            await settle()
        assert (await again(anna)).files == 1
        heard = " ".join(await words(anna, item))
        assert "elephant" in heard and "doctor" not in heard and heard.endswith("My brother")
