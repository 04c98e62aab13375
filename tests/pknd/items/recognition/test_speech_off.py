"""No model for speech is downloaded, and no transcript is made, unless the user has asked for it."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from pkn_protocol.control.recognition import CorrectRequest
from pknd.storage.config import file as config_file
from tests.support.folders import write
from tests.support.harness import AnyNode, Node, running, wait_for
from tests.support.homes import HOMES, VERAS_WORDS, unpack
from tests.support.inside import Inside
from tests.support.inside_node import InsideNode, settle
from tests.support.page import browser_of
from tests.support.recognition import publish, recognise, recording, speech
from tests.support.released import ReleasedNode
from tests.support.servers import Container
from tests.support.settling import settle as settle_daemons
from tests.support.wiki import CIRCLE, wiki

pytestmark = pytest.mark.slow


def speech_model(node: AnyNode) -> str:
    return str(node.pkn("config", "get", "speech_model")["value"])


def without_ctranslate2(node: Node, folder: Path) -> None:
    files = {"sitecustomize.py": "import sys; sys.modules['ctranslate2'] = None"}
    node.environment["PYTHONPATH"] = str(write(folder / "absent", files))


def vera_of_0_15(folder: Path, settings: str) -> None:
    unpack("vectors-108", folder)
    (folder / "vera").chmod(0o700)
    (folder / "vera" / "config.toml").write_text(settings)


def test_with_off_a_recording_neither_waits_nor_is_a_fault(tmp_path: Path) -> None:
    with running(anna := InsideNode("Anna", tmp_path)):
        item = anna.pkn("publish", str(recording(tmp_path)), "--to", "private")["item"]
        assert anna.run("config", "set", "speech_model", "off").stderr == ""
        assert "recordings are left out" in anna.run("config", "set", "recognise", "mine").stderr
        settle()
        status = anna.pkn("status")
        assert (status["recognition"]["total"], status["recognition"]["failures"]) == (0, 0)
        assert not [alert for alert in status["alerts"] if "record" in alert["text"]]
        assert "recordings left out since speech_model is off" in anna.run("status").stdout
        assert "speech_model" in anna.run("config", "recognise-again", item).stderr


def test_turning_recognition_on_says_what_each_part_downloads(tmp_path: Path) -> None:
    anna = Node("Anna", tmp_path)
    anna.home.mkdir(0o700)
    told = anna.run("config", "set", "recognise", "mine").stderr
    assert "scans need tesseract, and pkn downloads nothing" in told
    assert "the model base (293 MB) from Hugging Face" in told and "speech_model off" in told
    assert "the model small (969 MB)" in anna.run("config", "set", "speech_model", "small").stderr
    assert "downloads nothing" in anna.run("config", "set", "speech_model", str(tmp_path)).stderr
    assert anna.pkn("config", "set", "recognise", "team")["value"] == "team"


async def test_the_browser_chooses_the_model_with_the_files(tmp_path: Path) -> None:
    async with (anna := Inside("Anna", tmp_path)).running(), browser_of(anna.daemon) as browser:
        await publish(anna, recording(tmp_path), "private")
        assert "selected>base: a download of 293 MB" in (await browser.get("/recognition"))[1]
        await browser.send("/recognition", files="mine", speech_model="off")
        await settle_daemons()
        _, view = await browser.get("/recognition")
        assert "selected>None" in view
        await browser.send("/recognition", files="off", speech_model="tiny")
        assert "selected>tiny" in (await browser.get("/recognition"))[1]


def test_without_the_library_status_says_why_and_doctor_finds_none_broken(tmp_path: Path) -> None:
    without_ctranslate2(anna := Node("Anna", tmp_path), tmp_path)
    with running(anna):
        assert "ctranslate2" not in anna.run("doctor").stdout
        anna.pkn("publish", str(recording(tmp_path)), "--to", "private")
        anna.pkn("config", "set", "recognise", "mine")
        wait_for("the reason", lambda: "need the library CTranslate2" in str(anna.pkn("status")["alerts"]))


@pytest.mark.parametrize(
    ("settings", "expected"),
    [('recognise = "team"\nspeech_model = "small"\n', "off"), ('speech_model = "small"\n', "small")],
)
def test_the_upgrade_turns_speech_off_once_where_recognition_is_on(
    tmp_path: Path, settings: str, expected: str
) -> None:
    vera_of_0_15(tmp_path, settings)
    with running(vera := InsideNode("Vera", tmp_path)):
        assert speech_model(vera) == expected
        vera.pkn("config", "set", "speech_model", "tiny")
    with running(vera):
        assert speech_model(vera) == "tiny"


def test_a_restored_backup_of_0_15_has_speech_off(tmp_path: Path) -> None:
    restoring = Node("Vera", tmp_path)
    restoring.pkn("restore", str(HOMES / "vectors-108.backup"), text=VERAS_WORDS)
    restoring.pkn("config", "unset", "meaning")
    with running(vera := InsideNode("Vera", tmp_path)):
        assert speech_model(vera) == "off"


@pytest.mark.needs("speech")
def test_a_recording_that_waited_for_the_extra_is_transcribed_only_after_a_yes(tmp_path: Path) -> None:
    without_ctranslate2(old := ReleasedNode("Anna", tmp_path, "0.15.0"), tmp_path)
    talk = speech(tmp_path / "talk.ogg", {1: "The elephant is sleeping in the garden."})
    with running(old):
        old.pkn("publish", str(talk), "--to", "private")
        old.pkn("config", "set", "speech_model", "tiny")
        old.pkn("config", "set", "recognise", "mine")
        wait_for("the obstacle", lambda: "extra for speech" in str(old.pkn("status")["alerts"]))
    with running(anna := InsideNode("Anna", tmp_path)):
        settle()
        assert speech_model(anna) == "off" and not anna.titles("elephant")
        anna.pkn("config", "set", "speech_model", "tiny")
        settle()
        assert anna.titles("elephant")


async def test_only_the_computer_that_recognised_a_recording_keeps_its_model(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Anna", "Bruno") as (anna, bruno):
        item = await publish(anna, recording(tmp_path), CIRCLE)
        await recognise(anna, item, {0: "Good morning, Ren olds."})
        await settle_daemons()
        await bruno.daemon.items.corrections.correct(item, CorrectRequest("Ren olds", "Reynolds"))
        for person in (anna, bruno):
            await person.daemon.social.settings.set("recognise", "team")
        await settle_daemons()
    for person, expected in ((anna, "base"), (bruno, "off")):
        with closing(sqlite3.connect(person.folder / "pkn.db")) as db, db:
            db.execute("DELETE FROM cleanup WHERE step = 17")
        async with person.running():
            assert (await person.daemon.social.settings.setting("speech_model")).value == expected


def test_with_read_only_settings_speech_is_off_until_they_name_a_model(tmp_path: Path) -> None:
    vera_of_0_15(tmp_path, "")
    server = Container("Vera", tmp_path)
    (settings := tmp_path / "mounted.toml").write_text('recognise = "mine"\n')
    server.mount_settings(settings, "ro")
    for _ in range(2):
        with running(server):
            assert speech_model(server) == "off" and server.pkn("status")["errors"] == 0
    settings.write_text('recognise = "mine"\nspeech_model = "tiny"\n')
    with running(server):
        assert speech_model(server) == "tiny"


def test_speech_is_off_although_the_disk_refuses_the_setting(tmp_path: Path, monkeypatch) -> None:
    def refuse(*_, **__):
        raise OSError(28, "No space left on device")

    vera_of_0_15(tmp_path, 'recognise = "mine"\n')
    monkeypatch.setattr(config_file, "replace_file", refuse)
    with running(vera := InsideNode("Vera", tmp_path)):
        assert speech_model(vera) == "off"
        monkeypatch.undo()
        settle(seconds=60)
    assert 'speech_model = "off"' in (vera.home / "config.toml").read_text()
