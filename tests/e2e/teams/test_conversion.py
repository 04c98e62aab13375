"""Teams that a real pkn 0.14.0 began with rosters, while their members upgrade."""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from pkn_protocol.control.status import RECOVERY_WORDS, RecoveryWordsRequest
from tests.support.harness import Node, wait_for
from tests.support.homes import damage
from tests.support.released import ReleasedNode

pytestmark = [pytest.mark.slow, pytest.mark.needs("release"), pytest.mark.needs("posix")]

HERE = ("--listen", "127.0.0.1:0", "--no-mdns")


class Computers:
    """Starts daemons of either release. Those with one name have one home."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder = folder
        self._stack = stack

    def old(self, name: str) -> Node:
        return self.start(ReleasedNode(name, self.folder, "0.14.0"))

    def new(self, name: str) -> Node:
        return self.start(Node(name, self.folder))

    def start(self, node: Node) -> Node:
        self._stack.callback(node.kill)
        return node.start()

    def upgrade(self, node: Node) -> Node:
        node.stop()
        return self.new(node.name)

    def set_up(self, node: Node, *words: str, text: str | None = None) -> None:
        """Make a home with `pkn up`, and stop its daemon."""
        try:
            node.pkn("up", *words, *HERE, text=text)
        finally:
            node.run("down")


@pytest.fixture
def computers(tmp_path: Path) -> Iterator[Computers]:
    with ExitStack() as stack:
        yield Computers(tmp_path, stack)


def link_of(admin: Node) -> str:
    return str(admin.pkn("invite", "--team", "aero")["invitation"])


def found(founder: Node, *guests: Node) -> None:
    founder.pkn("team", "new", "aero")
    write(founder, "Handbook")
    link = link_of(founder)
    for guest in guests:
        guest.pkn("join", link)
        await_page(guest, "Handbook")


def write(writer: Node, title: str) -> None:
    writer.publish(f"# {title}\n\nAll about it.", "--to", "aero")


def await_page(reader: Node, title: str) -> None:
    wait_for(f"{title} at {reader.name}", lambda: has_page(reader, title))


def has_page(reader: Node, title: str) -> bool:
    return title in reader.titles(title, "--local")


def members(at: Node) -> set[str]:
    teams = [team for team in at.pkn("team", "list")["circles"] if team["joined"]]
    return {member["name"] for team in teams for member in team["members"]}


def await_members(at: Node, *names: str) -> None:
    wait_for(f"the members {names} at {at.name}", lambda: members(at) == set(names))


def has_log(at: Node) -> bool:
    return bool(at.asked_of_disk("SELECT 1 FROM circle_change"))


def await_log(at: Node) -> None:
    wait_for(f"the log at {at.name}", lambda: has_log(at))


def lacks_newest_key(reader: Node, writer: Node) -> bool:
    [(tag,)] = writer.asked_of_disk(
        "SELECT scope FROM record WHERE kind IN ('note', 'page') ORDER BY rowid DESC LIMIT 1"
    )
    return not reader.asked_of_disk("SELECT 1 FROM epoch WHERE tag = ?", tag)


def resume(node: Node) -> None:
    node.pkn("status", "--review", "--yes")


def pair_laptop(computers: Computers, desk: Node) -> Node:
    invitation = desk.pkn("device", "invite")["invitation"]
    computers.set_up(ReleasedNode("Laptop", computers.folder, "0.14.0"), "--join", invitation)
    laptop = computers.old("Laptop")
    await_page(laptop, "Handbook")
    return laptop


def lose_log(node: Node) -> None:
    node.stop()
    shutil.rmtree(node.home / "backups", ignore_errors=True)
    damage(node, "circle_change")
    node.run("repair", "--yes")
    resume(node.start())


def test_the_founders_upgrade_converts_a_team_and_its_members_lose_nothing(computers: Computers) -> None:
    anna, bruno, chiara, dario = map(computers.old, ("Anna", "Bruno", "Chiara", "Dario"))
    found(anna, bruno, dario)
    write(dario, "Legacy")
    await_page(anna, "Legacy")
    anna.pkn("team", "remove", "aero", "Dario")
    dario.stop()
    chiara.trust(anna)
    anna.trust(chiara)
    chiara.connect(anna)
    anna.pkn("team", "add", "aero", "Chiara")
    await_members(chiara, "Bruno", "Chiara")
    link = link_of(anna)
    anna.listen = anna.address
    anna.stop()
    bruno.stop()
    write(chiara, "Offline")
    chiara.stop()

    upgraded = Node("Anna", computers.folder, listen=anna.listen)
    anna = computers.start(upgraded)
    await_log(anna)
    team = anna.pkn("team", "show", "aero")
    assert (team["owner"]["name"], team["mine"], team["admin"], team["links"]) == ("Anna", True, True, 1)
    write(anna, "Converted")
    bruno = computers.new("Bruno")
    bruno.connect(anna)
    await_page(bruno, "Converted")
    erik = computers.new("Erik")
    erik.pkn("join", link)
    for title in ("Handbook", "Legacy", "Converted"):
        await_page(erik, title)
    erik.stop()

    # Chiara hears of the log from a member, and still lacks the time before she joined.
    anna.stop()
    chiara = computers.new("Chiara")
    chiara.connect(bruno)
    await_page(chiara, "Converted")
    await_page(bruno, "Offline")
    write(bruno, "Answer")
    anna.start().connect(bruno)
    for title in ("Offline", "Answer"):
        await_page(anna, title)
    assert not has_page(chiara, "Handbook")

    assert anna.pkn("block", "Chiara", "--yes")["removed_from"] == ["aero"]
    await_members(bruno, "Bruno", "Erik")
    write(bruno, "Afterwards")
    await_page(anna, "Afterwards")
    assert lacks_newest_key(chiara, bruno)
    assert has_page(bruno, "Offline")


def test_members_pass_rosters_on_until_the_founder_upgrades(computers: Computers) -> None:
    anna, bruno, chiara, dario = map(computers.old, ("Anna", "Bruno", "Chiara", "Dario"))
    found(anna, bruno, chiara, dario)
    await_members(chiara, "Bruno", "Chiara", "Dario")
    chiara.stop()
    dario.stop()
    anna.pkn("team", "remove", "aero", "Dario")
    write(anna, "Afterwards")
    await_page(bruno, "Afterwards")
    anna.stop()

    bruno, chiara = computers.upgrade(bruno), computers.new("Chiara")
    chiara.connect(bruno)
    await_members(chiara, "Bruno", "Chiara")
    await_page(chiara, "Afterwards")
    write(chiara, "Answer")
    await_page(bruno, "Answer")
    assert "only Anna, who made aero" in bruno.run("team", "remove", "aero", "Chiara", "--yes").stderr
    chiara.pkn("team", "leave", "aero", "--yes")
    assert not has_log(bruno) and not has_log(chiara)

    anna = computers.new("Anna")
    for member in (bruno, chiara):
        member.connect(anna)
    await_log(bruno)
    await_page(anna, "Answer")
    await_members(anna, "Bruno")


@pytest.mark.parametrize("is_impatient", [False, True])
def test_a_restored_backup_brings_no_removed_member_back(computers: Computers, is_impatient: bool) -> None:
    anna, bruno, chiara = map(computers.old, ("Anna", "Bruno", "Chiara"))
    found(anna, bruno, chiara)
    backup = str(computers.folder / "backup")
    anna.pkn("backup", backup)
    chiara.stop()
    anna.pkn("team", "remove", "aero", "Chiara")
    write(anna, "Secret")
    await_page(bruno, "Secret")
    anna.stop()
    bruno.stop()

    Node("Anna", computers.folder).pkn("restore", backup, "--yes")
    anna = computers.new("Anna")
    resume(anna)
    if is_impatient:
        link_of(anna)
    assert has_log(anna) is is_impatient
    bruno = computers.new("Bruno")
    bruno.connect(anna)
    await_log(bruno)
    await_page(anna, "Secret")
    await_members(anna, "Bruno")
    await_members(bruno, "Bruno")
    write(bruno, "Afterwards")
    await_page(anna, "Afterwards")


def convert_with_removed_member(computers: Computers, bruno: Node, *others: Node) -> list[Node]:
    """Only Bruno hears that Anna removes the last of the others. Then she converts an older backup.

    Return the upgraded computers of Anna and the others.
    """
    anna = computers.old("Anna")
    found(anna, bruno, *others)
    backup = str(computers.folder / "backup")
    anna.pkn("backup", backup)
    for other in others:
        other.stop()
    anna.pkn("team", "remove", "aero", others[-1].name)
    write(anna, "Secret")
    await_page(bruno, "Secret")
    anna.stop()
    bruno.stop()

    Node("Anna", computers.folder).pkn("restore", backup, "--yes")
    anna = computers.new("Anna")
    resume(anna)
    upgraded = [computers.new(other.name) for other in others]
    for other in upgraded:
        other.connect(anna)
        await_log(other)
    write(anna, "Outdated")
    for other in upgraded:
        await_page(other, "Outdated")
    anna.stop()
    return [anna, *upgraded]


@pytest.mark.parametrize("is_passed_by_member", [False, True])
def test_who_knows_of_a_removal_writes_nothing_for_the_removed(
    computers: Computers, is_passed_by_member: bool
) -> None:
    bruno, chiara = computers.old("Bruno"), computers.old("Chiara")
    others = [computers.old("Dario"), chiara] if is_passed_by_member else [chiara]
    anna, *others = convert_with_removed_member(computers, bruno, *others)
    bruno, chiara = computers.new("Bruno"), others[-1]
    bruno.connect(others[0])
    if is_passed_by_member:
        await_log(bruno)
        refusal = bruno.run("publish", "-", "--to", "aero", text="# Leak").stderr
        assert "Chiara" in refusal and "Anna" in refusal
        assert "Chiara" in bruno.pkn("team", "show", "aero")["waiting"]
    else:
        # A command that changes the team first waits until the connected members have pulled its log.
        chiara.run("team", "leave", "aero", "--dry-run")
        write(bruno, "Meanwhile")
        assert lacks_newest_key(chiara, bruno)

    anna.start().connect(bruno)
    for computer in (anna, bruno):
        await_members(computer, "Bruno", *(other.name for other in others[:-1]))
    await_page(bruno, "Outdated")
    write(bruno, "Afterwards")
    for title in ("Secret", "Afterwards"):
        await_page(anna, title)
    assert lacks_newest_key(chiara, bruno)


@pytest.mark.parametrize(("both_convert", "options"), [(False, ["--past"]), (True, ["--past"]), (True, [])])
def test_a_member_who_was_added_again_stays(
    computers: Computers, both_convert: bool, options: list[str]
) -> None:
    desk, bruno = computers.old("Anna"), computers.old("Bruno")
    desk.trust(bruno)
    bruno.trust(desk)
    found(desk, bruno)
    laptop = pair_laptop(computers, desk)
    desk.pkn("team", "remove", "aero", "Bruno", "--yes")
    write(desk, "Secret")
    await_page(laptop, "Secret")
    laptop.stop()
    bruno.stop()
    desk.pkn("team", "add", "aero", "Bruno", *options)
    desk.stop()

    laptop = computers.new("Laptop")
    link_of(laptop)
    if both_convert:
        laptop.stop()
        desk = computers.new("Anna")
        link_of(desk)
        laptop.start()
    else:
        desk = computers.new("Anna")
    desk.connect(laptop)
    write(laptop, "Converted")
    await_page(desk, "Converted")
    for computer in (laptop, desk):
        await_members(computer, "Bruno")
    bruno = computers.new("Bruno")
    bruno.connect(laptop)
    write(laptop, "Afterwards")
    await_page(bruno, "Afterwards")
    assert members(desk) == members(laptop) == {"Bruno"}
    assert has_page(bruno, "Handbook") and (options or not has_page(bruno, "Secret"))


@pytest.mark.parametrize("upgrades_apart", [False, True])
def test_the_founders_other_computer_keeps_its_say(computers: Computers, upgrades_apart: bool) -> None:
    desk, bruno, chiara = map(computers.old, ("Anna", "Bruno", "Chiara"))
    found(desk, bruno, chiara)
    laptop = pair_laptop(computers, desk)
    laptop.stop()
    chiara.stop()
    desk, bruno = computers.upgrade(desk), computers.upgrade(bruno)
    desk.connect(bruno)
    await_log(bruno)
    desk.stop()
    bruno.stop()

    laptop.start().pkn("team", "remove", "aero", "Chiara", "--yes")
    write(laptop, "Secret")
    laptop = computers.upgrade(laptop)
    if upgrades_apart:
        link_of(laptop)
    desk.start().connect(laptop)
    bruno.start().connect(desk)
    await_page(bruno, "Secret")
    for computer in (desk, laptop, bruno):
        await_members(computer, "Bruno")
    write(bruno, "Answer")
    await_page(laptop, "Answer")
    assert lacks_newest_key(chiara, bruno)


def test_a_link_of_the_other_computer_outlasts_the_conversion(computers: Computers) -> None:
    desk, bruno = computers.old("Anna"), computers.new("Bruno")
    found(desk)
    laptop = pair_laptop(computers, desk)
    link = link_of(laptop)
    address = laptop.address
    laptop.stop()
    desk = computers.upgrade(desk)
    link_of(desk)
    laptop = computers.start(Node("Laptop", computers.folder, listen=address))
    desk.connect(laptop)
    wait_for("all links", lambda: laptop.pkn("team", "show", "aero")["links"] == 3)
    bruno.pkn("join", link)
    await_page(bruno, "Handbook")


def test_a_repair_that_loses_the_log_does_not_go_back_to_the_rosters(computers: Computers) -> None:
    anna, bruno, chiara = map(computers.old, ("Anna", "Bruno", "Chiara"))
    found(anna, bruno, chiara)
    chiara.stop()
    anna, bruno = computers.upgrade(anna), computers.upgrade(bruno)
    anna.connect(bruno)
    anna.pkn("team", "remove", "aero", "Chiara", "--yes")
    anna.pkn("team", "role", "aero", "Bruno", "admin", "--yes")
    wait_for("the second admin", lambda: bruno.pkn("team", "show", "aero")["admin"])
    bruno.stop()

    lose_log(anna)
    assert "lacks the latest changes" in anna.run("team", "remove", "aero", "Bruno", "--yes").stderr
    assert anna.run("publish", "-", "--to", "aero", text="# Leak").returncode != 0
    assert "a team that you founded" in anna.run("team", "new", "aero").stderr
    bruno.start().connect(anna)
    await_members(anna, "Bruno")
    assert anna.pkn("team", "show", "aero")["members"][0]["admin"]


def test_a_log_from_before_the_upgrade_is_missed_too(computers: Computers) -> None:
    anna, bruno = computers.old("Anna"), computers.old("Bruno")
    found(anna, bruno)
    anna.pkn("team", "role", "aero", "Bruno", "admin", "--yes")
    bruno.stop()
    anna = computers.upgrade(anna)
    lose_log(anna)
    assert "lacks the latest changes" in anna.run("team", "show", "aero").stderr


def test_a_lost_continuation_does_not_go_back_to_the_rosters(computers: Computers) -> None:
    anna, bruno = computers.old("Anna"), computers.old("Bruno")
    found(anna, bruno)
    anna.stop()
    bruno = computers.upgrade(bruno)
    bruno.pkn("team", "continue", "aero", "--yes")
    lose_log(bruno)
    assert "lacks the latest changes" in bruno.run("team", "show", "aero").stderr
    assert bruno.run("publish", "-", "--to", "aero", text="# Leak").returncode != 0


@pytest.mark.parametrize("had_upgraded", [False, True])
def test_a_recovered_founder_shuts_her_lost_computer_out(computers: Computers, had_upgraded: bool) -> None:
    lost, bruno = computers.old("Anna"), computers.old("Bruno")
    lost.trust(bruno)
    bruno.trust(lost)
    found(lost, bruno)
    bruno = computers.upgrade(bruno)
    if had_upgraded:
        lost = computers.upgrade(lost)
        lost.connect(bruno)
        await_log(bruno)
    words = str(lost.control.json(RECOVERY_WORDS, RecoveryWordsRequest())["words"])
    device = lost.pkn("status")["device"]
    lost.stop()

    computers.set_up(Node("New", computers.folder), "--recover", text=words)
    anna = computers.new("New")
    anna.connect(bruno)
    await_page(anna, "Handbook")
    anna.pkn("device", "remove", device, "--yes", text=words)
    await_log(bruno)
    anna.publish("# Afterwards\n\nAll about it.", "--to", "aero", "--yes")
    await_page(bruno, "Afterwards")
    resume(anna)
    assert members(anna) == members(bruno) == {"Bruno"}
    assert lacks_newest_key(lost, anna)


def test_a_person_who_was_removed_twice_can_be_added_again(computers: Computers) -> None:
    anna, bruno = computers.old("Anna"), computers.old("Bruno")
    anna.trust(bruno)
    bruno.trust(anna)
    found(anna, bruno)
    for _ in range(2):
        anna.pkn("team", "remove", "aero", bruno.id, "--yes")
    anna, bruno = computers.upgrade(anna), computers.upgrade(bruno)
    anna.connect(bruno)
    anna.pkn("team", "add", "aero", "Bruno")
    for writer, reader, title in ((anna, bruno, "Welcome"), (bruno, anna, "Thanks")):
        write(writer, title)
        await_page(reader, title)


def test_a_page_of_a_team_that_the_old_release_deleted_stays_out_of_its_namesake(
    computers: Computers,
) -> None:
    anna = computers.old("Anna")
    found(anna)
    anna.pkn("team", "delete", "aero", "--yes")
    anna.pkn("team", "new", "aero")
    write(anna, "Again")
    anna = computers.upgrade(anna)
    assert "an earlier team of this name" in anna.run("edit", "Handbook", "--title", "Rules").stderr
    anna.pkn("edit", "Again", "--title", "Rules")
