"""A deletion takes the same words along where they stand next door: in a folder's name, or a transcript."""

import pytest

from tests.support.chain import link
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.named_readers import reads
from tests.support.page import read_view
from tests.support.recordings import sound

pytestmark = pytest.mark.slow


@pytest.fixture
def pair(tmp_path):
    anna, ben = (InsideNode(name, tmp_path) for name in ("Anna", "Ben"))
    with running(anna, ben):
        link(anna, ben)
        anna.pkn("team", "new", "works", "Ben")
        settle()
        yield anna, ben


def test_erased_words_leave_the_names_and_titles_of_folders(pair):
    anna, ben = pair

    def publish(text, folder):
        return ben.publish(text, "--to", "works", "--folder", folder)

    page = anna.publish(
        "# Interview\n\nIda Miller was late.", "--to", "works", "--folder", "candidates/Ida Miller"
    )
    publish("# Letter", "candidates/Ida Miller/post")
    trashed = publish("# Draft", "old/Ida Miller")
    publish("# Rota", "hr")
    ben.pkn("move", "/hr/", "--team", "works", "--title", "About Ida Miller")
    ben.pkn("move", "/candidates/Ida Miller/post/", "--team", "works", "--title", "Her letters")
    ben.pkn("trash", "add", trashed)
    settle()
    erase = ("erase", "--words", "-", "--team", "works", "--others")
    assert "candidates/[erased] (folder)" in anna.run(*erase, "--dry-run", text="Ida Miller").stdout
    assert reads(ben, "Miller")

    done = anna.pkn(*erase, "--yes", text="Ida Miller")
    settle()
    assert done["left"] == [] and "members' disks keep the old name" in done["warnings"][0]
    ben.pkn("trash", "restore", trashed)
    settle()
    for member in pair:
        assert member.pkn("show", page)["folder"] == "/candidates/[erased]"
        commands = (("list", "--tree", "--team", "works"), ("news", "--all"), ("history", page))
        shown = "".join(member.run(*command).stdout for command in commands)
        assert "About [erased]" in shown and "Her letters" in shown
        for path in "/", "/recent", "/inbox", f"/items/{page}", f"/items/{page}/history":
            shown += read_view(member, path).text_content()
        assert "Miller" not in shown and not reads(member, "Miller")


def save_talk(folder):
    folder.mkdir(exist_ok=True)
    (folder / "talk.wav").write_bytes(sound())
    (folder / "talk.vtt").write_text("WEBVTT\n\n00:00.000 --> 00:02.000\nWe will dismiss Carl.\n")
    return str(folder / "talk.wav"), str(folder / "talk.vtt")


def act(person, *words):
    done = person.run(*words, "--yes")
    assert done.returncode == 0, done.stderr
    settle()
    return done.stdout + done.stderr


@pytest.mark.parametrize("audience", ["trusted", "works"])
def test_a_transcript_goes_returns_and_is_erased_with_its_recording(pair, tmp_path, audience):
    anna, ben = pair
    talk, words = (anna.pkn("publish", file, "--to", audience)["item"] for file in save_talk(tmp_path))
    settle()
    assert reads(ben, "dismiss")
    told = act(anna, "trash", "add", talk)
    assert "talk.vtt" in told and "stays" not in told and not reads(ben, "dismiss")
    act(anna, "trash", "restore", talk)
    assert reads(ben, "dismiss") and ben.pkn("show", words)["trashed"] is None

    act(anna, "trash", "add", words)
    settle(1)
    act(anna, "trash", "add", talk)
    act(anna, "trash", "restore", talk)
    assert not reads(ben, "dismiss"), "she has trashed it for its own sake"
    act(anna, "trash", "restore", words)

    act(anna, "trash", "add", talk)
    act(anna, "erase", talk)
    assert all("dismiss" not in person.run("show", words).stdout for person in pair)


def test_only_an_admin_erases_a_colleagues_transcript(pair, tmp_path):
    anna, ben = pair
    talk_file, words_file = save_talk(tmp_path)
    talk = ben.pkn("publish", talk_file, "--to", "works")["item"]
    anna.pkn("publish", words_file, "--to", "works")
    settle()
    assert "'talk.vtt' stays, since it is not yours" in act(ben, "trash", "add", talk)
    assert reads(ben, "dismiss")
    act(ben, "trash", "restore", talk)
    act(anna, "erase", talk, "--others")
    assert not reads(ben, "dismiss")


def test_a_followed_transcript_stays_while_its_file_does(pair, tmp_path):
    anna, ben = pair
    talk, _ = save_talk(tmp_path / "talks")
    act(anna, "follow", str(tmp_path / "talks"), "--to", "trusted", "--rest", "0")
    assert "stays, since its file is in a followed folder" in act(anna, "retract", talk)
    assert reads(ben, "dismiss")


def test_a_trashed_transcript_stays_for_its_other_recording(pair, tmp_path):
    anna, _ = pair
    folder = tmp_path / "talks"
    folder.mkdir()
    (folder / "talk.vtt").write_text("WEBVTT\n\n00:00.000 --> 00:01.000\nWe fire on Friday.\n")
    for seconds, name in enumerate(("talk.wav", "talk.wave"), 1):
        (folder / name).write_bytes(sound(seconds))
    anna.pkn("import", str(folder), "--to", "private", "--yes")
    items = {anna.pkn("show", each["item"])["name"]: each["item"] for each in anna.pkn("list")["items"]}
    anna.pkn("trash", "add", *items.values(), "--yes")
    anna.pkn("erase", items["talk.wav"], "--yes")
    anna.pkn("trash", "restore", items["talk.wave"], items["talk.vtt"])
    assert reads(anna, "Friday")
