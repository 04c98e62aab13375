"""Facade of the teams' mailboxes, which imports their code only when the first one is set up."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection
from dataclasses import replace
from importlib import import_module
from typing import TYPE_CHECKING

from pkn_protocol.control import invitations as shapes
from pkn_protocol.control.mailboxes import TEAMS_ONLY, GuestDecision
from pkn_protocol.control.status import Alert
from pkn_protocol.records.ids import AuthorId
from pknd.network.mailbox.state import MailboxDependencies, MailboxState, state_from_log
from pknd.social.trust.audiences import circle_label, find_circle
from pknd.storage.keys.logins import Login
from pknd.storage.store.social.mailboxes import saved_mailboxes

if TYPE_CHECKING:
    from pknd.network.mailbox.service import MailboxService


class Mailboxes:
    """Facade that loads the mailbox service on first use.

    The methods that change something raise DomainError.
    """

    def __init__(self, dependencies: MailboxDependencies) -> None:
        self._dependencies = dependencies
        self._service: MailboxService | None = None

    async def load(self) -> None:
        if saved := await self._dependencies.env.store.read(saved_mailboxes):
            await (await self._load_service()).load(saved)

    async def run(self) -> None:
        if self._service:
            self._service.start()

    async def stop(self) -> None:
        if self._service:
            await self._service.stop()

    async def use(
        self,
        team: str,
        address: str,
        *,
        login: Login | None = None,
        hint: str | None = None,
        yes: bool = False,
    ) -> MailboxState:
        """Set the address at which this machine reaches a team's mailbox.

        A team that this machine does not know is looked for at that address.
        """
        return await (await self._load_service()).use_place(team, address, login, hint, yes=yes)

    async def join(
        self, request: shapes.JoinRequest, address: str, *, login: Login | None = None
    ) -> shapes.Joining:
        """Accept an invitation, and knock at its team's mailbox until an admin answers."""
        return await (await self._load_service()).join(request, address, login)

    async def turn_off(self, team: str) -> MailboxState:
        """Stop using a team's mailbox on this machine."""
        return await (await self._load_service()).stop_using(team)

    async def end(self, team: str) -> MailboxState:
        """End a team's mailbox for all members."""
        return await (await self._load_service()).end_for_team(team)

    async def decide_on_guest(self, team: str, decision: GuestDecision) -> None:
        """Admit or decline a guest whose link has expired."""
        await (await self._load_service()).decide_on_guest(team, decision)

    def list_problems(self) -> list[str]:
        """Describe each mailbox of the user's teams that may fail to carry records now."""
        view = self._dependencies.people.view
        return [
            f"the mailbox of {circle_label(view, box.team)} {box.trouble}"
            for box in (self._service.current_boxes if self._service else ())
            if box.trouble and box.team and box.team.id in view.circles
        ]

    def explain_obstacle(self, audience: str, *, is_posted: bool = False) -> str | None:
        """Explain why no mailbox carries the user's records for an audience, if this machine uses any."""
        boxes = self._service.current_boxes if self._service else []
        if (box := next((mailbox for mailbox in boxes if mailbox.carries(audience)), None)) is None:
            return TEAMS_ONLY if boxes and audience not in self._dependencies.people.view.circles else None
        if box.is_unconfirmed and not (box.saved.left_at or box.saved.problem):
            return "the mailbox may have moved, so confirm its place"
        if box.unreadable_files and not (box.saved.left_at or box.saved.problem or box.status.halted_by):
            return "the mailbox has files that cannot be read"
        if box.trouble:
            # Phones show this text too, so it must not contain a path.
            return "the mailbox has moved" if box.saved.left_at else "the mailbox does not work now"
        return (
            None
            if is_posted
            else next((f"an item {reason}" for reason in box.oversized_records(audience).values()), None)
        )

    async def state(self, team: str) -> MailboxState:
        if self._service and (box := self._service.find(team)):
            return await self._service.state(box)
        view = self._dependencies.people.view
        state = state_from_log(view, find_circle(view, team))
        if self._service and (ended := self._service.find_ended(team)):
            return replace(state, undecided=(await self._service.state(ended)).undecided)
        return state

    async def states(self) -> list[MailboxState]:
        """List the mailboxes in use, then those of the user's teams that are not set up on this machine."""
        used = [await mailbox.state() for mailbox in self._service.current_boxes] if self._service else []
        view = self._dependencies.people.view
        unused_teams = (view.circles.keys() & view.teams.keys()) - {state.circle for state in used}
        return used + [
            state_from_log(view, view.teams[team_id])
            for team_id in sorted(unused_teams)
            if view.teams[team_id].mailbox_hint
        ]

    async def alerts(self) -> list[Alert]:
        return await self._service.alerts() if self._service else []

    def is_reading(self) -> bool:
        """Tell whether a round is in progress that may bring more records."""
        return self._service is not None and any(box.is_reading for box in self._service.boxes)

    def retry_now(self) -> None:
        for box in self._service.boxes if self._service else ():
            box.retry_now()

    async def flush(self, circle: str | None = None) -> None:
        """Run a round now, for one circle or all, and wait some seconds for it."""
        if self._service:
            await asyncio.gather(
                *(
                    mailbox.flush()
                    for mailbox in self._service.current_boxes
                    if not circle or mailbox.carries(circle)
                )
            )

    async def ingest_unread(self, circle: str, people: Collection[AuthorId]) -> None:
        """Ingest the records that former members left in their packs."""
        for box in list(self._service.boxes) if self._service else ():
            if box.carries(circle):
                await box.accept_unread_work(circle, people)

    async def _load_service(self) -> MailboxService:
        module = await asyncio.to_thread(import_module, "pknd.network.mailbox.service")
        service_class: Callable[[MailboxDependencies], MailboxService] = module.MailboxService
        self._service = self._service or service_class(self._dependencies)
        return self._service
