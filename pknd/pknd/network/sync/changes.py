"""Exchange of the changes and keys of circles with several admins (SPEC, Several admins, Messages)."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncIterator, Sequence
from contextlib import aclosing, asynccontextmanager, nullcontext, suppress
from functools import partial
from weakref import WeakKeyDictionary

from pkn_protocol.channel import messages as m
from pkn_protocol.channel.errors import CloseCode
from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.cbor import BadEncoding
from pkn_protocol.records.fields import BadField, RecordError
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.sync.upload import in_parts
from pkn_protocol.teams.changes import verified_changes
from pkn_protocol.teams.disputes import void_host
from pkn_protocol.teams.log import MAX_CHANGES
from pkn_protocol.teams.team import Team
from pknd.base import log
from pknd.base.tasks import Tasks
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.network import Network
from pknd.social.circles.confirmations import note_confirmed, pending_removals
from pknd.social.circles.legacy.abilities import Ability, lacks
from pknd.social.circles.resealing import resealing_due, seal_again
from pknd.social.circles.sections import automatic_removals, remove_due_people
from pknd.social.circles.team_pulls import Outcome, Pulled, answer_pull, people_to_tell, take_pulled
from pknd.social.circles.team_upkeep import keep_up, upkeep_due
from pknd.social.people.service import People
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.social.circle_members import noted_circles
from pknd.storage.store.social.disputes import note_refuser, refusers
from pknd.storage.store.social.teams import team_of

_MAX_ANSWER_BYTES = MAX_CHANGES * 1024
"""Of one answer. A usual change has 450 bytes."""
_ENTRY_BYTES = 128
"""Counted for each message, block and key, so that tiny ones are bounded too."""
_PULL_SECONDS = 60.0
_COMPARE_SECONDS = 5.0
"""A command waits so long for the connected members."""
_RETRY_SECONDS = 5.0
_AGAIN_SECONDS = 3600.0
"""Members who stay connected compare so often, and so are never behind."""
_GATHER_SECONDS = 0.05


class ChangeExchange:
    """Tells peers when there is more for them, pulls when they say so, and writes what is then due."""

    def __init__(self, env: Environment, people: People, network: Network) -> None:
        self._env = env
        self._people = people
        self._network = network
        self._turns: WeakKeyDictionary[Connection, asyncio.Lock] = WeakKeyDictionary()
        self._strangers = asyncio.Semaphore(2)
        """Their answers wait in memory until the last change shows whether they are members."""
        self._upkeep = env.store.changes.wakeup(Topic.PEOPLE)
        self._tasks = Tasks(None)
        self._disputed: frozenset[str] = frozenset()
        """The teams whose members this machine goes on telling, although the user is out."""
        self.uninformed: frozenset[AuthorId] = frozenset()
        """The people to dial for a team that the user is out of."""

    async def run(self) -> None:
        while True:
            await self.keep_up()
            await self._upkeep.wait(gather=_GATHER_SECONDS)

    async def stop(self) -> None:
        await self._tasks.stop()

    async def note_disputes(self) -> None:
        """Find the people whom this machine must tell of a team that the user is out of."""
        env, view = self._env, self._people.view
        out = [one for one in view.teams.values() if view.me not in one.people]

        def work(db: sqlite3.Connection) -> dict[str, tuple[bool, set[AuthorId]]]:
            # A stranger could invent a circle, and have this machine dial its people.
            known = noted_circles(db, view.me)
            return {one.id: people_to_tell(db, env, one) for one in out if one.id in known}

        found = await env.store.read(work) if out else {}
        disputed = frozenset(circle for circle, (is_disputed, _) in found.items() if is_disputed)
        self.uninformed = frozenset(one for _, people in found.values() for one in people) - view.blocked
        if disputed != self._disputed:
            self._disputed = disputed
            env.store.changes.tell(Topic.PEOPLE)

    async def keep_up(self) -> None:
        """Write the changes and rosters that are due."""
        env, view = self._env, self._people.view
        if view.due and await env.store.read(partial(automatic_removals, env=env)):
            await self._people.circles_changed(await env.store.write(partial(remove_due_people, env=env)))
        for circle in view.teams.keys() & view.circles.keys():
            for is_due, write in ((upkeep_due, keep_up), (resealing_due, seal_again)):
                if await env.store.read(partial(is_due, env=env, circle=circle)):
                    await self._people.circles_changed(
                        await env.store.write(partial(write, env=env, circle=circle))
                    )

    @asynccontextmanager
    async def serving(self, connection: Connection) -> AsyncIterator[None]:
        """Tell a peer of changes while the block runs."""
        async with asyncio.TaskGroup() as tasks:
            telling = tasks.create_task(self._keep_telling(connection))
            yield
            telling.cancel()

    async def compare(self, circle: str) -> set[AuthorId]:
        """Exchange changes with the connected members, and return those with whom that is done."""
        team, done = self._people.view.teams.get(circle), set()

        async def exchange(connection: Connection) -> None:
            with suppress(ConnectionClosed, TimeoutError):
                async with asyncio.timeout(_COMPARE_SECONDS):
                    if await self._tell(connection, circle) and await self.pull(connection, circle):
                        done.add(connection.peer.author)

        connections = [
            one for one in self._network.connections.values() if team and one.peer.author in team.people
        ]
        await asyncio.gather(
            *(exchange(one) for one in connections if not lacks(one.peer.agent, Ability.TEAM_LOG))
        )
        return done

    async def answer(self, connection: Connection, request: m.Changed | m.Pull) -> AsyncIterator[m.Changes]:
        if isinstance(request, m.Changed):
            with suppress(TimeoutError):
                yield m.Changes(refused=(await self._pull(connection, request.circle)).refused)
            return
        with_keys = self._people.may_get_key(request.circle, connection.peer.author)
        whole = await self._env.store.read(
            lambda db: answer_pull(db, self._env, connection.peer, request, with_keys=with_keys)
        )
        for blocks in in_parts(whole.blocks):
            yield m.Changes(blocks, more=True)
        for at in range(0, len(whole.keys), m.MAX_FETCHED_RECORDS):
            yield m.Changes(keys=whole.keys[at : at + m.MAX_FETCHED_RECORDS], more=True)
        yield m.Changes(member=whole.member)

    async def pull(self, connection: Connection, circle: str, *, wanted: bool = False) -> bool:
        """Take what a peer has of a circle, and return whether this was a comparison with a member.

        Raises:
            ConnectionClosed, TimeoutError.
        """
        return (await self._pull(connection, circle, wanted=wanted)).compared

    async def _pull(self, connection: Connection, circle: str, *, wanted: bool = False) -> Outcome:
        view, author = self._people.view, connection.peer.author
        place = nullcontext() if wanted or author in view.neighbours else self._strangers
        async with asyncio.timeout(_PULL_SECONDS), self._turns.setdefault(connection, asyncio.Lock()), place:
            team, request = await self._env.store.read(lambda db: team_of(db, circle)), m.Pull(circle)
            if team is not None and author in team.people:
                request = m.Pull(circle, team.log.summary(), tuple(team.epochs)[-m.MAX_PROOFS :])
            try:
                pulled = await asyncio.to_thread(
                    self._verified, circle, team, await _replies(connection, request)
                )
            except (RecordError, BadEncoding) as error:
                log.event(
                    "sync.bad_change", LogLevel.WARNING, device=connection.peer.device.hex(), error=str(error)
                )
                await connection.close(CloseCode.BAD_RECORD, "a change that is not valid")
                raise ConnectionClosed(str(error)) from error
            if not (pulled.changes or pulled.member or pulled.secrets):
                return Outcome()
            wanted = wanted or circle in view.circles or author == view.me or author in view.trusted
            # The daemon must hear of what was stored, also if the connection ends meanwhile.
            return await asyncio.shield(self._tasks.begin(self._take(connection, pulled, wanted=wanted)))

    def _verified(self, circle: str, team: Team | None, replies: Sequence[m.Changes]) -> Pulled:
        changes = verified_changes(
            (block for one in replies for block in one.blocks), team.log if team else ()
        )
        boxes = {cid: box for one in replies for cid, box in one.keys}
        opened = {
            cid: secret for cid, box in boxes.items() if (secret := self._env.keys.device_key.open_box(box))
        }
        return Pulled(circle, changes, opened, any(one.member for one in replies))

    async def _take(self, connection: Connection, pulled: Pulled, *, wanted: bool) -> Outcome:
        outcome = await self._env.store.write(
            lambda db: take_pulled(db, self._env, connection.peer, pulled, wanted=wanted)
        )
        if outcome.new:
            await self._people.circles_changed(())
        self._upkeep.set()
        return outcome

    async def _keep_telling(self, connection: Connection) -> None:
        changed, told = self._env.store.changes.wakeup(Topic.PEOPLE), dict[str, object]()
        again, retry = self._env.monotonic() + _AGAIN_SECONDS, _RETRY_SECONDS
        with suppress(ConnectionClosed):
            while not lacks(connection.peer.agent, Ability.TEAM_LOG):
                if self._env.monotonic() >= again:
                    told, again = {}, self._env.monotonic() + _AGAIN_SECONDS
                wait = _AGAIN_SECONDS
                for circle, team in self._people.view.teams.items():
                    offer = self._offer(team, connection.peer.author)
                    if offer is not None and offer != told.get(circle):
                        # A peer that refuses may take the same changes from a witness later.
                        if (reply := await self._tell(connection, circle)) and not reply.refused:
                            told[circle] = offer
                        else:
                            wait, retry = retry, min(2 * retry, _AGAIN_SECONDS)
                await changed.wait(wait, gather=_GATHER_SECONDS)

    def _offer(self, team: Team, person: AuthorId) -> object:
        """Describe what a person would get, by a value that changes with it; None for nothing."""
        if person == self._env.keys.author:
            return team.log.heads, len(team.epochs)
        if self._people.view.is_shut_out(team.id, person):
            return None
        me, heads = self._env.keys.author, team.log.heads_for(person)
        if not (
            heads and (me in team.people or team.id in self._disputed or void_host(team.log, person) == me)
        ):
            return None
        return heads, len(team.readable_by(person)), self._people.may_get_key(team.id, person)

    async def _tell(self, connection: Connection, circle: str) -> m.Changes | None:
        """Have a peer pull, and return its reply if it did. Raises ConnectionClosed."""
        store, person = self._env.store, connection.peer.author
        team = self._people.view.teams.get(circle)
        try:
            reply = await connection.request(m.Changed(circle), timeout_s=_PULL_SECONDS)
        except TimeoutError:
            return None
        if not isinstance(reply, m.Changes):
            return None
        if reply.refused != (person in await store.read(lambda db: refusers(db, circle))):
            with suppress(DiskFull):
                await store.write(partial(note_refuser, circle=circle, person=person, refuses=reply.refused))
        me = self._env.keys.author
        if team and (team.mailbox or team.follows) and person in team.people - {me} and not reply.refused:
            with suppress(DiskFull):
                if pending := await store.read(lambda db: pending_removals(db, me, team)):
                    await store.write(lambda db: note_confirmed(db, pending))
        return reply


async def _replies(connection: Connection, request: m.Pull) -> list[m.Changes]:
    found, size = [], 0
    async with aclosing(connection.stream(request, timeout_s=_PULL_SECONDS)) as replies:
        async for reply in replies:
            if not isinstance(reply, m.Changes):
                return []
            size += sum(map(len, reply.blocks)) + _ENTRY_BYTES * (1 + len(reply.blocks) + len(reply.keys))
            if size > _MAX_ANSWER_BYTES:
                raise BadField("the answer is too long")
            found.append(reply)
    return found
