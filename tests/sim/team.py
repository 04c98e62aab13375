"""One circle after years of people coming and leaving, with a third of its members online.

Members sync, gossip and choose neighbours by the daemon's machines and limits. Records are really sealed.
Each member knows all addresses, and the simulation hands out the keys.
"""

from collections import Counter, deque
from collections.abc import Iterable
from functools import partial

from pkn_protocol.gossip.neighbourhood import ViewLimits
from pkn_protocol.records.bodies import NONCE_BYTES
from pkn_protocol.records.circles import EpochKey, seal_record
from pkn_protocol.records.codec import sign_record
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import named_circle
from pkn_protocol.sync.cached_root import roots_read
from pkn_protocol.sync.effects import Compute, Computed, Effect, ReadRows
from pkn_protocol.sync.facts import Circle, Circles, RowsQuery, RowsRead
from pkn_protocol.sync.wants import PairKey
from tests.sim import answers
from tests.sim.meetings import Meetings
from tests.sim.node import Node
from tests.sim.overlay import Overlay
from tests.sim.people import Texts
from tests.sim.plan import WALL_START_MS
from tests.sim.settings import MINUTE_MS, Settings
from tests.sim.simulation import Simulation

LEAVING_A_YEAR = 0.15
_YEAR_MS = 365 * 24 * 3_600_000
_SETTLE_MINUTES = 10
_NOTES_A_SHIFT = 5


class _OnePairKey(Meetings):
    """With one key for all pairs, a member's connections have equal rows, which are then summed only once."""

    def _pair(self, one: int, other: int) -> PairKey:
        return super()._pair(0, 1)


class _Member(Node):
    """A node that remembers its last rows and their roots. This saves most of a run's time."""

    _rows: tuple[RowsQuery, RowsRead] | None = None
    _roots: tuple[object, Computed] | None = None

    def _read_rows(self, effect: ReadRows) -> None:
        if self._rows is None or self._rows[1].version != self.store.version or self._rows[0] != effect.query:
            self._rows = effect.query, answers.rows(self.store, effect.query)
        self._answer(effect, self._rows[1])

    def _carry_out(self, effect: Effect) -> None:
        match effect:
            case Compute(work=partial(func=function, args=(_, rows), keywords={"whole": True})) if (
                function is roots_read
            ):
                if self._roots is None or self._roots[0] is not rows:
                    self._roots = rows, effect.run()
                self._answer(effect, self._roots[1])
            case _:
                super()._carry_out(effect)


class Team(Simulation):
    """`online` and `offline` are the members, the first to change their state first."""

    def __init__(self, members: int, *, years: int, seed: int = 1) -> None:
        leavers = round(members * LEAVING_A_YEAR * years)
        people = members + leavers + 1
        super().__init__(
            Settings(
                people,
                seed,
                breaks=0,
                friends=0,
                hubs=0,
                strangers=0,
                before=0,
                max_disk=2**40,
                decode=False,
                clock_minutes=0,
            )
        )
        self.meetings = _OnePairKey(self.authors, self.library, seed)
        self.nodes = [_Member(self, number) for number in range(people)]
        self.overlay = Overlay(self, ViewLimits())
        self.online, self.offline = deque[int](), deque(range(members))
        self.epochs = [EpochKey(self.random.randbytes(32))]
        self.most_connections = 0
        self._former: list[int] = []
        self._texts = Texts(self.random)
        self._records = [record for number in self.offline for record in self.writers[number].written]
        for step in range(leavers):
            leaver = self.random.choice(self.offline)
            self._note(leaver, WALL_START_MS - years * _YEAR_MS * (leavers - step) // leavers)
            self.offline.remove(leaver)
            self.offline.append(self._replace(leaver))
        self._past = list(self._records)
        self._online_count = members // 3

    def shift(self) -> None:
        """Let another third come online and write, while the third before it goes, one by one."""
        writers = self.random.sample(range(self._online_count), _NOTES_A_SHIFT)
        for turn in range(self._online_count):
            if len(self.online) == self._online_count:
                self.wait(2 / self._online_count)
                self.offline.append(self._go_offline())
            self._come_online(number := self.offline.popleft(), self._past)
            if turn in writers:
                self.write(number)
        self.wait(1)

    def replace_member(self) -> int:
        """Remove a member, and admit a newcomer with an empty store. Return the newcomer."""
        newcomer = self._replace(self._go_offline())
        circles = self._circles(newcomer)
        for number in self.online:
            self.nodes[number].take_keys(circles)
        self._come_online(newcomer, self.writers[newcomer].written)
        return newcomer

    def write(self, number: int) -> None:
        self.nodes[number].write(self._note(number, self.nodes[number].now()))

    def settle(self) -> list[int]:
        """Wait until all who are online hold every record. Return those who do not in time."""
        behind = list(self.online)
        for _ in range(_SETTLE_MINUTES):
            if behind:
                self.wait(1)
                behind = [number for number in behind if not self._holds_all(number)]
        return behind

    def idle_bytes(self, minutes: int) -> dict[str, float]:
        """Wait, and return what a member sent in a minute, by type of message."""
        before = Counter(self.meter.bytes)
        self.wait(minutes)
        return {name: size / len(self.online) / minutes for name, size in (self.meter.bytes - before).items()}

    def wait(self, minutes: float) -> None:
        until = self.events.now + minutes * MINUTE_MS
        while self.events.now < until:
            self.events.run_until(min(until, self.events.now + 1000))
            self.most_connections = max(
                self.most_connections, *(len(self.nodes[n].links) for n in self.online)
            )

    def _holds_all(self, number: int) -> bool:
        return all(self.nodes[number].store.get(one.author, one.id) for one in self._records)

    def _replace(self, leaver: int) -> int:
        self._former.append(leaver)
        self.epochs.append(EpochKey(self.random.randbytes(32)))
        newcomer = len(self.online) + len(self.offline) + len(self._former)
        self._records += self.writers[newcomer].written
        return newcomer

    def _circles(self, coming: int) -> Circles:
        members = self._people(frozenset((*self.online, *self.offline, coming)))
        founder, former = self.authors[0].author, self._people(frozenset(self._former))
        return {key.tag: Circle(key, founder, members, open=True, former=former) for key in self.epochs}

    def _come_online(self, number: int, held: Iterable[Record]) -> None:
        self.nodes[number].fill(held)
        self.nodes[number].take_keys(self._circles(number))
        self.online.append(number)
        self._begin(number)

    def _go_offline(self) -> int:
        number = self.online.popleft()
        self.network.stop(number)
        self.nodes[number].stop()
        self.overlay.stopped(number)
        return number

    def _note(self, number: int, time: int) -> Record:
        author, audience = self.authors[number], named_circle(self.authors[0].author, "aero")
        body, key = self._texts.note(self.random, "Note"), author.device_key
        inner = sign_record(
            author=author.author, key=key, time=time, kind="note", body=body, audience=audience
        )
        sealed = seal_record(inner, epoch=self.epochs[-1], key=key, nonce=self.random.randbytes(NONCE_BYTES))
        self.library.add(sealed)
        self._records.append(sealed)
        return sealed
