"""Admins, writers and readers on real daemons."""

from collections.abc import Iterator
from contextlib import AsyncExitStack, contextmanager
from pathlib import Path
from unittest.mock import patch

import pytest

from pkn_protocol.control.circles import Circle, CircleRequest
from pkn_protocol.control.invitations import InviteRequest
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.control.roles import RoleRequest
from pkn_protocol.records.ids import parse_cid
from pkn_protocol.records.model import Retraction
from pknd.social.circles.control.roles import RoleCommands
from tests.support.authoring import refused, seen, text_of
from tests.support.forging import write_record
from tests.support.homes import back_up, go_back
from tests.support.inside import Inside
from tests.support.machines import another_machine, befriend, meet, write
from tests.support.machines import join as join_device
from tests.support.office import circles, join, open_office
from tests.support.page import browser_of
from tests.support.settling import settle
from tests.support.titles import titles
from tests.support.wiki import CIRCLE, Member, change, page, wiki


async def set_role(admin: Inside, person: str, role: str, *, yes: bool = False) -> Circle:
    service = RoleCommands(admin.env, admin.daemon.social.people, circles(admin))
    changed = await service.set_role(CIRCLE, RoleRequest(person, role, yes))
    await settle()
    return changed


async def roles(at: Inside, circle: str = CIRCLE) -> dict[str, str]:
    shown = await circles(at).circle(circle)
    return {
        one.name: "admin" if one.admin else "reader" if one.reader else "writer"
        for one in (shown.owner, *shown.members)
    }


@contextmanager
def changed_program() -> Iterator[None]:
    """Take away the refusal of a reader's own machine."""
    with patch("pknd.social.circles.members.read_only.readers_of", lambda _: frozenset()):
        yield


@pytest.mark.slow
async def test_a_reader_comments_and_suggests_and_no_machine_shows_their_changes(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Anna", "Bruno", "Dario") as (anna, bruno, dario), AsyncExitStack() as stack:
        items, remarks = dario.daemon.items.service, dario.daemon.items.remarks
        rota, fax = await page(anna, "# Rota\n\nMonday.\n"), await page(anna, "# Fax\n\nCellar.\n")
        own = await page(dario, "# Wifi\n\nUpstairs.\n")
        await set_role(anna, "Dario", "reader")
        assert await roles(bruno) == {"Anna": "admin", "Bruno": "writer", "Dario": "reader"}
        assert "already a reader" in await refused(set_role(anna, "Dario", "reader"), "conflict")
        await refused(set_role(dario, "Dario", "writer"), "not-yours")

        for act in (
            items.publish(PublishRequest(text="# New", audience=CIRCLE)),
            items.edit(rota, EditRequest(text="# Rota\n\nNever.\n")),
            items.edit(own, EditRequest(folder="it")),
            items.retract(fax, trash=True),
            items.retract(own),
        ):
            assert "you are a reader in aero" in await refused(act, "not-yours")
        rash = await remarks.comment(rota, CommentRequest("Rash words."))
        await remarks.comment(rota, CommentRequest("Why Monday?"))
        await remarks.rate(rota, 2)
        suggested = await items.edit(own, EditRequest(text="# Wifi\n\nDownstairs.\n", suggest=True))
        await settle()
        await items.retract(rash.id)
        await settle()
        assert (await seen(anna.daemon, own)).comments[0].id == suggested.id

        with changed_program():
            await change(dario, rota, "Monday", "Never")
            await write(dario, "Spam", CIRCLE)
            await items.edit(own, EditRequest(folder="it"))
            await items.retract(fax, trash=True)
            [audience] = dario.daemon.social.people.view.circles
            await write_record(
                dario.daemon, "retraction", Retraction(), audience=audience, item=parse_cid(own)
            )
        await settle()

        async def is_unharmed(at: Inside) -> None:
            assert titles(at) == {"Rota", "Fax", "Wifi"}, at.name
            shown = await seen(at.daemon, rota)
            assert "Monday" in (shown.text or "") and [one.text for one in shown.comments] == ["Why Monday?"]
            assert (await seen(at.daemon, fax)).trashed is None
            assert (await seen(at.daemon, own)).folder != "/it"

        newcomers = [Member(name, tmp_path) for name in ("Elena", "Farid")]
        for one in newcomers:
            stack.push_async_callback(one.stop)
            await one.start()
            await befriend(anna, one)
            await circles(anna).add(CIRCLE, CircleRequest((one.name,), past=one.name == "Elena"))
        await settle()
        elena, farid = newcomers
        with changed_program():
            await write(dario, "More spam", CIRCLE)
        await settle()
        for one in (anna, bruno, dario, elena):
            await is_unharmed(one)
        assert not titles(farid)
        for one in (anna, dario):
            assert "circle-withheld" in [alert.code for alert in await one.daemon.frontends.report.alerts()]
        assert "6 pending changes" in await refused(set_role(anna, "Dario", "writer"), "unconfirmed")

        await circles(anna).remove(CIRCLE, CircleRequest(("Dario",)))
        await settle()
        for one in (anna, bruno, elena):
            await is_unharmed(one)


@pytest.mark.slow
async def test_an_offline_edit_waits_for_an_admin_and_a_writer_gets_everything_back(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Anna", "Bruno", "Dario") as (anna, bruno, dario):
        rota = await page(anna, "# Rota\n\nMonday.\n")
        await dario.stop()
        await set_role(anna, "Dario", "reader")
        for one in (anna, bruno):
            await one.stop()
        await dario.start()
        await change(dario, rota, "Monday", "Friday")
        for one in (anna, bruno):
            await one.start()
        for one in (bruno, dario):
            await meet(one, anna)
        await settle()
        assert {await text_of(one.daemon, rota) for one in (anna, bruno, dario)} == {"# Rota\n\nMonday.\n"}
        await circles(anna).accept_pending(CIRCLE, CircleRequest(("Dario",)))
        await settle()
        assert {await text_of(one.daemon, rota) for one in (anna, bruno, dario)} == {"# Rota\n\nFriday.\n"}

        with changed_program():
            await write(dario, "Plans", CIRCLE)
        await settle()
        assert titles(bruno) == {"Rota"}
        await set_role(anna, "Dario", "writer", yes=True)
        await change(dario, rota, "Friday", "Sunday")
        await settle()
        assert titles(bruno) == {"Rota", "Plans"} and "Sunday" in (await text_of(bruno.daemon, rota) or "")


@pytest.mark.slow
@pytest.mark.parametrize("is_removed", [True, False])
async def test_a_former_reader_alone_sees_his_withheld_work(tmp_path: Path, is_removed: bool) -> None:
    async with wiki(tmp_path, "Anna", "Dario") as (anna, dario):
        await dario.stop()
        await set_role(anna, "Dario", "reader")
        await anna.stop()
        await dario.start()
        plans = await page(dario, "# Plans\n\nA second pump.\n")
        await anna.start()
        await meet(dario, anna)
        await settle()
        assert not titles(dario)

        if is_removed:
            await circles(anna).remove(CIRCLE, CircleRequest(("Dario",)))
        else:
            await circles(dario).leave(CIRCLE, CircleRequest(yes=True))
        await settle()
        assert titles(dario) == {"Plans"} and not titles(anna)
        assert "A second pump." in str(await text_of(dario.daemon, plans))

        await circles(anna).add(CIRCLE, CircleRequest(("Dario",), past=True))
        await settle()
        if not is_removed:
            await circles(dario).join(CIRCLE)
            await settle()
        assert not titles(dario) and not titles(anna)


@pytest.mark.slow
async def test_a_demoted_admin_keeps_the_past_and_a_link_admits_readers(tmp_path: Path) -> None:
    async with open_office(tmp_path) as office:
        anna, bruno, chiara, dario = office.people
        note = await page(chiara, "# Rota\n\nMonday.\n", Kind.NOTE)
        await change(bruno, note, "Monday", "Friday")
        await circles(anna).create("leads", CircleRequest(("Bruno",), team=CIRCLE))
        await settle()
        assert "your own role" in await refused(set_role(bruno, "Bruno", "writer"), "conflict")
        assert "no longer be an admin" in await refused(set_role(anna, "Bruno", "writer"), "unconfirmed")
        said = (await set_role(anna, "Bruno", "writer", yes=True)).warnings
        assert any("links no longer work" in one for one in said) and any("leads" in one for one in said)
        assert (await roles(bruno, "leads"))["Bruno"] == (await roles(chiara))["Bruno"] == "writer"
        await write(anna, "Later", CIRCLE)
        await settle()
        assert titles(bruno) == {"Handbook", "Rota", "Later"}
        assert "Friday" in (await text_of(chiara.daemon, note) or "")
        await refused(change(bruno, note, "Friday", "Never"), "not-yours")

        assert "can remove anybody" in await refused(set_role(anna, "Chiara", "admin"), "unconfirmed")
        await set_role(anna, "Chiara", "admin", yes=True)
        link = await chiara.daemon.network.invitations.invite(
            InviteRequest(circle=CIRCLE, uses=2, reader=True)
        )
        assert link.reader
        for one in (dario, bruno):
            await join(one, link.invitation)
        await settle()
        assert await roles(anna) == {"Anna": "admin", "Bruno": "writer", "Chiara": "admin", "Dario": "reader"}
        with changed_program():
            await write(dario, "Spam", CIRCLE)
        await settle()
        assert titles(dario) == titles(bruno) == {"Handbook", "Rota", "Later"}
        assert not (await circles(anna).revoke_links(CIRCLE)).links


@pytest.mark.slow
async def test_the_browser_changes_roles_and_offers_a_reader_no_edit(tmp_path: Path) -> None:
    async with (
        wiki(tmp_path, "Anna", "Dario") as (anna, dario),
        browser_of(anna.daemon) as admin,
        browser_of(dario.daemon) as reader,
    ):
        rota = await page(dario, "# Rota\n\nMonday.\n")
        base = " ".join((await seen(dario.daemon, rota)).shown)
        _, shown = await admin.send("/invitations", circle=CIRCLE, role="reader")
        assert "read and comment" in shown
        _, shown = await admin.send("/circles/role", name=CIRCLE, person="Dario", role="admin")
        assert "Go ahead?" in shown
        _, shown = await admin.send("/circles/role", name=CIRCLE, person="Dario", role="reader")
        assert '"reader" selected' in shown and '"Joins as">Reader' in shown
        await settle()

        circle, item = (
            (await reader.get(f"/circle?name={CIRCLE}"))[1],
            (await reader.get(f"/items/{rota}"))[1],
        )
        assert "You are a reader here" in circle and f"/items/{rota}/suggest" in item
        # The sidebar's "New page" leads to the reader's own notes.
        circle, item = (one.partition('<header class="bar">')[2] for one in (circle, item))
        for act in ("New page", "Ask a question", '/edit"', "/move", "/retract", "/erase", "/readers"):
            assert act not in circle + item, act
        assert "to-circle" not in (await reader.get(f"/write?to={CIRCLE}"))[1]
        typed = {"title": "Rota", "text": "# Rota\n\nFriday.\n", "base": base}
        status, form = await reader.send(f"/items/{rota}/edit", **typed)
        assert status == 422 and "a reader in aero" in form and "Friday." in form
        assert f'action="/items/{rota}/suggest"' in form
        assert (await reader.send(f"/items/{rota}/suggest", **typed))[0] == 200
        await settle()
        assert (await seen(anna.daemon, rota)).comments[0].suggestion is not None


@pytest.mark.slow
async def test_a_role_holds_on_a_second_machine_and_after_a_restore(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Anna", "Dario") as (anna, dario):
        rota = await page(anna, "# Rota\n\nMonday.\n")
        await back_up(dario)
        await set_role(anna, "Dario", "reader")

        laptop = another_machine(dario)
        await join_device(laptop, dario)
        async with laptop.running():
            await meet(laptop, dario)
            await meet(laptop, anna)
            await settle()
            assert "you are a reader" in await refused(write(laptop, "New", CIRCLE), "not-yours")

        # The restored machine believes in its earlier role.
        await anna.stop()
        await dario.stop()
        go_back(dario)
        await dario.start()
        await change(dario, rota, "Monday", "Never")
        await anna.start()
        await meet(dario, anna)
        await settle()
        for one in (anna, dario):
            assert (await roles(one))["Dario"] == "reader"
            assert "Monday" in str(await text_of(one.daemon, rota))
        await set_role(anna, "Dario", "writer", yes=True)
        assert "Never" in str(await text_of(dario.daemon, rota))
