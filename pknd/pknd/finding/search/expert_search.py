"""Search for experts on a subject and for similar items, using only the locally stored summaries."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from pkn_protocol.control.discovering import Expert, Experts, Related, SolvedRequest, WhoRequest
from pkn_protocol.control.query import QueryRequest, Suggestion
from pkn_protocol.control.summaries import ItemSummary
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, Cid, did_key, parse_cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.referrals import may_pass_on, referral_in
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.documents import terms_of
from pkn_protocol.search.experts import RankedExpert, experts, may_know
from pkn_protocol.search.rank import DAY_MS
from pkn_protocol.search.related import query_of_stems, telling_stems
from pkn_protocol.text.languages import guess_language
from pknd.finding.search.matching.answering import shows_knowledge
from pknd.finding.search.matching.local import LocalHit
from pknd.finding.search.matching.matcher import Matcher, Matchers
from pknd.finding.search.matching.may_answer import answering_notes, solved_like
from pknd.finding.search.matching.query_filters import interpret_request
from pknd.finding.search.matching.query_parsing import ParsedQuery
from pknd.finding.search.matching.texts import Texts, once_read
from pknd.finding.search.meaning.service import Meaning
from pknd.finding.search.peers.recent_hits import RecentHits
from pknd.library.reading.summaries import Holders, summary_of
from pknd.library.references import find_item
from pknd.library.versions.authorship import is_own_work
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.records.lookup import Filter, StoredRecord, get
from pknd.storage.store.records.places import folder_moves, place_of
from pknd.storage.store.records.states import owner_of

if TYPE_CHECKING:
    from pknd.finding.search.meaning.ranking import Question

MATCHES = 200
"""Number of top matches on a subject whose authors are ranked as experts."""
SHOWN_ITEMS = 3
_FAR_QUESTIONS = 10
"""Questions a day that may become news, from all people behind one voucher."""
_OWN_VERSIONS = 4


class ExpertSearch:
    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        holders: Callable[[], Holders],
        meaning: Meaning,
        recent: RecentHits,
        matchers: Matchers,
    ) -> None:
        self._meaning = meaning
        self._env = env
        self._people = people
        self._holders = holders
        self._config = config
        self._recent, self._matchers, self._texts = recent, matchers, Texts(env.store.files)

    async def who(self, request: WhoRequest) -> Experts:
        """Find the people who published on the subject of a query.

        Raises:
            DomainError: the query cannot be parsed.
        """
        if request.question:
            lang = guess_language(request.query, self._config.config.lang)
            question, problem = await self._meaning.typed_question(request.query, lang), ""
        else:
            question, problem = await self._meaning.question(request.query)
        view, holders = self._people.view, self._holders()
        audience = find_audience(view, request.audience or PUBLIC)
        readers = None if audience == PUBLIC else view.readers(audience)

        def matches(db: sqlite3.Connection) -> tuple[Sequence[LocalHit], tuple[Suggestion, ...]]:
            if request.question:
                people = view.neighbours - {view.me} if readers is None else readers
                wanted, lang = Filter(now=self._env.now()), self._config.config.lang
                hits = answering_notes(
                    db,
                    self._index(db),
                    request.query,
                    lang,
                    wanted,
                    lambda note: bool(people & _writers(db, note, view)),
                    question,
                )
                return hits, ()
            # A correction may be a word of a private note.
            asked = QueryRequest(request.query, limit=MATCHES, as_typed=not request.private)
            matcher = self._matcher(db, view)
            parsed_query, wanted = interpret_request(
                matcher, view, asked, self._env.now(), self._recent.names
            )
            found = matcher.match(
                parsed_query, replace(wanted, private=request.private), MATCHES, question=question
            )
            return found.hits, parsed_query.corrected

        def work(db: sqlite3.Connection) -> Experts:
            hits, corrected = matches(db)
            held = {hit.held.record.id: hit.held for hit in hits}
            ranked = [
                person
                for person in _rank_people(db, hits, view)
                if readers is None or person.author in readers
            ]
            people = tuple(
                _expert(db, person.author, person.score, person.items, held, view, holders)
                for person in ranked[: request.limit]
            )
            return Experts(request.query, people, corrected if ranked else (), problem)

        return await self._env.store.read(work)

    async def solved_like(self, request: SolvedRequest) -> Related:
        """Find the solved questions that are like a new one."""
        view, holders = self._people.view, self._holders()

        def work(db: sqlite3.Connection) -> Related:
            found = solved_like(
                db, self._index(db), request.question, self._config.config.lang, self._env.now(), view
            )
            return Related(tuple(summary_of(db, held, view, holders) for held in found))

        return await self._env.store.read(work)

    async def sendable(self, items: Sequence[ItemSummary]) -> list[ItemSummary]:
        """Keep the items whose text the user could send as an answer."""
        me = self._people.view.me

        def is_sendable(db: sqlite3.Connection, item: ItemSummary) -> bool:
            held = get(db, parse_cid(item.id))
            is_picture = (item.media_type or "").startswith("image/")
            if held is None or is_picture or not shows_knowledge(held.record):
                return False
            return is_own_work(db, held.record.item_id, me)

        return await self._env.store.read(lambda db: [item for item in items if is_sendable(db, item)])

    async def related(self, ref: str, *, limit: int) -> Related:
        """Find items similar to the item `ref`, by its most distinctive words and its meaning.

        Raises:
            DomainError: no such item.
        """
        view, holders = self._people.view, self._holders()

        def work(db: sqlite3.Connection) -> Related:
            found = self.related_to(db, find_item(db, ref), limit)
            return Related(tuple(summary_of(db, held, view, holders) for held in found))

        return await self._env.store.read(work)

    def related_to(self, db: sqlite3.Connection, held: StoredRecord, limit: int) -> list[StoredRecord]:
        """Find items similar to `held`, the most similar first. Attachments are left out."""
        # Two people's current versions of one page are both documents.
        # Ratings make no item more like another.
        weights = replace(self._config.config.rank_weights, ratings=0.0)
        matcher = replace(self._matcher(db, self._people.view), weights=weights)
        hits = self._like(matcher, held, limit + _OWN_VERSIONS, self._meaning.like(db, held.rowid))
        others: dict[Cid, StoredRecord] = {}
        for hit in hits:
            others.setdefault(hit.held.record.item_id, hit.held)
        others.pop(held.record.item_id, None)
        places = ((one, place_of(db, item)) for item, one in others.items())
        return [one for one, place in places if not (place and place.is_attached)][:limit]

    def may_know(self, db: sqlite3.Connection, question: StoredRecord) -> bool:
        """Tell whether a question is news: it is meant for the user, or they may answer it or pass it on."""
        view, record = self._people.view, question.record
        is_close = view.distance(record.author, record.audience) == 1 or view.steps.get(record.author) == 1
        if is_close and (body_of(record).onward or referral_in(record) or only_member(record.audience or "")):
            return True
        if not is_close and _asked_before(db, question, view) >= _FAR_QUESTIONS:
            return False
        # A question in other words than the user's notes misses the threshold, and should still reach them.
        ranked = _rank_people(db, self._like(self._matcher(db, view), question, MATCHES), view)
        if may_know(ranked, view.me, record.author):
            return True
        if self._meaning_of(db, question) and self.answering(db, question, own=True):
            return True
        # A friend of a friend may trouble only the experts themselves.
        return (
            is_close and may_pass_on(record, record.author) and bool(self.answering(db, question, own=False))
        )

    def answering(self, db: sqlite3.Connection, question: StoredRecord, *, own: bool) -> list[Record]:
        """List the notes that may answer a question, the best first.

        They are the user's `own` that they could send, or else by friends and colleagues outside the
        question's team. A page that several wrote is given in the version of the person who may know.
        """
        view, record, item = self._people.view, question.record, body_of(question.record)
        others = view.trusted.union(*view.colleagues.values()) - view.members(record.audience or "")
        people = ({view.me} if own else others) - {record.author, owner_of(db, record.item_id)}

        def version_of(note: StoredRecord) -> Record | None:
            if own:
                is_text = note.record.kind in ("note", "page")
                return note.record if is_text and is_own_work(db, note.record.item_id, view.me) else None
            written = (folder_moves(db, note.record.id)[-1], get(db, note.record.item_id))
            return next((held.record for held in written if held and held.record.author in people), None)

        if not people:
            return []
        wanted = Filter(now=self._env.now(), author=view.me if own else None, feeds=False, once=True)
        hits = answering_notes(
            db,
            self._index(db),
            item.title,
            analysed_as(item),
            wanted,
            lambda note: bool(version_of(note)),
            self._meaning_of(db, question),
        )
        return [version for hit in hits if (version := version_of(hit.held))]

    def _meaning_of(self, db: sqlite3.Connection, question: StoredRecord) -> Question | None:
        return self._meaning.stored_question(db, question.rowid, analysed_as(body_of(question.record)))

    def _index(self, db: sqlite3.Connection) -> IndexReader:
        return self._matchers.without_leads.index(db, self._people.view)

    def _matcher(self, db: sqlite3.Connection, view: PeopleView) -> Matcher:
        return self._matchers.for_user(db, view, self._config.config, once_read(self._texts.of))

    def _like(
        self, matcher: Matcher, held: StoredRecord, limit: int, question: Question | None = None
    ) -> Sequence[LocalHit]:
        """Search by the most distinctive stems of an item."""
        index, classes = matcher.index, terms_of(held.record).classes
        frequencies = {stem: index.frequency([stem], public_only=False) for stem in classes}
        query = query_of_stems(telling_stems(classes, frequencies, index.totals().documents))
        if not query.terms and question is None:
            return []
        wanted = Filter(now=self._env.now())
        return matcher.match(ParsedQuery(query), wanted, limit, rescore=False, question=question).hits


def _rank_people(db: sqlite3.Connection, hits: Sequence[LocalHit], view: PeopleView) -> list[RankedExpert]:
    """Rank people by the matching items that they wrote."""
    # A page with several current versions counts once for each writer, by its best one.
    best: dict[tuple[AuthorId, Cid], LocalHit] = {}
    for hit in hits:
        for writer in _writers(db, hit.held, view) if shows_knowledge(hit.held.record) else ():
            best.setdefault((writer, hit.held.record.item_id), hit)
    return experts((writer, hit.held.record.id, hit.rank.score) for (writer, _), hit in best.items())


def _asked_before(db: sqlite3.Connection, question: StoredRecord, view: PeopleView) -> int:
    """Count the questions that came in the day before this one, from behind the same voucher."""
    query = "SELECT author FROM record WHERE kind = 'question' AND id = item AND received > ? AND +rowid < ?"
    voucher = view.introducers.get(question.record.author)
    rows = db.execute(query, (question.received - DAY_MS, question.rowid))
    return sum(view.introducers.get(author) == voucher for (author,) in rows)


def _writers(db: sqlite3.Connection, held: StoredRecord, view: PeopleView) -> set[AuthorId]:
    """Return an item's owner and the person who last changed its text. A move is not such a change."""
    record = held.record
    if not record.replaces:
        return {record.author}
    people = (owner_of(db, record.item_id), folder_moves(db, record.id)[-1].record.author)
    # The rank is that of the version's author, and must not lift a stranger.
    near = {one for one in people if one is not None and (one == record.author or one in view.neighbours)}
    return near or {record.author}


def _expert(
    db: sqlite3.Connection,
    author: AuthorId,
    score: float,
    items: tuple[Cid, ...],
    held: dict[Cid, StoredRecord],
    view: PeopleView,
    holders: Holders,
) -> Expert:
    name, claimed = view.name(author)
    return Expert(
        author=did_key(author),
        author_name=name,
        author_claimed=claimed,
        trust=view.trust(author),
        distance=view.distances.get(author),
        circles=view.circles_with(author),
        former_circles=view.circles_left_by(author),
        met_in=view.met_in.get(author, ()),
        score=score,
        matching=len(items),
        items=tuple(
            summary_of(db, held[item], view, holders)
            for item in items[:SHOWN_ITEMS]
            if isinstance(held[item].record.body, Item)
        ),
    )
