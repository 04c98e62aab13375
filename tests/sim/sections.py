"""A circle with sections. One member is in all of them, as the admin who made them."""

from __future__ import annotations

from pkn_protocol.records.bodies import NONCE_BYTES
from pkn_protocol.records.circles import EpochKey, seal_record
from pkn_protocol.records.codec import sign_record
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import named_circle
from pkn_protocol.sync.facts import Circle, Circles
from tests.sim.team import Team


class TeamWithSections(Team):
    """The people of the team do not change while it runs."""

    def __init__(self, members: int, *, online: int) -> None:
        super().__init__(members, years=0)
        self._online_count, self._admin = online, self.offline[0]
        self._sections: dict[str, tuple[EpochKey, frozenset[int]]] = {}
        self._restricted: list[tuple[Record, frozenset[int]]] = []

    def make_sections(self, sections: int, size: int) -> None:
        others = sorted({*self.online, *self.offline} - {self._admin})
        self._sections = {
            f"section{number}": (
                EpochKey(self.random.randbytes(32)),
                frozenset({self._admin, *self.random.sample(others, size - 1)}),
            )
            for number in range(sections)
        }
        for name, (_, people) in self._sections.items():
            for number in people:
                self.nodes[number].sections |= {name}
        for number in self.online:
            if self.nodes[number].sections:
                self.nodes[number].take_keys(self._circles(number))

    def write_in_sections(self) -> None:
        """Let a member who is online write in each section."""
        for name, (epoch, people) in self._sections.items():
            if online := sorted(people.intersection(self.online)):
                number = self.random.choice(online)
                author, audience = self.authors[number], named_circle(self.authors[self._admin].author, name)
                key, body = author.device_key, self._texts.note(self.random, "Minutes")
                time, nonce = self.nodes[number].now(), self.random.randbytes(NONCE_BYTES)
                inner = sign_record(
                    author=author.author, key=key, time=time, kind="note", body=body, audience=audience
                )
                sealed = seal_record(inner, epoch=epoch, key=key, nonce=nonce)
                self.library.add(sealed)
                self._restricted.append((sealed, people))
                self.nodes[number].write(sealed)

    def _holds_all(self, number: int) -> bool:
        store = self.nodes[number].store
        return super()._holds_all(number) and all(
            bool(store.get(one.author, one.id)) == (number in people) for one, people in self._restricted
        )

    def _circles(self, coming: int) -> Circles:
        admin = self.authors[self._admin].author
        return {
            **super()._circles(coming),
            **{
                epoch.tag: Circle(epoch, admin, self._people(people - {self._admin}), open=True)
                for epoch, people in self._sections.values()
                if coming in people
            },
        }
