"""Transcripts alone and beside their recordings."""

from pathlib import Path

import pytest

from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.records.ids import did_key
from pknd.daemon import Daemon
from tests.support.authoring import finds, friends, hits, seen
from tests.support.harness import running, trust_each_other, wait_for
from tests.support.inside import Inside
from tests.support.inside_node import Background, InsideNode
from tests.support.inside_node import settle as settle_nodes
from tests.support.page import Browser, anna, browser, browser_of
from tests.support.recognition import recognise
from tests.support.recordings import VTT, sound
from tests.support.released import BRIDGE, ReleasedNode
from tests.support.settling import settle

__all__ = ["anna", "browser"]


async def publish(
    daemon: Daemon, path: Path, data: bytes, to: str = "trusted", folder: str | None = None
) -> str:
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(data)
    return (await daemon.items.service.publish(PublishRequest(str(path), audience=to, folder=folder))).item


async def transcripts(daemon: Daemon, item: str) -> list[str]:
    await settle()
    return [one.title for one in (await seen(daemon, item)).transcripts]


async def test_a_friend_finds_words_at_their_time(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben):
        words = await publish(ann, tmp_path / "talk.en.vtt", VTT.encode())
        talk = await publish(ann, tmp_path / "talk.wav", sound())
        await ann.items.service.edit(talk, EditRequest(title="All hands"))
        assert await transcripts(ben, talk) == ["talk.en.vtt"]
        await settle()
        for daemon in (ann, ben):
            [hit] = await hits(daemon, '"postpone the launch"')
            assert (hit.item, hit.seconds, hit.section, hit.fragment) == (words, 120, "2:00", "t=120")
            assert "-->" not in f"{hit.passage}{hit.excerpt}" and not hit.doubted
            await finds(daemon, "webvtt 000")
        recording, transcript = await seen(ben, talk), await seen(ben, words)
        assert recording.spoken == transcript.spoken and recording.spoken[1].speaker == "Anna"
        assert (transcript.text, transcript.recordings[0].item) == (VTT, talk)
        assert recording.duration_ms == 200_000
        await ben.items.remarks.comment(words, CommentRequest("Why?", quote="Anna: So we agree"))


@pytest.mark.slow
def test_words_from_before_the_transcript_stay_in_sight_and_can_be_corrected(tmp_path: Path) -> None:
    with running(ann := InsideNode("Ann", tmp_path)):
        (tmp_path / "talk.wav").write_bytes(sound())
        (tmp_path / "talk.vtt").write_text(VTT)
        talk = ann.pkn("publish", str(tmp_path / "talk.wav"))["item"]
        Background.current().run(recognise(ann.inside, talk, {30: "We order a helicopter."}))
        words = ann.pkn("publish", str(tmp_path / "talk.vtt"))["item"]
        settle_nodes()
        assert [hit["item"] for hit in ann.query("helicopter", "--local")] == [talk]
        told = ann.run("show", talk).stdout
        assert told.index("postpone") < told.index("[0:30] We order a helicopter.")
        ann.pkn("comment", talk, "Really?", "--quote", "a helicopter")
        assert "helicopter" not in ann.run("show", words).stdout
        assert "edit the transcript" in ann.run("edit", words, "--correct", "launch", "lunch").stderr

        async def corrected() -> str:
            async with browser_of(ann.inside.daemon) as browser:
                _, view = await browser.get(f"/items/{talk}")
                assert f"/items/{talk}/correct" in view and view.count('id="t=30"') == 1
                assert "Your transcript goes with it" in view
                assert "goes with it" not in (await browser.get(f"/items/{words}"))[1]
                return (await browser.send(f"/items/{talk}/correct", wrong="helicopter", right="<b>"))[1]

        view = Background.current().run(corrected())
        assert view.index("postpone") < view.index("We order a &lt;b&gt;.")


@pytest.mark.slow
@pytest.mark.parametrize(
    "named", [["talk.wav"], ["talk.wav", "talk.vtt"], ["talk.vtt", "talk.wav"]], ids=" ".join
)
def test_a_transcript_loses_readers_with_its_recording_and_gains_none(
    tmp_path: Path, named: list[str]
) -> None:
    with running(ann := InsideNode("Ann", tmp_path), ben := InsideNode("Ben", tmp_path)):
        trust_each_other(ann, ben)
        ann.connect(ben)
        for name, data in (("talk.wav", sound()), ("talk.vtt", VTT.encode())):
            (tmp_path / name).write_bytes(data)
            ann.pkn("publish", str(tmp_path / name), "--to", "trusted", "--folder", "talks")
        settle_nodes()
        assert len(ben.pkn("list")["items"]) == 2
        ann.pkn("move", *named, "--to", "private", "--yes")
        settle_nodes()
        assert ben.pkn("list")["items"] == []
        assert [one["title"] for one in ann.pkn("show", "talk.wav")["transcripts"]] == ["talk.vtt"]
        assert len(ann.pkn("list")["items"]) == 2
        moved = ann.run("move", "talk.wav", "--to", "trusted", "--yes")
        assert 'unless you move them too: "talk.vtt"' in moved.stdout + moved.stderr
        settle_nodes()
        assert [one["title"] for one in ben.pkn("list")["items"]] == ["talk.wav"]


@pytest.mark.slow
async def test_only_files_with_the_same_readers_folder_and_name_join(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben):
        talk = await publish(ann, tmp_path / "talk.wav", sound(2), "public")
        await publish(ben, tmp_path / "b" / "talk.vtt", VTT.encode() + b"b", "public")
        await publish(ann, tmp_path / "talk.part2.vtt", VTT.encode() + b"2", "public")
        await publish(ann, tmp_path / "talk.de.vtt", VTT.encode() + b"d", "public", "other")
        words = await publish(ann, tmp_path / "Talk.srt", VTT.encode(), "private")
        assert await transcripts(ann, talk) == [] and not (await seen(ann, words)).recordings

        async def give(item: str, audience: str) -> str:
            changed = await ann.items.audience_changer.change(item, ReadersRequest(audience, confirmed=True))
            assert changed.published is not None
            return changed.published.item

        words = await give(words, "public")
        assert await transcripts(ben, talk) == ["Talk.srt"]
        words = await give(words, "trusted")
        assert await transcripts(ben, talk) == [] and not (await seen(ben, words)).recordings
        talk = await give(talk, "trusted")
        assert await transcripts(ben, talk) == ["Talk.srt"]
        await publish(ann, tmp_path / "b" / "talk.wav", sound(3))
        assert await transcripts(ann, talk) == []


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "latin-1"])
async def test_other_encodings_are_read(tmp_path: Path, encoding: str) -> None:
    async with Inside("Ann", tmp_path).running() as ann:
        await publish(ann, tmp_path / "talk.vtt", VTT.replace("\n", "\r\n").encode(encoding))
        assert [hit.seconds for hit in await hits(ann, "köln")] == [165]


@pytest.mark.slow
@pytest.mark.parametrize("command", ["import", "follow"])
def test_a_folder_brings_both(tmp_path: Path, command: str) -> None:
    for year in ("2025", "2026"):
        (folder := tmp_path / "talks" / year).mkdir(parents=True)
        (folder / "talk.wav").write_bytes(sound(int(year[-1])))
        (folder / "talk.en.vtt").write_text(VTT.replace("kites", f"kites{year}"), "utf-8")
    with running(node := InsideNode("Anna", tmp_path)):
        node.pkn("circle", "new", "aero")
        node.pkn(command, "--yes", "--to", "aero", str(tmp_path / "talks"))
        settle_nodes()
        for year in ("2025", "2026"):
            hit = node.query(f"kites{year}")[0]
            [recording] = node.pkn("show", hit["item"])["recordings"]
            assert node.pkn("show", recording["item"])["duration_ms"] == 1000 * int(year[-1])
        assert "[2:00] Anna: So we agree" in node.run("show", recording["item"]).stdout
        assert "00:02:45.000 -->" in node.run("show", hit["item"]).stdout


@pytest.mark.slow
@pytest.mark.needs("release")
def test_an_old_home_reads_its_own_and_a_friends_again(tmp_path: Path) -> None:
    old, ben = ReleasedNode("Anna", tmp_path, "0.5.0"), ReleasedNode("Ben", tmp_path, BRIDGE)
    (path := tmp_path / "talk.vtt").write_text(VTT, "utf-8")
    (other := tmp_path / "other.vtt").write_text(VTT.replace("postpone", "cancel"), "utf-8")
    (talk := tmp_path / "talk.wav").write_bytes(sound(2))
    with running(old, ben):
        trust_each_other(old, ben)
        ben.connect(old)
        item = old.pkn("publish", str(path), "--to", "trusted")["item"]
        old.pkn("publish", str(talk), "--to", "trusted")
        for file in (other, talk):
            ben.pkn("publish", str(file), "--to", "trusted")
        wait_for("the text", lambda: any("-->" in (one["passage"] or "") for one in old.query("cancel")))
        wait_for("its words", lambda: not old.asked_of_disk("SELECT 1 FROM unread_document"))
        wait_for("the recording", lambda: old.titles("talk.wav").count("talk.wav") == 2)
    with running(node := InsideNode("Anna", tmp_path)):
        settle_nodes()
        [hit] = node.query('"postpone the launch"')
        assert (hit["item"], hit["seconds"], hit["excerpt"][:12]) == (item, 120, "Good morning")
        assert node.pkn("show", item)["recordings"] and not node.query("webvtt")
        assert node.pkn("publish", str(path))["unchanged"]


@pytest.mark.slow
async def test_a_film_that_is_elsewhere_shows_its_length(
    tmp_path: Path, anna: Inside, browser: Browser
) -> None:
    async with Inside("Ben", tmp_path).running() as ben:
        for one, other in ((anna.daemon, ben), (ben, anna.daemon)):
            await one.social.people.trust(did_key(other.social.people.view.me), petname="Friend")
        await ben.network.channel.dial("127.0.0.1", anna.daemon.network.channel.port)
        talk = await publish(ben, tmp_path / "talk.wav", sound(750))
        page = await ben.items.service.publish(
            PublishRequest(text=f"# Notes\n\n![](pkn:{talk})\n\n1:10, 13:00")
        )
        await settle()
        _, shown = await browser.get(f"/items/{page.item}")
        assert 'data-length="12:30"' in shown and 'preload="none"' in shown
        assert '<a href="#t=70">1:10</a>, 13:00' in shown
        assert [step async for step in anna.daemon.items.service.fetch(talk, timeout_s=20)]
        assert 'preload="metadata"' in (await browser.get(f"/items/{page.item}"))[1]


async def test_meetings_join_as_zoom_and_teams_name_them(anna: Inside, tmp_path: Path) -> None:
    zoom, teams = "GMT20260301-140000_Recording", "-20260301_140000-Meeting Recording"
    expected = {
        f"{zoom}_1920x1080.mp4": [f"{zoom}.transcript.vtt"],
        f"{zoom}_gallery_640x360.mp4": [f"{zoom}.transcript.vtt"],
        f"Plan 2.0{teams}.mp4": [f"Plan 2.0{teams}-en-US.vtt"],
        f"Kick-off{teams}.mp4": ["Kick-off.vtt"],
        f"Weekly{teams}.mp4": [],
        f"Weekly{teams.replace('0301', '0308')}.mp4": [],
        "talk.mp4": ["talk-de-DE.vtt"],
        "odd_.mp4": ["odd_.vtt"],
    }
    names = {"Weekly.vtt", "talk-to-me.vtt"}.union(*expected.values())
    words = {name: await publish(anna.daemon, tmp_path / name, (VTT + name).encode()) for name in names}
    films = {name: await publish(anna.daemon, tmp_path / name, sound(1) + name.encode()) for name in expected}
    assert {name: await transcripts(anna.daemon, film) for name, film in films.items()} == expected
    for name, item in words.items():
        joined = {recording.item for recording in (await seen(anna.daemon, item)).recordings}
        assert joined == {films[film] for film in expected if name in expected[film]}
