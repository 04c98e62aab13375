"""`pkn move`, `trash`, `erase`, `signoff` and `restart`, with real daemons."""

import json
import os
import shlex

import pytest
from click.testing import CliRunner

from pkn_cli.root import pkn
from pkn_cli.service import manager
from pkn_cli.service.systemd import build_system_unit
from tests.support.harness import Node, running, trust_each_other
from tests.support.inside_node import InsideNode, settle


@pytest.fixture
def team(tmp_path):
    ann, ben = InsideNode("Ann", tmp_path), InsideNode("Ben", tmp_path)
    with running(ann, ben):
        trust_each_other(ann, ben)
        ann.connect(ben)
        settle()
        ann.pkn("team", "new", "aero", "Ben")
        settle()
        yield ann, ben


@pytest.mark.slow
def test_a_page_is_moved_signed_and_erased(team):
    ann, ben = team
    ann.publish("# Safety\n\nThe code is qqsesame.\n", "--to", "private")
    ann.pkn("move", "Safety", "--to", "aero", "--kind", "page", "--yes")
    ann.pkn("move", "Safety", "hr")
    ann.pkn("move", "hr/", "people", "--title", "Staff", "--team", "aero")
    ann.pkn("signoff", "request", "Safety@1", "Before Monday")
    settle()
    assert "people/ Staff (1)" in ben.run("ls", "--tree", "--team", "aero").stdout
    assert "Ann asks you to read Safety: Before Monday" in ben.run("signoff").stdout
    assert ann.pkn("signoff", "remind", "Safety", "--person", "Ben")["people"] == 1
    assert "pkn signoff sign" in ben.run("view", "Safety").stdout
    ben.pkn("signoff", "sign", "Safety")
    settle()
    ann.pkn("signoff", "approve", "Safety@1")
    ann.pkn("signoff", "end", "Safety")
    record = ann.run("signoff", "list", "Safety").stdout
    assert "signed; the request ended" in record and "approved" in record

    ann.pkn("erase", "--words", "qqsesame", "--team", "aero", "--yes")
    settle()
    assert "The code is [erased]" in ben.run("get", "Safety").stdout
    ann.pkn("erase", "Safety", "--others", "--yes")
    settle()
    assert ben.pkn("ls", "--team", "aero")["items"] == []


@pytest.mark.slow
def test_titles_in_the_trash_and_advice_that_can_be_typed(team):
    ann, ben = team
    first = ann.publish("# Wind tunnel\n\nOld.\n", "--to", "aero", "--kind", "page")
    settle()
    for words in (("retract", first, "--yes"), ("edit", "wind tunnel", "--append", "More")):
        advice = ben.run(*words).stderr.split("`")[1]
        assert ben.run(*shlex.split(advice)[1:]).returncode == 0
    assert "trash restore" in advice and ben.pkn("trash")["items"] == []

    ben.pkn("trash", "add", "Wind tunnel")
    second = ben.publish("# Wind tunnel\n\nNew.\n", "--to", "aero", "--kind", "page")
    assert [page["item"] for page in ben.pkn("trash", "restore", "Wind tunnel")["items"]] == [first]
    ben.pkn("trash", "add", first, second)
    refusal = json.loads(ben.run("trash", "restore", "Wind tunnel", "--json").stderr)["error"]
    assert (refusal["code"], len(refusal["candidates"])) == ("ambiguous", 2)


@pytest.mark.slow
def test_a_restart_keeps_the_options_that_no_setting_has_replaced(tmp_path):
    ann = Node("Ann", tmp_path)
    ann.home.mkdir(parents=True, mode=0o700, exist_ok=True)
    (ann.home / "config.toml").write_text('listen = "127.0.0.1:1"\n')
    before = ann.pkn("start", "--name", "Ann", "--listen", "127.0.0.1:0", "--no-mdns")
    try:
        ann.pkn("config", "set", "mdns", "false")
        after = ann.pkn("restart")
        assert after["pid"] != before["pid"] and after["name"] == "Ann"
        assert ann.pkn("config", "get", "listen")["value"] == "127.0.0.1:0"
        assert ann.pkn("config", "get", "mdns")["source"] == "file"
        (ann.home / "config.toml").write_text('mdns = false\nnaem = "Anna"\n')
        assert "naem" in ann.run("restart").stderr
        assert ann.pkn("status")["pid"] == after["pid"]
        (ann.home / "config.toml").write_text('mdns = false\nname = "Anna"\n')
        assert ann.pkn("restart")["name"] == "Anna"
    finally:
        ann.pkn("stop")


@pytest.mark.slow
@pytest.mark.needs("posix")
def test_a_server_keeps_running_if_systemd_refuses_the_restart(tmp_path, monkeypatch):
    ann = Node("Ann", tmp_path)
    (tmp_path / "systemctl").write_text('#!/bin/sh\n[ "$1" = is-active ]\n')
    (tmp_path / "systemctl").chmod(0o755)
    (tmp_path / "pknd.service").write_text(build_system_unit(["pknd"], ann.home.resolve(), "ann"))
    monkeypatch.setattr(manager, "_ENABLED_UNITS_FOLDER", tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    with running(ann):
        assert (
            "sudo systemctl restart pknd"
            in CliRunner().invoke(pkn, ["--home", str(ann.home), "restart"]).stderr
        )
        assert ann.pkn("status")["name"] == "Ann"
