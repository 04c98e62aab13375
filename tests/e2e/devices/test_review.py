"""What a removed computer wrote is kept without effect, until its owner says what is hers."""

import shutil
from contextlib import closing
from urllib.parse import urljoin

import pytest
from playwright.sync_api import expect

from pkn_protocol.records.ids import dag_cbor_cid
from pkn_protocol.records.model import Retraction
from pknd.frontends.web.settings import devices
from pknd.storage.own_records import sign_own
from pknd.storage.repair import repair
from pknd.storage.store.records.admission import pending
from tests.support.chromium import Visit
from tests.support.chromium import chromium as chromium
from tests.support.harness import Node, trust_each_other
from tests.support.helpers import awake, key_of, second_computer
from tests.support.homes import damage
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.named_readers import reads, save_picture
from tests.support.page import browser_of, read_view

pytestmark = pytest.mark.slow

OVEN = "# Oven\n\nCure at 180 degrees.\n"


class Loss:
    """Anna's desktop has removed her laptop, whose last day and whose theft only Carla has seen."""

    def __init__(self, folder):
        self.desk, self.carla = desk, carla = InsideNode("Anna", folder), InsideNode("Carla", folder)
        with awake(desk, carla):
            desk.connect(carla)
            trust_each_other(desk, carla)
            desk.pkn("team", "new", "works", "Carla")
            self.oven = desk.publish(OVEN, "--to", "works", "--kind", "page")
            self.spare = desk.publish("# Spare\n\nA gasket.", "--to", "works", "--kind", "page")
            laptop = second_computer(desk, folder / "laptop")
            with awake(laptop):
                laptop.connect(desk)
                laptop.publish("# Diary", "--to", "private")
        with awake(laptop, carla):
            laptop.connect(carla)
            self.device = laptop.inside.env.keys.device.hex()
            self.route = laptop.publish("# Route\n\nCross the pass.", "--to", "works", "--kind", "page")
            laptop.publish("# Letter\n\nThe medlar is ripe.", "--to", "Carla")
            laptop.pkn("edit", self.oven, "-", text=OVEN.replace("180", "120"))
            self.forged = laptop.publish("# Bank\n\nPay the swindler.", "--to", "public")
            settle()
            carla.pkn("comment", self.route, "Take crampons.")
        with awake(desk):
            desk.pkn("device", "remove", self.device, "--yes")
        self.laptop = laptop

    def review(self, *options):
        records = self.desk.pkn("device", "review", self.device, *options)["records"]
        settle(10)
        return {change["title"]: change for change in records}

    def meet(self):
        self.desk.connect(self.carla)
        settle(10)


def stopped(node):
    command = Node(node.name, node.home.parent)
    command.home = node.home
    return command


def alerts(node):
    return {alert["code"] for alert in node.pkn("status")["alerts"]}


def test_nothing_shows_before_her_answer_and_only_hers_afterwards(tmp_path):
    loss = Loss(tmp_path)
    desk, carla = loss.desk, loss.carla
    with awake(desk, carla):
        loss.meet()
        assert "unconfirmed" in alerts(desk) and "holds-unconfirmed" in alerts(carla)
        # A repeated removal is no answer.
        desk.pkn("device", "remove", loss.device, "--yes")
        settle(10)
        for node in (desk, carla):
            assert not any(reads(node, word) for word in ("pass", "medlar", "swindler", "120"))
            assert all(node.run("show", item).returncode for item in (loss.route, loss.forged))
            assert len(node.pkn("history", loss.oven)["versions"]) == 1
        desk.pkn("export", "markdown", str(tmp_path / "export"))
        exported = "".join(file.read_text() for file in (tmp_path / "export").rglob("*.md"))
        assert "180" in exported and not any(word in exported for word in ("120", "swindler", "Cross"))
        assert "swindler" in desk.run("device", "review", loss.device, "--show", "all").stdout
        desk.pkn("backup", backup := str(tmp_path / "backup"))
    assert stopped(desk).run("restore", backup, "--yes").returncode == 0
    shutil.rmtree(next(desk.home.glob("before-restore-*")))
    with awake(desk):
        assert len(loss.review()) == 4
    damage(desk, "record")
    repair(desk.home, now=desk.inside.now())
    shutil.rmtree(desk.home / "damaged")
    with awake(desk, carla):
        desk.pkn("status", "--review", "--yes")
        loss.meet()
        changes = loss.review("--show", "all")
        assert changes.keys() == {"Route", "Letter", "Oven", "Bank"}
        assert "+Cure at 120" in changes["Oven"]["diff"] and "medlar" in changes["Letter"]["text"]
        assert desk.run("device", "review", loss.device, "--mine", "abcdefgh").returncode
        assert desk.run("device", "review", loss.device, "--mine", "all").returncode
        assert not loss.review("--not-mine", changes["Bank"]["id"][7:17], "--mine", "all", "--yes")
        loss.meet()
        for node in (desk, carla):
            assert all(reads(node, word) for word in ("pass", "medlar", "120"))
            assert "crampons" in node.run("show", loss.route).stdout
            assert Background.current().run(node.inside.env.store.erase_traces())
            assert not node.files_with(b"swindler"), node.name
            assert not alerts(node) & {
                "unconfirmed",
                "holds-unconfirmed",
            }


def test_the_inbox_asks_and_keeping_all_deletes_nothing(tmp_path):
    loss = Loss(tmp_path)
    desk, carla, laptop = loss.desk, loss.carla, loss.laptop
    with awake(laptop, carla):
        laptop.connect(carla)
        laptop.pkn("retract", loss.spare, "--yes")
    address = f"/devices/{loss.device}/review"

    async def send(**fields):
        async with browser_of(desk.inside.daemon) as browser:
            await browser.send(address, **fields)

    with awake(desk, carla):
        loss.meet()
        assert read_view(desk, "/inbox").xpath(f"//a[@href='{address}']")
        view = read_view(desk, address)
        assert "medlar" in view.text_content() and view.xpath("//ins[contains(., '120')]")
        [shown] = view.xpath("//input[@name='all-mine']/@value")
        Background.current().run(send(**{"all": "mine", "all-mine": shown, f"is-{loss.forged}": "not-mine"}))
        loss.meet()
        assert loss.review().keys() == {"Spare"}
        for node in (desk, carla):
            assert reads(node, "gasket") and reads(node, "medlar") and not reads(node, "swindler")


def test_a_deletion_reaches_a_withheld_edit(tmp_path):
    loss = Loss(tmp_path)
    with awake(loss.desk, loss.carla):
        loss.meet()
        loss.desk.pkn("erase", loss.oven, "--yes")
        settle(30)
        assert "Oven" not in loss.review()
        assert not loss.desk.files_with(b"Cure at") and not loss.carla.files_with(b"Cure at")


def test_a_yes_covers_only_what_she_could_read(tmp_path):
    loss = Loss(tmp_path)
    desk, carla, laptop = loss.desk, loss.carla, loss.laptop
    with awake(laptop, carla):
        laptop.connect(carla)
        item = laptop.publish("# Plan\n\nAt dawn. <!-- secret quince -->", "--to", "works", "--tag", "boats")
        laptop.pkn("publish", save_picture(tmp_path / "dial.png"), "--to", "works")
        laptop.pkn("rate", loss.spare, "1")
        # Only her own computers get the record with the hidden comment.
        blocks = [block for (block,) in laptop.asked_of_disk("SELECT block FROM record WHERE wire")]
    with awake(desk, carla):
        loss.meet()
        Background.current().run(desk.inside.daemon.network.sync.ingest_bundle(blocks, key_of(desk)))
        shown = desk.run("device", "review", loss.device, "--show", "all").stdout
        assert all(words in shown for words in ("secret quince", "tags: boats", "1 of 5"))
        assert loss.review("--mine", item)["Plan"]["what"] == "private part"
        assert loss.review("--mine", "all", "--yes").keys() == {"dial.png"}


def test_a_flood_without_effect_is_asked_about_and_makes_room(tmp_path, monkeypatch):
    loss = Loss(tmp_path)
    desk, carla = loss.desk, loss.carla
    monkeypatch.setattr(pending, "MAX_PENDING_RECORDS", 20)
    env = loss.laptop.inside.env
    flood = [
        sign_own(env, "retraction", Retraction(), time=env.now(), item=dag_cbor_cid(bytes([number]))).block
        for number in range(20)
    ]
    with awake(desk):
        Background.current().run(desk.inside.daemon.network.sync.ingest_bundle(flood, key_of(desk)))
        assert any("no room" in alert["text"] for alert in desk.pkn("status")["alerts"])
        assert not loss.review("--not-mine", "all", "--yes")
    with awake(desk, carla):
        loss.meet()
        assert "Route" in loss.review()


def test_the_browser_keeps_its_place_asks_before_discarding_and_needs_the_words(
    tmp_path, chromium, monkeypatch
):
    monkeypatch.setattr(devices, "_CHANGES_PER_VIEW", 1)
    loss = Loss(tmp_path)
    desk = loss.desk
    with awake(desk, loss.carla), closing(Visit(chromium, desk)) as visit:
        loss.meet()
        words = desk.pkn("identity", "recovery-words")["words"]
        desk.pkn("identity", "recovery-words", "--confirm")
        assert desk.run("device", "review", loss.device, "--mine", loss.forged, text="").returncode
        page = visit.page
        page.goto(urljoin(page.url, f"/devices/{loss.device}/review?skip=1"))
        expect(page.get_by_text("The medlar is ripe")).to_be_visible()
        page.get_by_label("Your 24 recovery words").fill(words)
        page.get_by_role("button", name="Discard all others above").click()
        expect(page.get_by_text("cannot be undone")).to_be_visible()
        assert len(loss.review()) == 4
        page.get_by_role("button", name="Yes, go ahead").click()
        expect(page.get_by_role("heading", name="Edit: Oven")).to_be_visible()
        assert loss.review().keys() == {"Route", "Oven", "Bank"}
