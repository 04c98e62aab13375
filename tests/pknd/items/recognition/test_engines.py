"""Recognition by real tesseract and the tiny Whisper model."""

import os
import re
import shutil
import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

import pypdfium2  # type: ignore[import-untyped]
import pytest
from PIL import Image, ImageDraw, ImageFont, ImageOps

from pkn_protocol.control.recognition import RecognitionState
from pkn_protocol.control.roles import RoleRequest
from pkn_protocol.records.ids import parse_cid
from pkn_protocol.records.recognised import Paragraph, RecognisedPart
from pknd.items.publishing.write_checks import recognised_word_drafts
from pknd.storage.store.records.items.states import current_version
from tests.support import settling
from tests.support.disk import small_volume
from tests.support.harness import running, wait_for
from tests.support.homes import occupy
from tests.support.inside import Inside
from tests.support.inside_node import InsideNode
from tests.support.inside_node import settle as settle_nodes
from tests.support.media_files import pdf
from tests.support.page import browser_of
from tests.support.recognition import hits, picture_of, publish, recording, scan, shown, speech
from tests.support.released import BRIDGE, ReleasedNode
from tests.support.settling import settle
from tests.support.sharing import rows
from tests.support.wiki import CIRCLE, erase, wiki

pytestmark = pytest.mark.slow
SECONDS = 240
"""The engines yield to the tests beside them."""
FILM = ("-f", "lavfi", "-i", "color=size=64x64:rate=1:duration=50", "-map", "0:v")


@pytest.fixture(autouse=True)
def _patience(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(settling, "DEADLINE_SECONDS", SECONDS)


def synthesise(file: Path, source: str) -> None:
    subprocess.run(["ffmpeg", "-v", "error", "-f", "lavfi", "-i", source, file], check=True)


async def turn_on(person: Inside, files: str = "mine", **settings: str) -> RecognitionState:
    for key, value in {**settings, "recognise": files}.items():
        await person.daemon.social.settings.set(key, value)
    await settle()
    return await person.daemon.items.recognition.state()


@pytest.mark.needs("tesseract")
async def test_one_member_recognises_the_teams_scans_and_screenshots(tmp_path: Path) -> None:
    shot = picture_of("Connection refused by the gateway", (900, 200))
    shot.convert("I").point(lambda grey: grey * 200 + 5000).convert("I;16").save(tmp_path / "error.png")
    picture_of("", (300, 300)).save(tmp_path / "photo.jpg")
    (tmp_path / "broken.png").write_bytes((tmp_path / "error.png").read_bytes()[:200])
    files = [scan(tmp_path / "letter.pdf", "Dear colleagues", "The warranty of the com-\npressor has ended")]
    async with wiki(tmp_path, "Anna", "Bruno") as (anna, bruno):
        files += [tmp_path / name for name in ("error.png", "photo.jpg", "broken.png")]
        letter, error, photo, broken = [await publish(anna, file, CIRCLE) for file in files]
        await settle()
        assert not await hits(anna, "compressor") and (await turn_on(bruno)).total == 0
        async with browser_of(bruno.daemon) as browser:
            _, view = await browser.send("/recognition", files="team")
            assert "everybody who can read a file also gets its words" in view
            await settle()
            assert "broken.png</a>: it is damaged" in (await browser.get("/recognition"))[1]
        state = await bruno.daemon.items.recognition.state()
        assert (state.done, state.total, [one.item for one in state.failed]) == (4, 4, [broken])
        assert [(hit.item, hit.page) for hit in await hits(anna, "compressor warranty")] == [(letter, 2)]
        assert [hit.item for hit in await hits(anna, '"connection refused"')] == [error]
        assert not (await shown(anna, photo)).recognised

        await erase(anna, "gateway")
        await turn_on(anna)
        assert not await hits(anna, "gateway") and await hits(anna, "refused")


@pytest.mark.needs("tesseract")
async def test_work_resumes_behind_the_last_part_despite_a_missing_language(tmp_path: Path) -> None:
    anna = Inside("Anna", tmp_path)
    async with anna.running() as daemon:
        item = await publish(anna, scan(tmp_path / "book.pdf", "Preface", "Appendix"), "private")
        held = anna.env.store.read_blocking(lambda db: current_version(db, parse_cid(item)))
        assert held is not None
        await daemon.items.publisher.commit(
            recognised_word_drafts(held.record, [RecognisedPart(0, 2000, (Paragraph(1000, "Prior"),))])
        )
        assert "only a part" in ((await shown(anna, item)).missing_text or "")
        [obstacle] = (await turn_on(anna, scan_languages="en, yi")).obstacles
        assert "language pack yid" in obstacle.problem and obstacle.command
        assert [one.code for one in await daemon.items.recognition.alerts()] == ["recognition"]
        detail = await shown(anna, item)
        assert (detail.document_text or "").split() == ["Prior", "Appendix"] and not detail.missing_text


@pytest.mark.needs("tesseract")
@pytest.mark.needs("posix")
@pytest.mark.parametrize("kills", [1, 4])
async def test_a_scan_is_tried_again_after_its_reader_was_killed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kills: int
) -> None:
    (programs := tmp_path / "bin").mkdir()
    (programs / "tesseract").write_text(
        # The first line keeps it out of the sandbox, in which it could not count.
        f'#!/bin/sh\ntrue >> "$0.runs" || exit 1\nif [ "$1" = stdin ]; then echo >> "$0.runs"\n'
        f'[ $(wc -l < "$0.runs") -gt {kills} ] || kill -9 $$; fi\n'
        f'exec {shutil.which("tesseract")} "$@"\n'
    )
    (programs / "tesseract").chmod(0o755)
    monkeypatch.setenv("PATH", str(programs), prepend=os.pathsep)
    anna = Inside("Anna", tmp_path)
    async with anna.running() as daemon:
        await publish(anna, scan(tmp_path / "book.pdf", "Appendix"), "private")
        state = await turn_on(anna)
        assert (state.done, state.failed) == (0, ())
        await settle(seconds=200 if kills == 1 else 1500)
        failed = (await daemon.items.recognition.state()).failed
        if kills == 1:
            assert not failed and await hits(anna, "appendix")
        else:
            assert "killed again and again" in str(failed)


@pytest.mark.needs("tesseract")
@pytest.mark.needs("root")
async def test_a_file_waits_while_the_disk_is_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with small_volume(tmp_path, 16) as volume:
        anna = Inside("Anna", volume)
        async with anna.running() as daemon:
            item = await publish(anna, scan(tmp_path / "book.pdf", "Appendix"), "private")
            # Without its languages, tesseract waits with the file in the queue.
            with monkeypatch.context() as changed:
                changed.setenv("TESSDATA_PREFIX", str(tmp_path))
                assert (await turn_on(anna)).obstacles
            # The log would have room of its own.
            with closing(sqlite3.connect(anna.env.store.path)) as db:
                db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
            ballast = occupy(volume)
            await settle(seconds=90)
            state = await daemon.items.recognition.state()
            assert (state.done, state.failed) == (0, ()) and "no room left" in state.obstacles[0].problem
            ballast.unlink()
            await settle(seconds=600)
            assert [hit.item for hit in await hits(anna, "appendix")] == [item]
            assert not await daemon.items.recognition.alerts()


@pytest.mark.needs("tesseract")
async def test_a_teams_file_waits_until_the_user_may_write_again(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Anna", "Bruno") as (anna, bruno):
        item = await publish(anna, scan(tmp_path / "book.pdf", "Appendix"), CIRCLE)
        await anna.daemon.social.roles.set_role(CIRCLE, RoleRequest("Bruno", "reader", yes=True))
        await settle()
        state = await turn_on(bruno, "team")
        assert (state.total, state.failed) == (0, ()) and not await hits(anna, "appendix")
        await anna.daemon.social.roles.set_role(CIRCLE, RoleRequest("Bruno", "writer", yes=True))
        await settle()
        assert [hit.item for hit in await hits(anna, "appendix")] == [item]


@pytest.mark.needs("speech")
async def test_a_colleague_finds_a_spoken_word_and_silence_gives_none(tmp_path: Path) -> None:
    said = {1: "Good morning and welcome to the meeting.", 41: "The elephant is sleeping in the garden."}
    film = speech(tmp_path / "meeting.mp4", said, *FILM)
    for name, source in (("hum.ogg", "sine=50:duration=8"), ("mute.mp4", "color=size=64x64:duration=1")):
        synthesise(tmp_path / name, source)
    async with wiki(tmp_path, "Anna", "Bruno") as (anna, bruno):
        files = (film, tmp_path / "hum.ogg", tmp_path / "mute.mp4", recording(tmp_path))
        item, *_, damaged = [await publish(anna, file, CIRCLE) for file in files]
        [obstacle] = (await turn_on(anna, speech_model=str(tmp_path / "nothing"))).obstacles
        assert "cannot be loaded" in obstacle.problem
        state = await turn_on(anna, speech_model="tiny")
        assert (state.done, state.obstacles, [one.item for one in state.failed]) == (4, (), [damaged])
        [hit] = await hits(bruno, "elephant")
        assert hit.item == item and 41 - 30 <= (hit.seconds or 0) <= 41
        assert len(rows(bruno, "SELECT id FROM record WHERE mark = 'words'")) == 1


@pytest.mark.needs("speech")
async def test_a_film_whose_sound_ends_early_is_named(tmp_path: Path) -> None:
    film = speech(tmp_path / "meeting.mp4", {1: "The elephant is sleeping in the garden."}, *FILM)
    async with (anna := Inside("Anna", tmp_path)).running():
        await publish(anna, film, "private")
        [file] = (await turn_on(anna, speech_model="tiny")).failed
        assert re.fullmatch(r"its sound ends at 0:0\d of 0:50", file.problem) and await hits(anna, "elephant")


@pytest.mark.needs("speech")
async def test_no_sentence_is_lost_where_a_talk_is_cut_into_windows(tmp_path: Path) -> None:
    sentences = (
        "Please close the window before you leave the office because it may rain during the night.",
        "Last summer we walked up a high mountain and slept in a small house near the top.",
        "My brother went to the doctor on Monday and was told to rest for the whole week.",
        "There is fresh bread in the kitchen for everybody who has not had breakfast yet.",
        "After three days of heavy snow the river was so cold that nobody wanted to swim.",
        "Our new teacher comes from the north and likes to tell long stories about her family.",
        "This old machine makes a lot of noise but it still works better than the others.",
    )
    said = {7 * number + 1: sentence for number, sentence in enumerate(sentences)}
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        item = await publish(anna, speech(tmp_path / "talk.ogg", said), "private")
        await turn_on(anna, speech_model="tiny")
        heard = " ".join(one.text for one in (await shown(anna, item)).spoken).lower()
        for sentence in sentences:
            # The tiny model mishears a word here and there.
            words = [word for word in sentence.lower().rstrip(".").split() if len(word) > 4]
            assert sum(word in heard for word in words) >= len(words) / 2, heard


@pytest.mark.needs("tesseract")
@pytest.mark.needs("release")
def test_a_member_on_0_5_has_the_words_after_her_upgrade(tmp_path: Path) -> None:
    anna, old = ReleasedNode("Anna", tmp_path, BRIDGE), ReleasedNode("Olga", tmp_path, "0.5.0")

    def comments(item: str) -> list[str]:
        return [one["text"] for one in old.pkn("show", item)["comments"]]

    with running(anna), running(old):
        anna.pkn("team", "new", "aero")
        old.pkn("join", anna.pkn("invite", "--team", "aero")["invitation"])
        told = anna.run("config", "set", "recognise", "mine")
        assert "everybody who can read a file" in told.stdout + told.stderr
        item = anna.pkn("publish", str(scan(tmp_path / "a.pdf", "The salary is secret")), "--to", "aero")[
            "item"
        ]
        wait_for(
            "the words as a comment", lambda: "[p. 1] The salary" in "".join(comments(item)), seconds=SECONDS
        )
        wait_for("the file by its words", lambda: bool(old.query("salary", "--local")))

        anna.pkn("edit", item, str(scan(tmp_path / "b.pdf", "The redacted pagge")))
        anna.pkn("history", item, "--drop-old", "--yes")
        wait_for(
            "the new words alone",
            lambda: ["pagge" in one for one in comments(item)] == [True],
            seconds=SECONDS,
        )
        assert anna.pkn("edit", item, "--correct", "pagge", "leaflet")["places"] == 1
        wait_for("the correction alone", lambda: ["leaflet" in one for one in comments(item)] == [True])
    with running(olga := InsideNode("Olga", tmp_path)):
        settle_nodes()
        detail = olga.pkn("show", item)
        assert "leaflet" in detail["document_text"] and not detail["comments"]
        assert [hit["item"] for hit in olga.query("leaflet", "--local")] == [item]


LETTER = (
    "Dear members of the garden club,\nthe committee met on Monday and agreed\nthat the {} will be repaired."
)


@pytest.mark.needs("tesseract")
async def test_poor_readings_get_a_second_attempt_and_the_rest_is_named(tmp_path: Path) -> None:
    def letter(word: str) -> Image.Image:
        return picture_of(LETTER.format(word), (850, 280))

    window = Image.new("L", (500, 160), 247)
    draw = ImageDraw.Draw(window)
    draw.rectangle((0, 0, 140, 160), 45)
    draw.text((170, 30), "The vendor will be repaired\n\nCurrency changed", 140, ImageFont.load_default(13))
    window.save(tmp_path / "vendor.png")
    for word, angle in (("fountain", 180), ("footpath", 98)):
        letter(word).rotate(angle, Image.Resampling.BICUBIC, True, fillcolor=255).save(
            tmp_path / f"{word}.png"
        )
    (mirrored := ImageOps.mirror(letter("gate"))).save(tmp_path / "mirror.png")
    letter("shed").save(tmp_path / "shed.pdf", save_all=True, append_images=[mirrored], resolution=300)
    Image.radial_gradient("L").save(tmp_path / "photo.jpg")
    (tmp_path / "phone.heic").write_bytes(b"\0\0\0\x18ftypheic" + bytes(99))
    files = list(tmp_path.glob("*.*"))
    async with wiki(tmp_path, "Anna", "Bruno") as (anna, bruno):
        items = {file.stem: await publish(anna, file, CIRCLE) for file in files}
        state = await turn_on(anna)
        for word in ("vendor", "fountain", "footpath", "shed"):
            assert [hit.item for hit in await hits(bruno, f'"{word} will be repaired"')] == [items[word]]
        assert {file.item for file in state.failed} == {items[name] for name in ("mirror", "shed", "phone")}
        assert state.empty == 1 and not (await shown(bruno, items["mirror"])).document_text
        for person, name, result, reason in (
            (bruno, "vendor", "read", ""),
            (bruno, "shed", "unreadable", "a part of it"),
            (anna, "shed", "unreadable", "page 2"),
            (anna, "phone", "unreadable", "HEIC"),
            (anna, "photo", "no-words", "no writing"),
        ):
            outcome = (await shown(person, items[name])).recognition
            assert outcome and outcome.result == result and reason in outcome.reason


def stamped_scan(file: Path, stamp: str) -> Path:
    document = pypdfium2.PdfDocument(pdf(stamp))
    page, picture = document[0], pypdfium2.PdfImage.new(document)
    height = page.get_height()
    page.set_mediabox(0, 0, 1.2 * height, height)
    picture.set_bitmap(pypdfium2.PdfBitmap.from_pil(picture_of(LETTER.format("shed"), (1600, 800))))
    picture.set_matrix(pypdfium2.PdfMatrix().scale(1.2 * height, 0.6 * height))
    page.insert_obj(picture)
    page.gen_content()
    document.save(file)
    return file


@pytest.mark.needs("release")
def test_a_stamped_scan_that_0_6_stored_is_named_while_recognition_is_off(tmp_path: Path) -> None:
    with running(old := ReleasedNode("Anna", tmp_path, "0.6.0")):
        item = old.pkn("publish", str(stamped_scan(tmp_path / "wide.pdf", "Copy")))["item"]
        assert not old.pkn("show", item).get("missing_text")
    with running(anna := InsideNode("Anna", tmp_path)):
        settle_nodes()
        assert "as in a scan" in anna.pkn("show", item)["missing_text"]


@pytest.mark.needs("tesseract")
async def test_a_stamp_hides_no_scan_and_is_not_repeated(tmp_path: Path) -> None:
    stamp = "Copy from the town archive"
    async with (anna := Inside("Anna", tmp_path)).running():
        item = await publish(anna, stamped_scan(tmp_path / "wide.pdf", stamp), "private")
        await turn_on(anna)
        text = (await shown(anna, item)).document_text or ""
        assert "shed will be repaired" in text and text.count(stamp) == 1


@pytest.mark.needs("tesseract")
@pytest.mark.needs("release")
def test_an_upgrade_offers_a_better_reading_once_and_a_member_gets_it(tmp_path: Path) -> None:
    picture_of(LETTER.format("shed"), (850, 280)).rotate(180).save(file := tmp_path / "turned.png")
    (memo := tmp_path / "memo.aac").write_bytes(b"\xff\xf8" + bytes(range(99)))
    with running(old := ReleasedNode("Anna", tmp_path, "0.6.0")):
        old.pkn("team", "new", "aero")
        item = old.pkn("publish", str(file), "--to", "aero")["item"]
        old.pkn("publish", str(memo))
        old.pkn("config", "set", "recognise", "mine")
        wait_for("the nonsense", lambda: old.pkn("status")["recognition"]["done"] == 1, seconds=SECONDS)
    with (
        running(anna := InsideNode("Anna", tmp_path)),
        running(olga := InsideNode("Olga", tmp_path)),
    ):
        # The upgrade has turned speech off, since she never had a transcript.
        anna.pkn("config", "set", "speech_model", "base")
        olga.pkn("join", anna.pkn("invite", "--team", "aero")["invitation"])
        settle_nodes()
        status = anna.run("status")
        assert "may find more words in 1 file" in status.stdout + status.stderr
        assert "upload it again" in anna.run("show", "memo.aac").stdout
        assert anna.pkn("config", "recognise-again")["files"] == 1
        wait_for("the words", lambda: bool(olga.query('"shed will"', "--local")), seconds=SECONDS)
        assert olga.pkn("show", item)["document_text"].split() == LETTER.format("shed").split()
        assert anna.pkn("status")["recognition"]["offered"] == 0
        anna.pkn("config", "set", "recognise", "off")
        anna.pkn("edit", "memo.aac", str(memo))
        assert anna.pkn("show", "memo.aac")["media_type"] == "audio/aac"
