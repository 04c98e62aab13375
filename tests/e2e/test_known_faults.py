"""Each fault under "Now and then" in docs/known-faults.md, as the user meets it, in the order of the rows."""

# ruff: noqa: F811
from __future__ import annotations

import asyncio
import re
import socket
from contextlib import AsyncExitStack, contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from pkn_protocol.control.invitations import JoinRequest
from pkn_protocol.invitations.invitation import Address
from pkn_protocol.invitations.text import read_invitation, write_invitation
from pkn_protocol.records.limits import LINKS
from tests.support import settling
from tests.support.apart import Apart, alerts, awake, visit
from tests.support.chain import (
    chain,  # noqa: F401
    found,
    listed,
    opened,
    publish,
    run,
    short_chain,  # noqa: F401
    without_leads,
)
from tests.support.harness import running, trust_each_other
from tests.support.inside_node import InsideNode, settle
from tests.support.known_faults import assert_cured, known_fault
from tests.support.long_texts import filler, import_files
from tests.support.machines import readable, write
from tests.support.proxy import running_proxy
from tests.support.slow_lines import FOUR_PINGS_SECONDS, slow_line
from tests.support.wiki import CIRCLE

slow = pytest.mark.slow
MANUAL = Path(__file__).parents[2] / "docs" / "known-faults.md"
PAGE = "# Autoclave\n\nFill it.\n\nClose it.\n\nHeat it.\n"
ROUND_TRIP_SECONDS = 2.0
"""A direct connection still works on such a line (tests/search/scenarios/test_slow_lines.py)."""


def test_each_row_has_a_test_and_each_test_a_row():
    table = MANUAL.read_text("utf-8").partition("## Now and then")[2].partition("\n## ")[0]
    rows = re.findall(r"^\| (.*?) \|", table, re.MULTILINE)[1:]
    marks = [mark for test in globals().values() for mark in getattr(test, "pytestmark", ())]
    beginnings = {mark.kwargs["reason"] for mark in marks if mark.name == "xfail"}
    assert [row for row in rows if not row.startswith(tuple(beginnings))] == []
    assert [words for words in beginnings if sum(row.startswith(words) for row in rows) != 1] == []


def shown(reader, item):
    """What `pkn show` prints, which may be its error."""
    done = reader.run("show", item)
    return done.stdout + done.stderr


def edit(writer, item, text):
    version = writer.pkn("edit", item, "-", text=text)["id"]
    settle()
    return version


@slow
@known_fault("After a page has moved to more readers")
def test_an_offline_edit_does_not_bring_a_moved_page_back(short_chain):
    anna, carla, bea = short_chain
    carla.pkn("team", "new", "aero", "Anna", "Bea")
    settle()
    for member in anna, bea:
        member.pkn("team", "join", "aero")
    item = carla.publish(PAGE, "--to", "aero", "--kind", "page")
    settle()
    carla.stop()
    bea.connect(anna)
    edit(bea, item, PAGE.replace("Fill", "Load"))
    assert "Load" in shown(anna, item)
    bea.stop()
    anna.stop()
    carla.start().pkn("move", item, "--to", "public", "--yes")
    anna.start().connect(carla)
    settle()
    audiences = [page["audience"] for page in anna.pkn("list")["items"]]
    assert "public" in audiences
    assert_cured(audiences == ["public"], audiences)


@slow
@known_fault("Members miss a mailbox's new place")
@pytest.mark.parametrize("way", ["after --off", "while unreachable"])
async def test_members_learn_of_a_mailboxes_new_place(tmp_path, way):
    team = Apart(tmp_path, "Anna", "Bruno")
    anna, bruno = await team.found()
    await visit(anna, bruno)
    (new := tmp_path / "new").mkdir()
    if way == "while unreachable":
        team.drive.rename(tmp_path / "away")
    async with awake(anna) as daemon:
        if way == "after --off":
            await daemon.network.mailboxes.turn_off(CIRCLE)
        await daemon.network.mailboxes.use(CIRCLE, str(new), yes=True)
        await write(anna, "Hangar", CIRCLE)
        await settling.settle(70)
    assert list(new.glob("*/pack-*"))
    if way == "while unreachable":
        (tmp_path / "away").rename(team.drive)
    await visit(anna, seconds=70)
    async with awake(bruno) as daemon:
        codes = await alerts(daemon)
    assert_cured({"mailbox-unconfirmed", "mailbox-unnamed"} & set(codes), codes)


@slow
@known_fault("pkn warns of a damaged mailbox file")
async def test_the_warning_ends_when_a_damaged_files_pages_are_posted_again(tmp_path):
    team = Apart(tmp_path, "Anna", "Bruno")
    anna, bruno = await team.found()
    async with awake(anna):
        await write(anna, "Handbook", CIRCLE)
    [pack] = team.files("pack")
    # A file that keeps its size is replaced, and then deleted.
    pack.write_bytes(pack.read_bytes()[:-9])
    for person in bruno, bruno, anna, anna, bruno:
        await visit(person, seconds=70)
        team.skip(hours=2)
    async with awake(bruno) as daemon:
        assert readable(bruno) == {"Handbook"}
        codes = await alerts(daemon)
    assert_cured("mailbox-damaged" not in codes, codes)


@slow
@known_fault("A link to one version of a note")
def test_a_link_to_a_far_notes_version_outlasts_an_edit(chain):
    anna, _, _, dora = chain
    item = publish(dora)
    version = edit(dora, item, PAGE)
    opened(anna)
    assert "Fill it" in shown(anna, f"pkn:{version}")
    edit(dora, item, PAGE.replace("Fill", "Load"))
    assert "Load it" in shown(anna, item)
    text = shown(anna, f"pkn:{version}")
    assert_cured("Fill it" in text, text)


@slow
@known_fault("A link in a friend's text does not open")
def test_a_link_opens_although_the_friend_lacks_the_note(chain):
    anna, carla, bea, dora = chain
    without_leads(bea)
    item = publish(dora)
    note = publish(carla, f"# Kitchen\n\nDora has sent me [this](pkn:{item}).\n")
    assert item in shown(anna, note)
    text = shown(anna, item)
    assert_cured("vinegar" in text, text)


@slow
@known_fault("A link in a friend's text does not open")
def test_the_last_of_many_links_opens(short_chain):
    anna, carla, bea = short_chain
    without_leads(carla)
    import_files(
        bea, {f"{number}.md": f"# Tool {number}\n\nOil it.\n" for number in range(LINKS + 1)}, "public"
    )
    settle()
    items = [tool["item"] for tool in bea.pkn("list", "--limit", "100")["items"]]
    publish(carla, "# Tools\n\n" + "\n".join(f"- [Tool](pkn:{item})" for item in items))
    assert "Oil it" in shown(anna, items[LINKS - 1])
    text = shown(anna, items[LINKS])
    assert_cured("Oil it" in text, text)


@slow
@known_fault("An HTML file whose text is not on your computer")
def test_a_far_html_file_is_not_found_by_its_script(short_chain):
    anna, carla, bea = short_chain
    anna.pkn("config", "set", "lead_texts", "false")
    page = "<html><title>Kiln</title><script>var carousel;</script><p>Fire it slowly.</p></html>"
    import_files(bea, {"kiln.html": page}, "public")
    settle()
    carla.stop()
    assert found(anna, "slowly") == ["Kiln"] and found(bea, "carousel") == []
    titles = found(anna, "carousel")
    assert_cured(titles == [], titles)


@slow
@known_fault("Edits of a page from beyond your friends do not merge")
def test_edits_of_a_far_page_merge_when_they_are_many_versions_apart(chain):
    anna, carla, bea, dora = chain
    item = publish(dora, PAGE, "--kind", "page")
    dora.stop()
    edit(bea, item, PAGE.replace("Fill", "Load"))
    bea.stop()
    dora.start()
    for number in range(34):
        dora.pkn("edit", item, "--append", f"Step {number}.")
    bea.start().connect(dora)
    bea.connect(carla)
    settle()
    merged = bea.pkn("show", item)["text"]
    assert "Load" in merged and "Step 0" in merged
    text = opened(anna)["text"]
    assert_cured(text == merged, text)


@slow
@known_fault("Your and your friends' versions of such a page")
def test_a_readers_version_goes_with_a_far_page(chain):
    anna, _, bea, dora = chain
    without_leads(bea)
    item = publish(dora, PAGE, "--kind", "page")
    edit(dora, item, f"{PAGE}\nWait.\n")
    # The first version would prove who may delete the page.
    dora.pkn("history", item, "--drop-old", "--yes")
    settle()
    opened(anna)
    edit(anna, item, PAGE.replace("Fill", "Load"))
    dora.pkn("retract", item, "--yes")
    settle()
    assert listed(bea) == []
    text = shown(anna, item)
    assert_cured("Close it" not in text and listed(anna) == [], text)


@slow
@known_fault("An edited note from three steps away")
def test_an_edited_far_note_stays_readable_when_the_friend_leaves(chain):
    anna, carla, _, dora = chain
    text = f"# Autoclave\n\n{filler(20)}\n\nRinse it at the end.\n"
    item = publish(dora, text)
    assert opened(anna)["text"] == text
    edit(dora, item, text.replace("Rinse", "Dry"))
    [hit] = anna.query("autoclave", "--timeout", "30")
    carla.stop()
    settle()
    page = shown(anna, hit["item"])
    assert_cured("it at the end" in page, page)


@contextmanager
def proxy_beside_daemons():
    stack = AsyncExitStack()
    try:
        yield run(stack.enter_async_context(running_proxy()))
    finally:
        run(stack.aclose())


def befriend_over(line, friend, *people):
    for person in people:
        # Otherwise they would meet on loopback.
        person.pkn("config", "set", "reach", "relayed")
        trust_each_other(person, friend)
        person.pkn("connect", line.address)
    line.round_trip = ROUND_TRIP_SECONDS
    settle(FOUR_PINGS_SECONDS)


def join(guest, invitation):
    """Join, while `settle` skips the line's delays. Return how far the guest has come after a minute."""

    async def join_and_wait():
        request = JoinRequest(write_invitation(invitation))
        joining = asyncio.create_task(guest.inside.daemon.network.joins.join(request))
        await settling.settle(60)
        return await joining

    return run(join_and_wait())


@slow
@known_fault("An introduction, or joining through a friend or a proxy")
def test_a_friend_introduces_over_a_slow_line(tmp_path):
    anna, carla, bea = (InsideNode(name, tmp_path) for name in ("Anna", "Carla", "Bea"))
    with running(anna, carla, bea), slow_line(carla, anna, carla, bea) as line:
        befriend_over(line, carla, anna, bea)
        assert anna.online() == bea.online() == 1
        trust_each_other(anna, bea)
        settle(60)
        assert_cured(anna.online() == 2, anna.run("peers").stdout)


@slow
@known_fault("An introduction, or joining through a friend or a proxy")
def test_a_guest_joins_through_a_friend_over_a_slow_line(tmp_path):
    anna, carla, bea = (InsideNode(name, tmp_path) for name in ("Anna", "Carla", "Bea"))
    with running(anna, carla, bea), slow_line(carla, anna, carla, bea) as line:
        befriend_over(line, carla, anna, bea)
        invitation = read_invitation(bea.pkn("invite")["invitation"])
        settle(10)
        # The guest is in another network, where Bea's address leads to her own computer.
        own_address = Address("127.0.0.1", anna.inside.daemon.network.channel.port)
        joining = join(anna, replace(invitation, addresses=(own_address,)))
        assert_cured(anna.online() == 2, joining)


@slow
@known_fault("An introduction, or joining through a friend or a proxy")
def test_a_guest_joins_through_a_proxy_over_a_slow_line(tmp_path, monkeypatch):
    resolve = socket.getaddrinfo

    def resolve_loopback(host, *more, **named):
        """Only the proxy knows Bea's name, and no question leaves this machine."""
        if host != "127.0.0.1":
            raise socket.gaierror(socket.EAI_NONAME, "unknown")
        return resolve(host, *more, **named)

    monkeypatch.setattr(socket, "getaddrinfo", resolve_loopback)
    anna, bea = InsideNode("Anna", tmp_path), InsideNode("Bea", tmp_path)
    with running(anna, bea), proxy_beside_daemons() as proxy, slow_line(proxy, anna, bea) as line:
        line.round_trip = ROUND_TRIP_SECONDS
        anna.pkn("config", "set", "proxy", proxy.url("socks5").replace(proxy.address, line.address))
        invitation = read_invitation(bea.pkn("invite")["invitation"])
        address = Address("bea.example", bea.inside.daemon.network.channel.port)
        joining = join(anna, replace(invitation, addresses=(address,)))
        assert "bea.example" in proxy.names
        assert_cured(anna.online() == 1, joining)
