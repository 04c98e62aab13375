"""The one-time steps of an upgrade. test_misread_code.py and others have those that find leaks."""

import re
import threading
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler

import pytest

from pknd.cleanups import step_06_hidden_comments
from pknd.cleanups.runner import list_steps
from tests.support.harness import Node, running, wait_for
from tests.support.homes import anna_and_bruno
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.machines import join
from tests.support.named_readers import TO_BOTH, reads
from tests.support.released import ReleasedNode

pytestmark = pytest.mark.slow


def steps_done(node):
    return [step for (step,) in node.asked_of_disk("SELECT step FROM cleanup")]


def steps_loaded_by_a_start(node):
    node.environment["PYTHONVERBOSE"] = "1"
    node.log_path.unlink(missing_ok=True)
    with running(node):
        wait_for("the steps", lambda: steps_done(node) == list(list_steps()))
    return set(re.findall(r"import 'pknd\.cleanups\.(step_\w+)'", node.log_path.read_text("utf-8")))


@pytest.mark.usefixtures("no_forks")
def test_an_old_home_loads_each_step_once_and_a_new_home_none(tmp_path):
    old_home, _ = anna_and_bruno(tmp_path, 20)
    assert steps_loaded_by_a_start(old_home) == set(list_steps().values())
    assert not steps_loaded_by_a_start(old_home)
    assert not steps_loaded_by_a_start(Node("Carla", tmp_path))


def test_a_step_that_fails_is_an_alert_and_runs_again(tmp_path, monkeypatch):
    def refuse(*_):
        raise PermissionError(13, "Permission denied")

    anna_and_bruno(tmp_path, 20)
    anna = InsideNode("Anna", tmp_path)
    monkeypatch.setattr(step_06_hidden_comments, "leaks_hidden_comments", refuse)
    with running(anna):
        assert anna.pkn("list")["items"]
        settle(seconds=20)
        assert "keeps failing (clean-ups)" in str(anna.pkn("status")["alerts"])
        monkeypatch.undo()
        settle(seconds=60)
        assert steps_done(anna) == list(list_steps())
        codes = {alert["code"] for alert in anna.pkn("status")["alerts"]}
        assert "hidden-comments" in codes and "work-failing" not in codes


def test_an_edit_that_0_10_made_for_named_readers_reaches_them_after_the_upgrade(tmp_path):
    anna, ben, carla = (ReleasedNode(name, tmp_path, "0.14.0") for name in ("Anna", "Ben", "Carla"))
    laptop = ReleasedNode("Laptop", tmp_path, "0.10.0")
    with running(ben):
        with running(anna, carla):
            for friend in (ben, carla):
                anna.trust(friend)
                friend.trust(anna)
                friend.connect(anna)
            note = anna.publish("# Picnic\n\nWe meet on Friday.\n", *TO_BOTH)
            invitation = anna.pkn("device", "invite")["invitation"]
            try:
                laptop.pkn("up", "--listen", "127.0.0.1:0", "--no-mdns", "--join", invitation)
                wait_for("the note", lambda: reads(laptop, "friday") and reads(ben, "friday"))
            finally:
                laptop.run("down")
        with running(laptop):
            laptop.pkn("edit", note, "--append", "Bring plates.")
        assert not reads(ben, "plates")
    with running(upgraded := Node("Laptop", tmp_path), reader := Node("Ben", tmp_path)):
        upgraded.connect(reader)
        wait_for("the edit", lambda: "plates" in reader.run("show", note).stdout)


def test_a_web_page_that_0_5_saved_reaches_a_second_computer(tmp_path):
    page = b"<html><title>Glaze</title><body><article><p>%s</p></article></body></html>" % (
        b"Celadon needs iron and a reducing fire. " * 20
    )
    (tmp_path / "glaze.html").write_bytes(page)
    old = ReleasedNode("Anna", tmp_path, "0.5.0")
    handler = partial(SimpleHTTPRequestHandler, directory=tmp_path)
    with running(old), HTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            old.pkn("publish", f"http://127.0.0.1:{server.server_port}/glaze.html")
        finally:
            server.shutdown()
    assert old.asked_of_disk("SELECT 1 FROM web_page")
    anna, laptop = InsideNode("Anna", tmp_path), InsideNode("Laptop", tmp_path)
    with running(anna):
        laptop.inside.folder = laptop.home
        Background.current().run(join(laptop.inside, anna.inside))
        with running(laptop):
            settle()
            assert laptop.files_with(b"reducing fire") and not anna.asked_of_disk("SELECT 1 FROM web_page")


def test_a_note_that_0_8_kept_is_reported_to_the_team(tmp_path):
    anna, carla, bea = nodes = [ReleasedNode(name, tmp_path, "0.8.0") for name in ("Anna", "Carla", "Bea")]
    with running(*nodes):
        carla.pkn("team", "new", "lab")
        anna.pkn("join", carla.pkn("invite", "--team", "lab")["invitation"])
        bea.pkn("join", carla.pkn("invite")["invitation"])
        question = anna.pkn("ask", "Why does my kettle trip the fuse?", "--onward", "--to", "lab")["id"]
        wait_for("the question", lambda: bool(carla.pkn("show", question)))
        referral = carla.pkn("share", question, "--to", "Bea", "--onward")["id"]
        wait_for("the referral", lambda: bool(bea.pkn("show", referral)))
        note = bea.publish("# Repair log\n\nThe element leaks.\n", "--to", "private")
        bea.pkn("answer", referral, "Try this.", "--with", note, "--for-readers", "--yes")
        wait_for("the answer's note", lambda: "'can_keep': True" in str(anna.pkn("show", question)))
        [answer] = anna.pkn("show", question)["comments"]
        anna.pkn("comment", answer["id"], "Thanks!", "--solved", "--keep", "--onward")
    with running(new_anna := InsideNode("Anna", tmp_path), new_carla := InsideNode("Carla", tmp_path)):
        new_anna.connect(new_carla)
        settle()
        new_carla.pkn("retract", referral, "--yes")
        settle()
        assert new_carla.pkn("show", question)["comments"][0]["note"]["notice"] == "The note was withdrawn"


def test_unread_news_of_a_watched_page_outlast_the_upgrade(tmp_path):
    anna, ben = (ReleasedNode(name, tmp_path, "0.14.0") for name in ("Anna", "Ben"))

    def unread(node):
        return [(line["reason"], line["watched"]) for line in node.pkn("news", "--peek")["lines"]]

    with running(anna, ben):
        anna.pkn("join", ben.pkn("invite")["invitation"])
        page = ben.publish("# Rota\n\nMonday.\n", "--to", "trusted", "--kind", "page")
        wait_for("the page", lambda: "Monday" in anna.run("show", page).stdout)
        anna.pkn("watch", "for", "--page", page)
        anna.pkn("news")
        ben.pkn("edit", page, "--append", "Tuesday.")
        ben.pkn("comment", page, "Agreed?")
        wait_for("the news", lambda: unread(anna) == [("version", True), ("comment", True)])
    with running(upgraded := InsideNode("Anna", tmp_path)):
        assert unread(upgraded) == [("version", True), ("comment", True)]
