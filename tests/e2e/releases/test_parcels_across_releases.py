"""Helpers and readers of older releases beside new ones."""

from __future__ import annotations

import os

import pytest

from tests.support.harness import running, trust_each_other, wait_for
from tests.support.helpers import marks, new_helper, parcels_at
from tests.support.homes import unpack
from tests.support.inside_node import InsideNode
from tests.support.named_readers import reads
from tests.support.released import ReleasedNode

pytestmark = pytest.mark.slow


@pytest.mark.needs("release")
def test_nothing_is_lost_with_an_older_helper_or_reader(tmp_path):
    anna, server = InsideNode("Anna", tmp_path), new_helper(tmp_path)
    ben, old_server = (ReleasedNode(name, tmp_path, "0.12.0") for name in ("Ben", "Attic"))
    with running(anna, server, old_server):
        old_server.pkn("config", "set", "helper", "true")
        # That release says so only with its introductions, which are off by default on loopback.
        anna.pkn("config", "set", "reach", "relayed")
        with running(ben):
            for one, other in ((anna, ben), (ben, server), (anna, old_server)):
                one.connect(other)
                trust_each_other(one, other)
        wait_for("Ben to be gone", lambda: anna.online() == 1)
        anna.publish("# Key\n\nUnder the sorrel pot.", "--to", "Ben")
        mark = "1 page for Ben: on this computer only; Attic could pass that on with a newer pkn"
        wait_for("the reason", lambda: marks(anna) == [mark])

        anna.connect(server)
        trust_each_other(anna, server)
        wait_for("the parcel", lambda: "1 page for Ben: left with Server" in marks(anna))
        old_command = ReleasedNode("Anna", tmp_path, "0.12.0")
        assert "1 page for Ben: left-with-helper" in old_command.run("status").stderr
        with running(ben):
            ben.connect(anna)
            wait_for("the note", lambda: reads(ben, "sorrel"))
            wait_for("the withdrawal", lambda: not server.asked_of_disk("SELECT 1 FROM parcel"))
            assert not ben.events("channel.fault") and parcels_at(server) == 0
        assert not old_server.files_with(b"sorrel")


@pytest.mark.needs("release")
@pytest.mark.parametrize("old_name", ["Anna", "Ben", "Server"])
def test_parcels_travel_when_the_sender_the_reader_or_the_helper_has_0_13(tmp_path, old_name):
    anna, ben, server = (
        ReleasedNode(name, tmp_path, "0.13.0") if name == old_name else InsideNode(name, tmp_path)
        for name in ("Anna", "Ben", "Server")
    )
    film = tmp_path / "film.bin"
    film.write_bytes(os.urandom(3 << 20))
    with running(server):
        server.pkn("config", "set", "helper", "true")
        with running(anna, ben):
            for first, second in ((anna, ben), (anna, server), (ben, server)):
                first.connect(second)
                trust_each_other(first, second)
            wait_for("the profiles", lambda: anna.online() == ben.online() == 2)
        with running(anna):
            item = anna.pkn("publish", str(film), "--to", "Ben")["item"]
            anna.publish("# Key\n\nUnder the sorrel pot.", "--to", "Ben")
            wait_for("the parcels", lambda: marks(anna) == ["1 page and 1 file for Ben: left with Server"])
        with running(ben):
            wait_for("the note", lambda: reads(ben, "sorrel"))
            wait_for("the film", lambda: ben.run("get", item, "-o", str(tmp_path / "got")).returncode == 0)
        assert (tmp_path / "got").read_bytes() == film.read_bytes()
        with running(anna):
            wait_for("the receipts", lambda: marks(anna) == [])
        assert not server.files_with(b"sorrel")


def test_a_home_of_0_12_leaves_no_parcels_until_its_user_agrees(tmp_path):
    unpack("schema-90", tmp_path)
    anna = InsideNode("Anna", tmp_path)
    anna.home.chmod(0o700)
    with running(anna):
        assert anna.pkn("status")["parcels"]["leaves"] is None
        assert anna.pkn("config", "get", "leave_parcels")["value"] == "false"
