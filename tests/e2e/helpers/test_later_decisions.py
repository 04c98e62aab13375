"""A sender's retractions, blocks and removals hold for the parcels that she has left."""

import os
import shutil

import pytest

from pkn_protocol.control.device_removal import REMOVE_DEVICE, RemoveDeviceRequest
from pkn_protocol.records.ids import did_key
from pknd.storage.home import Home, open_home
from pknd.storage.keys.secrets import read_author_seed, recover_keys
from pknd.storage.repair import repair
from pknd.storage.store.records.sync.only_here import ComparedSerials, count_items_only_here
from tests.support.helpers import awake, id_of, key_of, marks, parcels_at, second_computer
from tests.support.homes import damage
from tests.support.inside_node import Background, settle
from tests.support.named_readers import reads
from tests.support.people import Person

pytestmark = pytest.mark.slow

NOTE = "# Key\n\nUnder the sorrel pot."


@pytest.fixture
def laptop(friends, tmp_path):
    """Anna's second computer, which knows all that her first one knows."""
    server, anna, _ = friends
    with awake(anna):
        laptop = second_computer(anna, tmp_path / "laptop")
        with awake(laptop):
            laptop.connect(server)
    return laptop


def remove(computer, *, at):
    at.pkn("device", "remove", computer.inside.env.keys.device.hex(), "--yes")


def review(computer, *options, at):
    return at.pkn("device", "review", computer.inside.env.keys.device.hex(), *options)["records"]


def test_a_retraction_replaces_a_parcel_and_follows_one_that_was_taken(friends):
    server, anna, ben = friends
    with awake(anna):
        taken = anna.publish("# Tea\n\nBring lovage.", "--to", "Ben")
    with awake(ben):
        assert reads(ben, "lovage")
    with awake(anna):
        server.stop()
        waiting = anna.publish(NOTE, "--to", "Ben")
        anna.publish("# Ladder\n\nBehind the medlar.", "--to", "Ben")
        server.start()
        anna.connect(server)
        settle()
        assert parcels_at(server) == 1
        server.stop()
        for item in (taken, waiting):
            anna.pkn("retract", item, "--yes")
        server.start()
    with awake(anna):
        pass
    with awake(ben):
        assert reads(ben, "medlar") and not reads(ben, "lovage") and not ben.files_with(b"sorrel")
    with awake(anna):
        assert marks(anna) == [] and anna.pkn("status")["holders"] is None


@pytest.mark.parametrize("decision", ["retract", "block", "untrust", "stop"])
def test_a_decision_on_another_computer_withdraws_the_parcel(friends, laptop, decision):
    server, anna, ben = friends
    with awake(anna, laptop):
        laptop.connect(anna)
        note = anna.publish(NOTE, "--to", "Ben")
    assert parcels_at(server, ben) > 0
    words = {
        "retract": ("retract", note, "--yes"),
        "block": ("block", "Ben", "--yes"),
        "untrust": ("untrust", "Ben"),
        "stop": ("config", "set", "leave_parcels", "false"),
    }
    server.stop()
    with awake(laptop):
        laptop.pkn(*words[decision])
    server.start()
    with awake(laptop):
        pass
    if decision != "stop":
        # The first computer hears of it through the helper, and does not leave the note again.
        with awake(anna):
            pass
    with awake(ben):
        assert not ben.files_with(b"sorrel")


def test_an_untrust_holds_when_the_name_goes_to_somebody_else(friends):
    server, anna, ben = friends
    with awake(anna):
        anna.publish(NOTE, "--to", "Ben")
        anna.pkn("untrust", "Ben")
        anna.pkn("trust", did_key(Person("The right Ben").author), "Ben", "--yes")
        settle()
        assert parcels_at(server, ben) == 0


def test_a_helper_that_is_no_longer_trusted_keeps_nothing(friends):
    server, anna, _ = friends
    with awake(anna):
        anna.publish(NOTE, "--to", "Ben")
        settle()
        assert parcels_at(server) == 1
        only_here = anna.inside.env.store.read_blocking(
            lambda db: count_items_only_here(db, ComparedSerials(0, 0), after=0)
        )
        assert only_here == 1, "a parcel is no copy of the note"
        anna.pkn("untrust", "Server")
        settle()
        assert parcels_at(server) == 0


def test_a_computer_that_lacks_a_note_leaves_its_parcel_alone(friends, laptop):
    _, anna, ben = friends
    with awake(anna):
        anna.publish(NOTE, "--to", "Ben")
    with awake(laptop):
        laptop.publish("# Ladder\n\nBehind the medlar.", "--to", "Ben")
    with awake(ben):
        assert reads(ben, "sorrel") and reads(ben, "medlar")


def test_the_parcel_of_a_removed_computer_waits_for_its_owners_yes(friends, laptop):
    server, anna, ben = friends
    with awake(anna):
        anna.publish("# Ladder\n\nBehind the medlar.", "--to", "Ben")
    with awake(laptop):
        laptop.publish(NOTE, "--to", "Ben")
    server.stop()
    with awake(anna):
        remove(laptop, at=anna)
    server.start()
    with awake(anna):
        pass
    with awake(ben):
        assert reads(ben, "medlar") and not ben.files_with(b"sorrel")
    with awake(anna):
        [change] = review(laptop, "--show", "all", at=anna)
        assert "sorrel" in change["text"] and not reads(anna, "sorrel")
        review(laptop, "--mine", change["id"], at=anna)
    with awake(ben):
        assert reads(ben, "sorrel")


def test_a_removed_computers_parcel_gives_the_content_of_a_known_record(friends, laptop):
    server, anna, _ = friends
    with awake(anna, laptop):
        laptop.connect(anna)
        laptop.publish("# Ladder", "--to", "Ben")
    with awake(laptop):
        laptop.publish(NOTE, "--to", "Ben")
    blocks = [block for (block,) in laptop.asked_of_disk("SELECT block FROM record WHERE wire")]
    server.stop()
    with awake(anna):
        Background.current().run(anna.inside.daemon.network.sync.ingest_bundle(blocks, key_of(anna)))
        assert "Key" in anna.run("list").stdout and not reads(anna, "sorrel")
        remove(laptop, at=anna)
    server.start()
    with awake(anna):
        assert reads(anna, "sorrel")


def test_a_removed_computers_parcel_gives_its_owner_the_key(friends, laptop, monkeypatch):
    server, anna, ben = friends
    # As if its recovery record had never left it.
    monkeypatch.setattr("pknd.storage.store.social.recovery.pending_recovery_records", lambda db, me: [])
    with awake(laptop):
        laptop.publish(NOTE, "--to", "Ben")
    server.stop()
    with awake(anna):
        remove(laptop, at=anna)
    server.start()
    with awake(anna):
        [change] = review(laptop, "--show", "all", at=anna)
        assert "sorrel" in change["text"]
        review(laptop, "--mine", change["id"], at=anna)
    with awake(ben):
        assert reads(ben, "sorrel")


def recover(person):
    seed = read_author_seed(Home(person.home).keys)
    assert seed
    shutil.rmtree(person.home)
    recover_keys(open_home(person.home).keys, seed, random_bytes=os.urandom)


def test_a_block_after_a_recovery_withdraws_only_his_unopened_parcels(friends, monkeypatch):
    server, anna, ben = friends
    with awake(anna):
        anna.publish(NOTE, "--to", "Ben")
    recover(anna)
    # As for a parcel of 0.14.0, which has no slot for the author key.
    monkeypatch.setattr("pknd.network.parcels.outbox.slot_key", lambda env, _: env.keys.device_key)
    with awake(anna):
        anna.connect(server)
        settle(10)
        anna.pkn("status", "--review", "--yes")
        [(name,)] = server.asked_of_disk("SELECT name FROM parcel ORDER BY expires LIMIT 1")
        anna.pkn("block", did_key(Person("Sam").author), "--yes")
        settle(10)
        assert server.asked_of_disk("SELECT 1 FROM parcel WHERE name = ?", name)
        anna.pkn("block", id_of(ben), "--yes")
        settle(10)
        assert parcels_at(server, ben) == 0


@pytest.mark.parametrize("is_removed", [False, True])
def test_a_deletion_that_was_left_before_a_recovery_reaches_its_reader(friends, is_removed):
    server, anna, ben = friends
    with awake(anna):
        item = anna.publish(NOTE, "--to", "Ben")
    with awake(ben):
        assert reads(ben, "sorrel")
    with awake(anna):
        since = anna.inside.now()
        settle(1)
        anna.pkn("retract", item, "--yes")
        lost = anna.inside.env.keys.device.hex()
    recover(anna)
    with awake(anna):
        anna.connect(server)
        settle(10)
        anna.pkn("status", "--review", "--yes")
        if is_removed:
            # Without a cut-off, the deletion that this computer has read in the parcel would stay valid.
            anna.control.call(REMOVE_DEVICE.of(lost), RemoveDeviceRequest(since))
    with awake(ben):
        settle(10)
        assert not reads(ben, "sorrel")
        if is_removed:
            assert any(alert["code"] == "holds-unconfirmed" for alert in ben.pkn("status")["alerts"])
    with awake(anna, ben):
        anna.connect(ben)
        settle(10)
        if is_removed:
            [deletion] = anna.pkn("device", "review", lost, "--mine", "all", "--yes")["records"]
            settle(10)
            assert deletion["deletes"] and reads(ben, "sorrel")
            anna.pkn("device", "review", lost, "--mine", deletion["id"])
            settle(10)
        assert not reads(ben, "sorrel") and not reads(anna, "sorrel")


def test_a_readers_removed_computer_fetches_nothing_and_its_receipt_does_not_count(friends, laptop):
    server, anna, ben = friends
    with awake(ben):
        note = ben.publish(NOTE, "--to", "Anna")
    with awake(laptop):
        assert reads(laptop, "sorrel")
    server.stop()
    with awake(anna):
        remove(laptop, at=anna)
    server.start()
    with awake(anna):
        pass
    [(device,)] = server.asked_of_disk("SELECT DISTINCT device FROM device_retraction")
    with awake(ben):
        assert not ben.asked_of_disk("SELECT 1 FROM record_receipt WHERE device = ?", device)
        assert "Anna has it" in ben.run("show", note).stdout
        ben.publish("# Ladder\n\nBehind the medlar.", "--to", "Anna")
    with awake(laptop):
        assert not laptop.files_with(b"medlar")
    with awake(anna):
        assert reads(anna, "medlar") and reads(anna, "sorrel")


def test_each_computer_of_a_reader_gets_the_parcel(friends, laptop):
    server, anna, ben = friends
    with awake(ben):
        ben.publish(NOTE, "--to", "Anna")
    for computer in (laptop, anna):
        with awake(computer):
            assert reads(computer, "sorrel")
        with awake(ben):
            assert marks(ben) == []
    assert parcels_at(server, anna) == 0


def test_nothing_is_left_while_sharing_is_paused(friends):
    server, anna, ben = friends
    with awake(anna):
        now = anna.inside.now()
        Background.current().run(anna.inside.env.store.pause.on_unknown_own_record(now, now=now))
        anna.publish(NOTE, "--to", "Ben", "--yes")
        settle()
        assert parcels_at(server) == 0
        assert "nothing is left with Server while sharing is paused" in marks(anna)[0]
        anna.pkn("status", "--review", "--yes")
    with awake(ben):
        assert reads(ben, "sorrel")


def test_a_replayed_parcel_revives_nothing(friends):
    server, anna, ben = friends
    with awake(anna):
        note = anna.publish(NOTE, "--to", "Ben")
    [row] = server.asked_of_disk("SELECT * FROM parcel")
    [(path, data)] = ((path, path.read_bytes()) for path in server.home.glob("parcels/*"))
    with awake(anna):
        anna.pkn("erase", note, "--yes")
    with awake(ben):
        pass
    path.write_bytes(data)
    put_back = server.inside.env.store.write(
        lambda db: db.execute("INSERT INTO parcel VALUES (?, ?, ?, ?, ?, ?, ?)", row).rowcount
    )
    Background.current().run(put_back)
    with awake(ben):
        assert server.asked_of_disk("SELECT 1 FROM parcel_receipt WHERE name = ?", row[1]), "he fetched it"
        assert not ben.query("sorrel", "--local") and not ben.files_with(b"sorrel")


def test_a_repair_does_not_pass_a_left_note_for_delivered(friends):
    server, anna, _ = friends
    with awake(anna):
        anna.publish(NOTE, "--to", "Ben")
    server.stop()
    shutil.rmtree(anna.home / "backups", ignore_errors=True)
    damage(anna, "left_record")
    repair(anna.home, now=anna.inside.now())
    with awake(anna):
        [mark] = marks(anna)
        assert "this computer only" in mark
