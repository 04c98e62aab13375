"""The commands for the user's own place in a circle: leave, join and continue."""

from __future__ import annotations

import sqlite3

from pkn_protocol.channel.messages import JoinState, Seat
from pkn_protocol.control.circles import Circle, CircleRequest
from pkn_protocol.records.ids import did_key
from pkn_protocol.records.model import Record
from pkn_protocol.teams.team import AnyCircle
from pknd.social.circles import continuations
from pknd.social.circles.commands import CircleCommands, stored
from pknd.social.circles.continuations import offer_called
from pknd.social.circles.membership import membership
from pknd.social.circles.shown import with_warnings
from pknd.social.circles.team_membership import conflict, question
from pknd.social.circles.work_report import circle_work
from pknd.social.trust.audiences import circles_called, find_circle, full_circle_name
from pknd.storage.store.changes import Topic
from pknd.storage.store.social.circles import choose_circle
from pknd.storage.store.social.teams import known_circles

_ROSTER_SECONDS = 5.0
"""Time that `join` waits for the new member list after an admin has agreed."""
_HANDOVER_SECONDS = 15
"""Time that a leaving admin waits for members to copy the items that only this machine has."""
_UNCONFIRMED = CircleRequest()


class Participation(CircleCommands):
    """The circle commands that need no admin."""

    async def continue_(self, ref: str, request: CircleRequest) -> Circle:
        """Make the user the admin of a circle whose admins are gone. A former member may do this too."""
        env, view, online = self._env, self._people.view, self._people.online()
        is_member = circles_called(view.circles, view, ref)
        found = find_circle(view, ref, view.circles if is_member else await env.store.read(known_circles))
        await self._compare(found.id)

        def work(db: sqlite3.Connection) -> tuple[AnyCircle, list[Record]]:
            old = stored(db, found)
            if view.me in old.admins:
                raise conflict(f"you are an admin of {old.name}", "it needs no other beginning")
            if not request.yes and (
                doubts := "; ".join(continuations.doubts(db, env, self._people.view, old, online))
            ):
                raise question(doubts, "talk to the members first")
            return old, continuations.continue_circle(db, env, old)

        old, records = await env.store.write(work)
        await self.announce(old.id, records)
        said = ["you are its admin; each member is asked to come along, and gets your new items only then"]
        if old.admins:
            said.append(f"earlier admins are out until you add them: {self._people.view.listed(old.admins)}")
        return with_warnings(await self.present(old), *said)

    async def leave(self, ref: str, request: CircleRequest = _UNCONFIRMED) -> Circle:
        """Leave a circle, or decline a member's offer to become the circle's new admin."""
        store, view = self._env.store, self._people.view
        if "/" in ref and (offer := await store.read(lambda db: offer_called(db, view, ref))):
            await store.write(lambda db: continuations.note_answered(db, offer))
            said = f"you are no longer asked to follow {self._people.view.listed([offer.owner])}"
            return with_warnings(await self.present(offer), said)
        circle = find_circle(view, ref)
        await self._hand_over(circle, yes=request.yes)
        await store.write(lambda db: membership(circle).note_choice(db, view.me, is_in=False))
        # The new view ends the connections to the members.
        state = await self._tell_admins(circle, Seat(circle.id))
        if is_refused := state is JoinState.UNKNOWN and view.me in circle.admins:
            await store.write(lambda db: choose_circle(db, circle.id, is_in=True))
        await self._people.circles_changed(())
        if is_refused:
            raise conflict(
                f"no other admin takes over {circle.name}: they have not joined it, or are leaving too",
                "name another admin first",
            )
        notes = ["what you wrote until now stays in the circle"]
        if state is JoinState.NOT_NOW:
            notes.append("no admin is connected; you leave its list when this machine reaches one")
        return with_warnings(await self.present(circle), *notes)

    async def join(self, ref: str) -> Circle:
        """Join or rejoin a circle, or accept a member's offer to become the circle's new admin."""
        store, view = self._env.store, self._people.view
        if chosen := await store.read(lambda db: continuations.continuation_to_join(db, view, ref)):
            await store.write(lambda db: continuations.follow(db, chosen.id, chosen.root))
            await self.announce(chosen.id, [])
            admins = self._people.view.listed(chosen.admins) or "none"
            said = [f"the admins of {chosen.name} are now: {admins}"]
            if (before := view.circles.get(chosen.id)) is not None:
                said.append(f"to go back, join {full_circle_name(view, before)}")
            return with_warnings(await self.present(chosen), *said)
        known = view.offered if circles_called(view.offered, view, ref) else view.circles
        circle = find_circle(view, ref, known)
        await store.write(lambda db: membership(circle).note_choice(db, view.me, is_in=True))
        await self._people.circles_changed(())
        joined = await self.present(circle)
        if view.me in circle.admins:
            return joined
        # Also if the roster here lists the user: the one that does not may be on its way.
        state = await self._tell_admins(circle, Seat(circle.id, back=True))
        if joined.joined or state is JoinState.ADMITTED:
            await store.changes.until(
                lambda: circle.id in self._people.view.circles, Topic.PEOPLE, seconds=_ROSTER_SECONDS
            )
            return await self.present(circle)
        admin = membership(circle).approver_name(view)
        if state is JoinState.NOT_NOW:
            return with_warnings(joined, f"you are back as soon as this machine reaches {admin}")
        raise conflict(f"you cannot come back to {circle.name} by yourself", f"ask {admin} to add you")

    async def _hand_over(self, circle: AnyCircle, *, yes: bool) -> None:
        """Check that the user may leave a circle. If the user is an admin, wait for copies of their items."""
        store, reached, view = self._env.store, await self._compare(circle.id), self._people.view
        circle = await store.read(lambda db: stored(db, circle))
        await store.read(lambda db: membership(circle).check_leaving(db, view, reached, yes=yes))

        def is_copied(db: sqlite3.Connection) -> bool:
            work = circle_work(db, self._people.view, circle.id, now=self._env.now())
            return all(one.author != did_key(view.me) for one in work.single)

        if view.me not in circle.admins or await store.read(is_copied):
            return
        # A member does not announce its copy, so it is asked again each second.
        for _ in range(_HANDOVER_SECONDS):
            self._ask_for_copies()
            if await store.changes.until(lambda: store.read(is_copied), Topic.COMMITS, seconds=1, gather=0.1):
                return
        if not yes:
            raise question(
                f"some of your items in {circle.name} are on this machine only",
                "wait until the circle lists none",
            )
