"""Commands with which the user leaves, joins or takes over (continues) a circle."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pkn_protocol.channel.messages import JoinState, Seat
from pkn_protocol.control.circles import Circle, CircleRequest, SearchesRequest
from pkn_protocol.control.errors import Candidate
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.model import Record
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.teams.team import AnyCircle
from pknd.social.circles import continuations
from pknd.social.circles.arguments import found_people
from pknd.social.circles.commands import CircleCommands, stored
from pknd.social.circles.consent import few, following_question, founding_facts, left_out
from pknd.social.circles.continuations import offer_called
from pknd.social.circles.disputes import forget_refused, forgetting_question, refused_team
from pknd.social.circles.membership import membership
from pknd.social.circles.section_checks import check_leaving_team
from pknd.social.circles.shown import with_warnings
from pknd.social.circles.team_membership import check_size, conflict, question, refuse
from pknd.social.circles.work_report import circle_work
from pknd.social.trust.audiences import circles_called, find_circle, full_circle_name
from pknd.social.trust.view import PeopleView
from pknd.storage.store.changes import Topic
from pknd.storage.store.settings import SENDS_QUERIES_TO_TEAM
from pknd.storage.store.social.circles import circle_choices, opt_into_circle, set_circle_choice
from pknd.storage.store.social.teams import known_circle, known_circles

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

        def work(db: sqlite3.Connection) -> tuple[AnyCircle, list[AuthorId], list[Record]]:
            old, view = stored(db, found), self._people.view
            if view.me in old.admins:
                raise conflict(f"you are an admin of {old.name}", "it needs no other beginning")
            people = found_people(db, view, request.people)
            refuse(view, set(people) - old.people - old.former, f"not in {old.name}", "add them afterwards")
            brought = [one for one in people if one in old.admins or one in old.former]
            check_size(len({view.me, *brought, *(old.people - old.admins)}))
            doubts = list(continuations.doubts(db, env, view, old, online))
            if not request.yes and (doubts or request.ask):
                out = left_out(view, old, brought)
                facts = [*doubts, founding_facts(view, old, brought), *_staying_out(out, "name them too")]
                raise question("; ".join(facts), "talk to the members first", out)
            return old, brought, continuations.continue_circle(db, env, old, brought)

        old, brought, records = await env.store.write(work)
        await self.announce(old.id, records)
        view = self._people.view
        out = left_out(view, old, brought)
        said = ["you are its admin; each member is asked to come along, and gets your new pages only then"]
        if admins := old.admins.difference(brought):
            said.append(f"earlier admins are out until you add them: {view.listed(admins)}")
        return with_warnings(await self.present(old), *said, *_staying_out(out, "add them"))

    async def leave(self, ref: str, request: CircleRequest = _UNCONFIRMED) -> Circle:
        """Leave a circle, or decline a member's offer to become the circle's new admin."""
        store, view = self._env.store, self._people.view
        if "/" in ref and (offer := await store.read(lambda db: offer_called(db, view, ref))):
            await store.write(lambda db: continuations.note_answered(db, offer))
            said = f"you are no longer asked to follow {self._people.view.listed([offer.owner])}"
            return with_warnings(await self.present(offer), said)
        circle = find_circle(view, ref)
        await self._hand_over(circle, yes=request.yes)
        await store.write(lambda db: membership(circle).note_leaving(db, view.me))
        is_connected = not (circle.admins - {view.me}).isdisjoint(self._people.online())
        # The new view ends the connections to the members.
        state = await self._tell_admins(circle, Seat(circle.id))
        if is_refused := state is JoinState.UNKNOWN and view.me in circle.admins:
            await store.write(lambda db: set_circle_choice(db, circle.id, is_in=True))
        await self._people.circles_changed(())
        if is_refused:
            raise conflict(
                f"no other admin takes over {circle.name}: they have not joined it, or are leaving too",
                "name another admin first",
            )
        notes = ["what you wrote until now stays in the team"]
        if sections := sorted(one.name for one in view.sections_of(circle.id)):
            notes.append(f"you also leave its sections: {', '.join(sections)}")
        if state is JoinState.NOT_NOW:
            notes.append(
                "an admin is connected, but has not confirmed it; this computer goes on asking"
                if is_connected
                else "no admin is connected; you leave its list when this computer reaches one"
            )
        notes.append(
            "once you are off its list, its links no longer work and only an admin can add you again"
        )
        return with_warnings(await self.present(circle), *notes)

    async def join(self, ref: str, request: CircleRequest = _UNCONFIRMED) -> Circle:
        """Join a circle, ask an admin to rejoin it, or accept another member's takeover of it."""
        store, view = self._env.store, self._people.view
        if rival := await store.read(
            lambda db: continuations.continuation_to_join(db, view, ref, asked=request.ask)
        ):
            # In a script, the full name is the yes.
            yes = request.yes or (not request.ask and continuations.names_only_a_rival(view, ref))
            return await self._follow(rival, yes=yes)
        if team := await store.read(lambda db: refused_team(db, view, ref)):
            if not request.yes:
                raise question(forgetting_question(view, team), "talk to the members first")
            await store.write(lambda db: forget_refused(db, view.me, team.id))
            await self.announce(team.id, [])
            said = "this computer has forgotten the refused removals, and takes the members' list"
            return with_warnings(await self.present(await store.read(lambda db: stored(db, team))), said)
        circle = await store.read(lambda db: _circle_to_join(db, view, ref))
        had_left = (await store.read(circle_choices)).get(circle.id) is False
        await store.write(lambda db: opt_into_circle(db, circle.id))
        await self._people.circles_changed(())
        joined = await self.present(circle)
        if view.me in circle.admins and not had_left:
            return joined
        # Also if the list here has the user: the one without them may be on its way.
        state = await self._tell_admins(circle, Seat(circle.id, back=True))
        admin = membership(circle).approver_name(view)
        if state is JoinState.ADMITTED:
            await store.changes.wait_until(
                lambda: circle.id in self._people.view.circles, Topic.PEOPLE, seconds=_ROSTER_SECONDS
            )
            return await self.present(circle)
        if joined.joined and not (had_left and state is JoinState.UNKNOWN):
            doubt = f"if you were taken off its list meanwhile, ask {admin} to add you"
            return with_warnings(joined, doubt) if had_left and circle.admins != {view.me} else joined
        told = "your request has reached an admin; " if state is JoinState.UNKNOWN else ""
        raise conflict(f"you cannot come back to {circle.name} by yourself", f"{told}{admin} must add you")

    async def set_searches(self, ref: str, request: SearchesRequest) -> Circle:
        """Choose whether the user's queries go to a team's members."""
        circle = find_circle(self._people.view, ref)
        if followed_team(circle):
            raise conflict(f"{circle.name} is a section, and follows its team", "name the team instead")
        await self._env.store.write(lambda db: SENDS_QUERIES_TO_TEAM.of(circle.id).put(db, request.on))
        await self._people.circles_changed(())
        return await self.present(circle)

    async def _follow(self, rival: AnyCircle, *, yes: bool) -> Circle:
        view = self._people.view

        def work(db: sqlite3.Connection) -> None:
            if not yes and continuations.needs_consent(db, view.me, rival.id):
                raise following_question(view, known_circle(db, rival.id), rival)
            continuations.follow(db, rival.id, rival.root)

        await self._env.store.write(work)
        await self.announce(rival.id, [])
        said = [f"the admins of {rival.name} are now: {self._people.view.listed(rival.admins) or 'none'}"]
        if (before := view.circles.get(rival.id)) is not None:
            said.append(f"to go back, join {full_circle_name(view, before)}")
        return with_warnings(await self.present(rival), *said)

    async def _hand_over(self, circle: AnyCircle, *, yes: bool) -> None:
        """Raise DomainError if the user may not leave a circle now. `yes` skips requests for confirmation.

        If the user is an admin, first give members time to copy the user's items that only this machine has.
        """
        store, reached, view = self._env.store, await self._compare(circle.id), self._people.view
        circle = await store.read(lambda db: stored(db, circle))
        check_leaving_team(view, circle)
        await store.read(lambda db: membership(circle).check_leaving(db, view, reached, yes=yes))

        def is_copied(db: sqlite3.Connection) -> bool:
            work = circle_work(db, self._people.view, circle.id, now=self._env.now())
            return all(one.author != did_key(view.me) for one in work.single)

        if view.me not in circle.admins or await store.read(is_copied):
            return
        # A member does not announce its copy, so it is asked again each second.
        for _ in range(_HANDOVER_SECONDS):
            self._ask_for_copies()
            if await store.changes.wait_until(
                lambda: store.read(is_copied), Topic.COMMITS, seconds=1, gather=0.1
            ):
                return
        if not yes:
            raise question(
                f"some of your pages in {circle.name} are on this computer only",
                "wait until the team lists none",
            )


def _circle_to_join(db: sqlite3.Connection, view: PeopleView, ref: str) -> AnyCircle:
    """Find the circle named `ref`. Try circles offered to the user, then current ones, then former ones."""
    for known in (view.offered, view.circles):
        if circles_called(known, view, ref):
            return find_circle(view, ref, known)
    return find_circle(
        view, ref, {one.id: one for one in known_circles(db).values() if view.me in one.former}
    )


def _staying_out(people: Sequence[Candidate], remedy: str) -> list[str]:
    names = few([one.label for one in people])
    return [f"these former members stay out unless you {remedy}: {names}"] if people else []
