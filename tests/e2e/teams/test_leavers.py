"""Leaving a circle undoes nothing that was written before, and gives no right afterwards."""

from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.records.departures import departure_fields
from pkn_protocol.records.drops import drop_fields
from pkn_protocol.records.ids import parse_cid
from pkn_protocol.records.model import Item
from pknd.base.errors import DomainError
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.storage.store.records.lookup import get_record
from tests.support.forging import write_record
from tests.support.inside import Inside
from tests.support.machines import key, meet, write
from tests.support.office import circles, invite, join, open_office
from tests.support.page import browser_of
from tests.support.settling import settle
from tests.support.sharing import rows
from tests.support.titles import titles

pytestmark = pytest.mark.slow

COMMENTS = "SELECT id FROM record WHERE kind = 'comment'"


@pytest.mark.parametrize(("is_team", "strict"), [(False, False), (True, False), (True, True)])
async def test_an_admin_who_was_away_keeps_the_earlier_work_unless_strict(
    tmp_path: Path, is_team: bool, strict: bool
) -> None:
    async with open_office(tmp_path, admin=is_team, guest=False) as office:
        anna, bruno, chiara, _ = office.people
        await office.stop(anna)
        await write(chiara, "Before", "aero")
        await settle()
        await office.stop(bruno, chiara)
        await office.start(anna)
        async with browser_of(anna.daemon) as browser:
            form = {"name": "aero", "person": key(chiara), "strict": "yes" if strict else "no"}
            _, page = await browser.send("/circles/remove", **form)
            if strict:
                assert "may lack work of Chiara" in page and chiara in office.members(anna)
                _, page = await browser.send("/circles/remove", **form, sure="yes")
        assert "No member is connected" in page
        assert ("is hidden until an admin" if strict else "also if it reaches this computer later") in page
        await office.stop(anna)
        await office.start(bruno, chiara)
        await meet(chiara, bruno)
        await write(chiara, "After", "aero")
        await settle()
        await office.start(anna)
        await meet(anna, bruno)
        await settle()
        assert titles(anna) == titles(bruno) == ({"Handbook"} if strict else {"Handbook", "Before"})


async def test_a_former_admins_acts_keep_their_force_and_later_ones_gain_none(tmp_path: Path) -> None:
    async with open_office(tmp_path) as office:
        anna, bruno, chiara, dario = office.people
        note = await write(chiara, "Rota", "aero")
        other = await write(chiara, "Wifi", "aero")
        await settle()
        comment = await chiara.daemon.items.remarks.comment(note, CommentRequest("The key is 1234."))
        await settle()
        await bruno.daemon.items.service.edit(note, EditRequest(title="Duties"))
        await bruno.daemon.items.service.retract(comment.id, others=True)
        await settle()

        def assert_unchanged(*people: Inside) -> None:
            for one in people:
                assert titles(one) >= {"Handbook", "Duties", "Wifi"}, one.name
                assert not rows(one, COMMENTS)

        await circles(anna).remove("aero", CircleRequest(("Bruno",)))
        await settle()
        assert_unchanged(anna, chiara)
        await circles(anna).add("aero", CircleRequest((key(bruno),), past=True))
        await meet(bruno, anna)
        await circles(bruno).join("aero")
        await settle()
        assert_unchanged(anna, bruno, chiara)
        with pytest.raises(DomainError):
            await bruno.daemon.items.service.retract(other, others=True)

        # His program could be altered. The next departure must not list these as an admin's.
        publisher, [circle] = bruno.daemon.items.publisher, bruno.daemon.social.people.view.circles
        held = bruno.env.store.read_blocking(lambda db: get_record(db, parse_cid(other)))
        assert held is not None
        item = held.record.id
        await write_record(bruno.daemon, "note", Item("Spoilt"), audience=circle, item=item, replaces=(item,))
        [(named, fields)] = drop_fields([held.record], item, held.record.author)
        await publisher.commit([UnsignedRecord("drop", circle, item, named, fields, preconditions=())])
        await settle()
        assert rows(anna, "SELECT id FROM record WHERE kind = 'note' AND NOT shown")
        await circles(anna).remove("aero", CircleRequest((key(bruno),)))
        await circles(anna).accept_pending("aero", CircleRequest((key(bruno),)))
        await settle()
        assert_unchanged(anna, chiara)
        assert not await anna.daemon.network.mirror.alerts()

        # The last admin vanishes. A newcomer to the continued circle sees the acts of both.
        await anna.daemon.items.service.edit(other, EditRequest(folder="lab"))
        await settle()
        await office.stop(anna, bruno)
        await circles(chiara).continue_circle("aero", CircleRequest(yes=True))
        await join(dario, await invite(chiara))
        await settle()
        assert_unchanged(chiara, dario)
        assert (await dario.daemon.items.service.show(other, fetch=False, timeout_s=1)).folder == "/lab"


async def test_a_removed_admin_cannot_raise_their_own_floor(tmp_path: Path) -> None:
    async with open_office(tmp_path, guest=False) as office:
        anna, bruno, chiara, _ = office.people
        await office.stop(anna)
        publisher, [circle] = bruno.daemon.items.publisher, bruno.daemon.social.people.view.circles
        [fields] = departure_fields(bruno.env.keys.author, [], floor=2 * bruno.now())
        await publisher.commit([UnsignedRecord("departure", circle, extra=fields, preconditions=())])
        await settle()
        await office.stop(bruno, chiara)
        await office.start(anna)
        await circles(anna).remove("aero", CircleRequest(("Bruno",), yes=True))
        await office.stop(anna)
        await office.start(bruno, chiara)
        await meet(chiara, bruno)
        await write(bruno, "After", "aero")
        await settle()
        await office.stop(bruno)
        await office.start(anna)
        await meet(anna, chiara)
        await settle()
        assert titles(anna) == titles(chiara) == {"Handbook"}
