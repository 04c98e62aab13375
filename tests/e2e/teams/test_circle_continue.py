"""Members continue a circle whose admins have gone, or have emptied it."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from pathlib import Path

import pytest

from pkn_protocol.control.circles import Circle, CircleRequest
from pkn_protocol.control.invitations import InviteRequest, JoinRequest
from pkn_protocol.control.items import EditRequest, PublishRequest, RetractOptions
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.pages import MergeRequest
from pkn_protocol.control.work import RetractRequest, RetractSummary
from pknd.base.errors import DomainError
from pknd.storage.store.social.teams import continuations
from tests.support.authoring import text_of
from tests.support.inside import Inside
from tests.support.machines import another_machine, join, key, meet, readable, write
from tests.support.settling import settle
from tests.support.sharing import keep_up, keys_at, rows
from tests.support.titles import titles
from tests.support.wiki import unaware_of, wiki

pytestmark = pytest.mark.slow

YES = CircleRequest(yes=True)
QUESTION = "Bruno continues aero; admins now: Anna; admins afterwards: Bruno; added: nobody; dropped: Anna"
Team = tuple[Inside, Inside, Inside, str, AsyncExitStack]


async def admit(admin: Inside, *guests: Inside, yes: bool = False) -> None:
    link = await admin.daemon.network.invitations.invite(InviteRequest(circle="aero", uses=len(guests)))
    for one in guests:
        assert (await one.daemon.network.joins.join(JoinRequest(link.invitation, yes=yes))).circle


async def aero(person: Inside) -> Circle:
    return await person.daemon.social.circles.circle("aero")


def is_offered(person: Inside) -> bool:
    return bool(person.env.store.read_blocking(continuations))


def size(person: Inside) -> int:
    return sum(len(circle.people) for circle in person.daemon.social.people.view.circles.values())


@pytest.fixture
async def team(tmp_path: Path) -> AsyncIterator[Team]:
    """Anna's circle with Bruno and Chiara, her page in it, and the means to stop her daemon."""
    anna, bruno, chiara = (Inside(name, tmp_path) for name in ("Anna", "Bruno", "Chiara"))
    async with AsyncExitStack() as annas, bruno.running(), chiara.running():
        a = await annas.enter_async_context(anna.running())
        await a.social.circles.create("aero", CircleRequest())
        page = await a.items.service.publish(
            PublishRequest(text="# Handbook", audience="aero", kind=Kind.PAGE)
        )
        await admit(anna, bruno, chiara)
        await meet(bruno, chiara)
        await settle()
        assert size(bruno) == size(chiara) == 3
        for one in (bruno, chiara):
            assert "Handbook" in readable(one)
        yield anna, bruno, chiara, page.item, annas


async def test_a_circle_goes_on_without_its_owner_and_a_newcomer_edits_her_page(
    team: Team, tmp_path: Path
) -> None:
    anna, bruno, chiara, page, annas = team
    with pytest.raises(DomainError, match="admin of aero is online"):
        await bruno.daemon.social.circles.continue_circle("aero", CircleRequest())
    await annas.aclose()
    await settle()
    assert [*bruno.daemon.network.channel.connections] == [chiara.env.keys.device]
    continued = await bruno.daemon.social.circles.continue_circle("aero", CircleRequest())
    assert (continued.admin, [one.name for one in continued.members]) == (True, ["Chiara"])
    await write(bruno, "Plans", "aero")
    await write(chiara, "Meanwhile", "aero")
    await settle()
    assert "Meanwhile" in readable(bruno)
    assert is_offered(chiara)
    assert [one.code for one in await chiara.daemon.network.mirror.alerts()] == ["circle-continued"]
    assert (await aero(chiara)).owner.name == "Anna"
    with pytest.raises(DomainError, match="Bruno already continued"):
        await chiara.daemon.social.circles.continue_circle("aero", CircleRequest())
    with pytest.raises(DomainError, match=QUESTION):
        await chiara.daemon.social.circles.join("aero")
    with pytest.raises(DomainError, match=QUESTION):
        await chiara.daemon.social.circles.join("Bruno/aero", CircleRequest(ask=True))
    with pytest.raises(DomainError, match=QUESTION):
        await admit(bruno, chiara)
    assert (await aero(chiara)).owner.name == "Anna"
    assert (await chiara.daemon.social.circles.join("aero", YES)).owner.name == "Bruno"
    await settle()
    assert "Plans" in readable(chiara)
    assert not await chiara.daemon.network.mirror.alerts()

    nadia, laptop = Inside("Nadia", tmp_path), another_machine(chiara)
    await join(laptop, chiara)
    async with nadia.running() as n, laptop.running(), anna.running():
        await meet(anna, chiara)
        await admit(bruno, nadia)
        await settle()
        assert {"Handbook", "Plans", "Meanwhile"} <= readable(nadia)
        await n.items.service.edit(page, EditRequest(text="# Manual"))
        await settle()
        assert (
            titles(bruno)
            == titles(chiara)
            == titles(nadia)
            == titles(laptop)
            == {"Manual", "Plans", "Meanwhile"}
        )
        assert not titles(anna) & {"Manual", "Plans"}
        with pytest.raises(DomainError, match="made aero; admins now: Bruno; admins afterwards: Anna"):
            await admit(anna, chiara)
        assert keys_at(nadia) - keys_at(anna)
        await bruno.daemon.social.circles.add("aero", CircleRequest((key(anna),), past=True))
        await meet(anna, bruno)
        await settle()
        assert is_offered(anna)
        await anna.daemon.social.circles.join("Bruno/aero")
        await settle()
        assert {"Manual", "Plans"} <= readable(anna)
        await keep_up(nadia, 365)
        assert (await n.items.service.show(page, fetch=False, timeout_s=1)).versions == 2


async def test_removed_members_continue_a_circle_that_an_admin_has_emptied(team: Team) -> None:
    anna, bruno, chiara, _, _ = team
    await anna.daemon.social.circles.promote("aero", CircleRequest(("Bruno",)))
    await bruno.daemon.social.circles.remove("aero", CircleRequest(("Chiara", "Anna"), yes=True))
    await settle()
    assert size(anna) == size(chiara) == 0
    with pytest.raises(DomainError, match=r"dropped: Bruno.*stay out unless you name them too: Chiara"):
        await anna.daemon.social.circles.continue_circle("aero", CircleRequest(ask=True))
    await anna.daemon.social.circles.continue_circle("aero", CircleRequest((key(chiara),)))
    await admit(anna, chiara, yes=True)
    await write(chiara, "Again", "aero")
    await settle()
    assert titles(anna) == titles(chiara) == {"Handbook", "Again"}
    assert titles(bruno) == {"Handbook"}


async def test_a_removed_member_lures_nobody_out_of_a_sound_circle(team: Team) -> None:
    anna, bruno, chiara, _, _ = team
    await anna.daemon.social.circles.remove("aero", CircleRequest(("Bruno",)))
    await settle()
    assert size(bruno) == 0
    assert size(chiara) == 2
    await bruno.daemon.social.circles.continue_circle("aero", YES)
    await meet(bruno, chiara)
    await settle()
    assert is_offered(chiara)
    with pytest.raises(DomainError, match=r"added: Bruno; dropped: Anna"):
        await admit(bruno, chiara)
    shown = await chiara.daemon.social.circles.join("aero")
    assert (shown.owner.name, shown.continuations) == ("Anna", ())


async def test_a_member_declines_comes_along_and_goes_back_and_gains_no_past(
    team: Team, tmp_path: Path
) -> None:
    anna, bruno, _, _, _ = team
    dario = Inside("Dario", tmp_path)
    async with dario.running() as d:
        await d.social.people.trust(key(anna), petname="Anna")
        await meet(dario, anna)
        await anna.daemon.social.circles.add("aero", CircleRequest((key(dario),)))
        await settle()
        assert size(bruno) == size(dario) == 4
        await bruno.daemon.social.circles.continue_circle("aero", YES)
        await settle()
        assert is_offered(dario)
        await d.social.circles.leave((await aero(dario)).continuations[0].name)
        assert ((await aero(dario)).joined, (await aero(dario)).continuations) == (True, ())
        await d.social.circles.join("Bruno/aero")
        plans = await write(dario, "Plans", "aero")
        await settle()
        assert titles(dario) == {"Plans"} and "Plans" in titles(bruno)
        assert (await d.social.circles.join("Anna/aero")).owner.name == "Anna"
        with pytest.raises(DomainError, match="an earlier team of this name"):
            await d.items.service.edit(plans, EditRequest(title="Our plans"))
        await write(dario, "Back", "aero")
        await settle()
        assert titles(anna) == {"Handbook", "Back"}
        assert "Handbook" not in titles(dario)


async def test_a_continuation_edits_the_pages_from_before_it_but_no_later_ones(
    team: Team, tmp_path: Path
) -> None:
    anna, _, chiara, handbook, _ = team
    dario = Inside("Dario", tmp_path)
    async with dario.running() as d:
        await d.social.people.trust(key(anna), petname="Anna")
        await meet(dario, anna)
        await anna.daemon.social.circles.add("aero", CircleRequest((key(dario),)))
        await settle()
        await anna.daemon.social.circles.remove("aero", CircleRequest((key(dario),), yes=True))
        request = PublishRequest(text="# Secret", audience="aero", kind=Kind.PAGE)
        secret = (await anna.daemon.items.service.publish(request)).item
        await settle()
        await d.social.circles.continue_circle("aero", YES)
        await admit(dario, chiara, yes=True)
        await settle()
        # Dario has never had the handbook's key.
        await chiara.daemon.items.service.edit(handbook, EditRequest(title="Manual"))
        with pytest.raises(DomainError, match="an earlier team of this name"):
            await chiara.daemon.items.service.edit(secret, EditRequest(title="Our secret"))
        await settle()
        assert titles(dario) == {"Manual"}


@pytest.mark.parametrize("case", ["rival", "chain", "laptop"])
async def test_pages_from_before_the_founder_joined_stay_editable(
    team: Team, tmp_path: Path, case: str
) -> None:
    anna, bruno, chiara, _, annas = team
    request = PublishRequest(text="# Rules", audience="aero", kind=Kind.PAGE)
    page = (await chiara.daemon.items.service.publish(request)).item
    await settle()
    dario, laptop = Inside("Dario", tmp_path), another_machine(chiara)
    async with dario.running() as d, AsyncExitStack() as stack:
        admin = anna
        if case == "chain":
            await bruno.daemon.social.circles.continue_circle("aero", YES)
            await admit(bruno, chiara, yes=True)
            admin = bruno
        await d.social.people.trust(key(admin), petname=admin.name)
        await meet(dario, admin)
        await admin.daemon.social.circles.add("aero", CircleRequest((key(dario),)))
        await settle()
        await d.social.circles.join(f"{admin.name}/aero", YES)
        await settle()
        await annas.aclose()
        await d.social.circles.continue_circle("aero", YES)
        if case == "rival":
            await bruno.daemon.social.circles.continue_circle("aero", YES)
            await settle()
        await admit(dario, chiara, yes=True)
        await settle()
        editor = chiara
        if case == "laptop":
            await join(laptop, chiara)
            await stack.enter_async_context(laptop.running())
            await settle()
            editor = laptop
        await editor.daemon.items.service.edit(page, EditRequest(title="Manual"))
        await settle()
        assert titles(dario) == {"Manual"}
        if case == "chain":
            assert titles(chiara) == {"Handbook", "Manual"}


async def add_without_past(admin: Inside, newcomer: Inside) -> None:
    await newcomer.daemon.social.people.trust(key(admin), petname=admin.name)
    await meet(newcomer, admin)
    await admin.daemon.social.circles.add("aero", CircleRequest((key(newcomer),)))
    await settle()


@pytest.mark.parametrize(
    ("strict", "joins_first", "kept"),
    [(False, False, {"Early"}), (True, True, {"Early"}), (True, False, set())],
    ids=["ordinary", "strict", "strict before he joined"],
)
async def test_a_founder_without_the_past_keeps_a_former_members_work_but_accepts_none(
    tmp_path: Path, strict: bool, joins_first: bool, kept: set[str]
) -> None:
    dario = Inside("Dario", tmp_path)
    async with wiki(tmp_path, "Anna", "Bruno", "Chiara") as people, dario.running() as d:
        anna, bruno, chiara = people
        await write(bruno, "Early", "aero")
        await settle()
        if joins_first:
            await add_without_past(anna, dario)
        removal = anna.daemon.social.circles.remove(
            "aero", CircleRequest(("Bruno",), strict=strict, yes=True)
        )
        async with unaware_of(removal, people, bruno, chiara):
            # Only a strict removal withholds what is dated back.
            bruno.offset = -60_000 if strict else 1000
            await write(bruno, "Late", "aero")
            await meet(bruno, chiara)
            await settle()
        assert rows(chiara, "SELECT id FROM record WHERE kind = 'note' AND NOT understood")
        assert titles(chiara) == {"Early"}
        if not joins_first:
            dario.offset = anna.offset = 60_000
            await add_without_past(anna, dario)
        await anna.stop()
        await d.social.circles.continue_circle("aero", YES)
        await admit(dario, chiara, yes=True)
        await settle()
        assert titles(chiara) == kept


async def test_the_old_teams_later_edit_stays_out_of_a_continuation(team: Team) -> None:
    anna, bruno, chiara, handbook, _ = team
    items = chiara.daemon.items.service
    await anna.daemon.social.circles.remove("aero", CircleRequest(("Bruno",)))
    await settle()
    secret = await anna.daemon.items.service.edit(handbook, EditRequest(text="# Handbook\n\nSecret.\n"))
    await settle()
    await bruno.daemon.social.circles.continue_circle("aero", YES)
    await admit(bruno, chiara, yes=True)
    await settle()
    with pytest.raises(DomainError, match="an earlier team of this name"):
        await items.edit(handbook, EditRequest(text="# Handbook\n\nSecret.\n\nMore.\n", base=secret.id))
    with pytest.raises(DomainError, match="an earlier team of this name"):
        await items.edit(secret.id, EditRequest(restore=True))
    with pytest.raises(DomainError, match="an earlier team of this name"):
        await chiara.daemon.items.editing.merge(handbook, MergeRequest((secret.id,)), timeout_s=1)
    assert [version.hidden for version in (await items.history(handbook)).versions] == ["earlier-team", None]
    await items.edit(handbook, EditRequest(title="Manual"))
    await settle()
    assert titles(bruno) == titles(chiara) == {"Manual"}
    assert "Secret" not in str(await text_of(bruno.daemon, handbook))
    await chiara.daemon.social.circles.join("Anna/aero", YES)
    await settle()
    assert titles(chiara) == {"Handbook"}
    assert "Secret" in str(await text_of(chiara.daemon, handbook))


@pytest.mark.parametrize("was_linked", [True, False], ids=["off", "new"])
async def test_a_machine_that_missed_the_split_passes_on_no_later_edit(team: Team, was_linked: bool) -> None:
    anna, bruno, chiara, handbook, annas = team
    laptop = another_machine(chiara)
    if was_linked:
        await join(laptop, chiara)
        async with laptop.running():
            await settle()
    await anna.daemon.social.circles.remove("aero", CircleRequest(("Bruno",)))
    await anna.daemon.items.service.edit(handbook, EditRequest(text="# Handbook\n\nSecret.\n"))
    await settle()
    await annas.aclose()
    await bruno.daemon.social.circles.continue_circle("aero", YES)
    await admit(bruno, chiara, yes=True)
    await bruno.daemon.items.service.edit(handbook, EditRequest(text="# Handbook\n\nOurs.\n"))
    await settle()
    if not was_linked:
        await join(laptop, chiara)
    async with laptop.running():
        await settle()
        await laptop.daemon.items.service.edit(handbook, EditRequest(title="Manual"))
        await settle()
        assert await text_of(bruno.daemon, handbook) == "# Manual\n\nOurs.\n"


async def test_a_page_of_a_left_continuation_does_not_stop_an_erasure_of_words(team: Team) -> None:
    anna, bruno, chiara, _, _ = team
    items = bruno.daemon.items.service
    await bruno.daemon.social.circles.continue_circle("aero", YES)
    apart = await write(bruno, "Apart quokka", "aero")
    await bruno.daemon.social.circles.join("Anna/aero", YES)
    await anna.daemon.social.circles.promote("aero", CircleRequest(("Bruno",)))
    await write(bruno, "Router quokka", "aero")
    await settle()
    *_, done = [step async for step in items.retract_all(RetractRequest(words="quokka", circle="aero"))]
    assert isinstance(done, RetractSummary) and "erase it as a whole" in done.warnings[0]
    assert "Apart quokka" in titles(bruno)
    await items.deleting.delete_one(apart, RetractOptions(others=True))
    await settle()
    assert titles(bruno) == titles(chiara) == {"Handbook", "Router [erased]"}


async def test_joining_by_the_name_alone_prefers_the_circle_to_a_members_continuation(
    team: Team, tmp_path: Path
) -> None:
    anna, bruno, _, _, _ = team
    dario = Inside("Dario", tmp_path)
    async with dario.running() as d:
        await anna.daemon.social.circles.add("aero", CircleRequest((key(dario),), past=True))
        await meet(dario, anna)
        await settle()
        assert d.social.people.view.joinable_circles
        assert size(bruno) == 4
        await bruno.daemon.social.circles.continue_circle("aero", YES)
        await meet(dario, bruno)
        await settle()
        assert is_offered(dario)
        shown = await d.social.circles.join("aero")
        assert (shown.owner.id, shown.joined, len(shown.continuations)) == (key(anna), True, 1)


async def test_a_second_machine_follows_a_founder_who_joined_while_it_was_off(
    team: Team, tmp_path: Path
) -> None:
    _, _, chiara, _, annas = team
    nadia, laptop = Inside("Nadia", tmp_path), another_machine(chiara)
    await join(laptop, chiara)
    async with laptop.running():
        await settle()
        assert size(laptop) == 3
    await annas.aclose()
    await chiara.daemon.social.circles.continue_circle("aero", YES)
    async with nadia.running() as n:
        await admit(chiara, nadia)
        await n.social.circles.continue_circle("aero", CircleRequest(("Chiara",), yes=True))
        await admit(nadia, chiara, yes=True)
        await write(nadia, "Plans", "aero")
        await settle()
        assert "Plans" in readable(chiara)
        async with laptop.running():
            await settle()
            assert "Plans" in readable(laptop)
            assert (await aero(laptop)).owner.id == key(nadia)
