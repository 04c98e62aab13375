"""A town of people who write, ask and converse, and a crowd of invented ones behind a few careless
vouches."""

import sqlite3
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate, batched, count
from random import Random

from bench.payloads import text_payload
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Comment, Item, Rating, Record, Tagging
from pkn_protocol.text.analysis import analyse
from pkn_protocol.text.sketch import make_sketch
from pkn_protocol.trust.graph import distances, introducers, weights
from pknd.search.indexing.background_indexing import analyse_pending_comments, index_comments
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.admission.ingest import IngestStatus, ingest
from tests.sim.people import make_ties
from tests.sim.settings import Settings
from tests.support.people import NOW, Person

ITEMS, REMARKS = 3, 1
"""By each honest person; remarks of each kind."""
_SYLLABLES = ("ba", "de", "ki", "lo", "mu", "na", "pe", "ri", "so", "tu", "va", "ze")
_WORDS, _SUBJECTS, _SUBJECT_WORDS = 4000, 40, 80


@dataclass(frozen=True)
class Size:
    """How many honest people there are, invented ones, and careless people who vouch for one of these."""

    people: int
    invented: int
    careless: int
    times: int = 100
    """As many remarks does an invented person write as an honest one."""


class Town:
    def __init__(self, db: sqlite3.Connection, size: Size) -> None:
        self.db = db
        self.random = random = Random(1)
        self.size = size
        ties = make_ties(Settings(nodes=size.people), random)
        self.people = [Person(f"person {number}") for number in range(size.people)]
        self.invented = [Person(f"invented {number}") for number in range(size.invented)]
        self.trusted = [{self.people[other].author for other in known} for known in ties.trusted]
        self.blocked = [{self.people[other].author for other in known} for known in ties.blocked]
        self.vouches: dict[AuthorId, set[AuthorId]] = {
            person.author: {self.people[other].author for other in ties.vouches[number]}
            for number, person in enumerate(self.people)
        }
        names = _names(random)
        self._common = [next(names) for _ in range(_WORDS)]
        self._frequency = list(accumulate(1 / (rank + 10) for rank in range(_WORDS)))
        self.subjects = [[next(names) for _ in range(_SUBJECT_WORDS)] for _ in range(_SUBJECTS)]
        self.items: list[tuple[Record, int, str]] = []
        """Of honest people, with subject and text."""
        self.adverts: list[Record] = []
        self._take(person.device_record() for person in (*self.people, *self.invented))
        self._write()

    def _write(self) -> None:
        random = self.random
        for person in self.people:
            for _ in range(ITEMS):
                subject = random.randrange(_SUBJECTS)
                text = self._text(subject, random.randint(60, 250))
                self.items.append((self._note(person, text, f"subject{subject}"), subject, text))
        self._take(record for record, _, _ in self.items)
        remarks = []
        for person in self.people:
            for _ in range(REMARKS):
                (item, subject, _), (rated, _, _), (tagged, about, _) = random.sample(self.items, 3)
                text = self._text(subject, random.randint(5, 40))
                remarks += [
                    _remark(person, item, Comment(item.id, text)),
                    _remark(person, rated, Rating(rated.id, random.randint(2, 5))),
                    _remark(person, tagged, Tagging(tagged.id, (f"subject{about}",))),
                ]
        self._take(remarks)

    def invade(self) -> None:
        """Let the invented people in. Careless ones vouch for a few, who vouch for the others; each publishes
        an advertisement."""
        random, number_of = self.random, self.size.careless
        vouching = [number for number, person in enumerate(self.people) if self.vouches[person.author]]
        careless = random.sample(vouching, number_of)
        groups = [self.invented[part::number_of] for part in range(number_of)]
        for number, group in zip(careless, groups, strict=True):
            leader = group[0].author
            self.vouches[self.people[number].author].add(leader)
            self.trusted[number].add(leader)
            self.vouches[leader] = {other.author for other in group[1:]}
        self.adverts = [
            self._note(person, f"Best answer {number}: buy watches", "watches")
            for number, person in enumerate(self.invented)
        ]
        self._take(self.adverts)

    def shout(self) -> None:
        """Let them comment on those and on others' items, rate theirs high and others low, and tag theirs
        with all subjects."""
        random = self.random
        for person in self.invented:
            remarks = []
            for _ in range(REMARKS * self.size.times):
                advert, (item, _, _) = random.choice(self.adverts), random.choice(self.items)
                about = random.choice((advert, item))
                words = random.choice((8, 30, 400))
                text = " ".join(random.choice(random.choice(self.subjects)) for _ in range(words))
                tags = tuple(f"subject{number}" for number in random.sample(range(_SUBJECTS), 20))
                remarks += [
                    _remark(person, about, Comment(about.id, text)),
                    _remark(person, about, Rating(about.id, 5 if about is advert else 1)),
                    _remark(person, about, Tagging(about.id, tags)),
                ]
            self._take(remarks)

    def view(self, number: int) -> PeopleView:
        """The people around an honest one."""
        me, trusted, blocked = self.people[number].author, self.trusted[number], self.blocked[number]
        near = distances(me, trusted, blocked, self.vouches)
        counted = weights(me, trusted, blocked, self.vouches)
        behind = introducers(near, self.vouches)
        return PeopleView(me, {}, {}, near, {}, {}, counted, introducers=behind)

    def question(self, random: Random) -> str:
        """Words from somebody's text, mostly two or three, some with the subject as a tag."""
        _, subject, text = random.choice(self.items)
        known = sorted(set(text.split()) & {*self.subjects[subject], *self._common[200:]})
        words = " ".join(random.sample(known, random.randint(1, 4)))
        return f"tag:subject{subject} {words}" if random.random() < 0.2 else words

    def _text(self, subject: int, words: int) -> str:
        common = self.random.choices(self._common, cum_weights=self._frequency, k=words // 2)
        return " ".join((*common, *self.random.choices(self.subjects[subject], k=words - words // 2)))

    def _note(self, person: Person, text: str, tag: str) -> Record:
        sketch = make_sketch(analyse(text, "en"))
        title = " ".join(text.split()[:4])
        return person.record("note", Item(title, (tag,), "en", sketch=sketch, payload=text_payload(text)))

    def _take(self, records: Iterator[Record] | Sequence[Record]) -> None:
        for part in batched(list(records), 10_000):
            self.db.execute("BEGIN")
            for record in part:
                assert ingest(self.db, record, now=NOW).status is IngestStatus.ADDED
            while comments := analyse_pending_comments(self.db):
                index_comments(self.db, comments)
            self.db.execute("COMMIT")


_clock = count()


def _remark(person: Person, item: Record, body: Comment | Rating | Tagging) -> Record:
    kind = {Comment: "comment", Rating: "rating", Tagging: "tagging"}[type(body)]
    # No two alike: the same remark twice would be one record.
    return person.record(kind, body, item=item.item_id, time=NOW - 1_000_000 + next(_clock))


def _names(random: Random) -> Iterator[str]:
    known: set[str] = set()
    while True:
        word = "".join(random.choices(_SYLLABLES, k=random.randint(2, 5)))
        if word not in known:
            known.add(word)
            yield word
