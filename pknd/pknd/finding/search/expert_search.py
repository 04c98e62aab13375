"""Search for experts on a subject and for similar items, using only the locally stored summaries."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from functools import cache
from typing import TYPE_CHECKING, NamedTuple

from pkn_protocol.control.discovering import Expert, Experts, Related, SolvedRequest, WhoRequest
from pkn_protocol.control.query import QueryRequest, Suggestion
from pkn_protocol.control.summaries import ItemSummary
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid, did_key, parse_cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.reader_sets import is_for_named_people
from pkn_protocol.records.referrals import may_pass_on, referral_in
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.documents import terms_of
from pkn_protocol.search.experts import MAX_ITEMS_PER_EXPERT, WORD_THRESHOLD, RankedExpert, experts, may_know
from pkn_protocol.search.rank import DAY_MS, Rank
from pkn_protocol.search.related import query_of_stems, telling_stems
from pkn_protocol.search.typed_query import TypedQuery, read_query
from pkn_protocol.text.languages import guess_language
from pknd.base.memo import Memo, Slot
from pknd.finding.search.experts.answer_candidates import AnswerSearch
from pknd.finding.search.experts.evidence import weigh_as_evidence, weigh_for_question
from pknd.finding.search.experts.solutions import Solution, solution_behind, solution_documents
from pknd.finding.search.far_experts import FarMatch, FarWriter, describe_far_experts, lead_matches
from pknd.finding.search.guess_cache import GuessCache
from pknd.finding.search.matching.hits import LocalHit
from pknd.finding.search.matching.judging.answering import shows_knowledge
from pknd.finding.search.matching.matcher import Matcher, MatcherFactory, MatchResult
from pknd.finding.search.matching.parsing.query_parsing import ParsedQuery
from pknd.finding.search.matching.query_filters import build_filter, may_find_leads, parse_words
from pknd.finding.search.matching.reading.texts import ItemTextReader, cached_text_loader
from pknd.finding.search.meaning.service import MeaningSearch
from pknd.finding.search.peers.recent_hits import RecentHits
from pknd.library.reading.summaries import SourceDevices, summary_of
from pknd.library.references import find_item
from pknd.library.versions.authorship import is_own_work
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.index.index import languages
from pknd.storage.store.records.deleting.kept_copies import is_rescued
from pknd.storage.store.records.items.places import folder_moves, place_of
from pknd.storage.store.records.items.states import owner_of
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord, get_record

if TYPE_CHECKING:
    from pknd.finding.search.meaning.ranking import QueryEmbedding

MAX_RANKED_MATCHES = 200
"""Number of top matches on a subject whose authors are ranked as experts."""
_MAX_INDIRECT_QUESTIONS_PER_DAY = 10
"""Daily limit on the questions from indirect contacts that may appear in the user's news.

All people to whom the same friend connects the user share one such limit.
"""
_OWN_VERSION_HIT_ALLOWANCE = 4
"""Extra hits to ask for in a search for similar items, since the item's own versions match too."""
_NO_RANK = Rank(0.0, 1.0, 1.0, 1.0)
_SOLUTION_RANK = Rank(WORD_THRESHOLD.score, 1.0, 1.0, 1.0)
"""The rank of a solution that has most words of a question: that of the weakest note which may answer."""


class KnowingPerson(NamedTuple):
    """A person who may know an answer. The `evidence` is their note, or a question that they solved."""

    person: AuthorId
    evidence: Record


class Guesses(NamedTuple):
    """The results of the searches for one question, each list with the best first."""

    own_notes: tuple[Record, ...]
    """The user's notes that could be sent as an answer."""
    people: tuple[KnowingPerson, ...]
    """Friends and colleagues outside the question's team. A person may be listed several times."""
    solved: tuple[Record, ...]
    """Similar questions that are solved."""


class _Credit(NamedTuple):
    """A matching item that counts for a person. With a `speaker`, `person` is only her go-between."""

    person: AuthorId
    version: StoredRecord
    rank: Rank
    speaker: str | None = None


class ExpertSearch:
    """Service that finds experts on a subject, similar items, and notes that may answer a question."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        people: CurrentView,
        holders: Callable[[], SourceDevices],
        meaning: MeaningSearch,
        recent_hits: RecentHits,
        matchers: MatcherFactory,
    ) -> None:
        self._semantic_search = meaning
        self._env = env
        self._people = people
        self._get_source_devices = holders
        self._config = config
        self._recent_hits = recent_hits
        self._matchers = matchers
        self._texts = ItemTextReader(env.store.files)
        self._guesses_cache = GuessCache[Guesses]()
        self._solutions_cache = Memo(1)

    async def find_experts(self, request: WhoRequest) -> Experts:
        """Find the people who published on the subject of a query.

        Raises:
            DomainError: the query cannot be parsed.
        """
        typed = read_query(request.query)
        if request.question:
            lang = guess_language(request.query, self._config.config.lang)
            question = await self._semantic_search.embed_question(request.query, lang)
            problem = ""
        else:
            question, problem = await self._semantic_search.embed_query(typed.words)
        view = self._people.view
        holders = self._get_source_devices()
        audience = find_audience(view, request.audience or PUBLIC)
        readers = None if audience == PUBLIC else view.readers(audience)

        def rank_experts(db: sqlite3.Connection) -> Experts:
            corrections: tuple[Suggestion, ...] = ()
            if request.question:
                credited = self._credit_answers(db, request, view, readers, question)
            else:
                credited, corrections = self._credit_matches(db, request, typed, view, question)
            credited = [credit for credit in credited if readers is None or credit.person in readers]
            versions = {credit.version.record.id: credit.version for credit in credited}
            ranked = _rank_people(credited)
            people = tuple(
                _describe_expert(db, person.author, person.score, person.items, versions, view, holders)
                for person in ranked[: request.limit]
            )
            far_matches = [*self._match_leads(db, request, typed, view), *_match_far_solvers(credited)]
            far_people = describe_far_experts(db, far_matches, view, holders, request.limit)
            return Experts(request.query, people, corrections if credited else (), problem, far_people)

        return await self._env.store.read(rank_experts)

    def _credit_answers(
        self,
        db: sqlite3.Connection,
        request: WhoRequest,
        view: PeopleView,
        readers: frozenset[AuthorId] | None,
        embedding: QueryEmbedding | None,
    ) -> list[_Credit]:
        """Credit the other people's notes and solutions that may answer the question in `request`."""
        people = view.neighbours - {view.me} if readers is None else readers

        def is_eligible(note: StoredRecord) -> bool:
            if note.record.kind == "question":
                return False
            return any(credit.person in people for credit in _credit_version(db, note, view, _NO_RANK))

        search = self._search_answers(db, request.query, self._config.config.lang, embedding)
        credited = _credit_hits(db, search.find_notes(ItemFilter(now=self._env.now()), is_eligible), view)
        solutions = (solution for solution in self._find_solutions(db, search) if solution.person in people)
        return [*credited, *(_credit_solution(solution, _SOLUTION_RANK) for solution in solutions)]

    def _credit_matches(
        self,
        db: sqlite3.Connection,
        request: WhoRequest,
        typed: TypedQuery,
        view: PeopleView,
        embedding: QueryEmbedding | None,
    ) -> tuple[list[_Credit], tuple[Suggestion, ...]]:
        """Credit the items and solutions that match a query. Also return the query's corrections."""
        # A correction may be a word of a private note.
        query_request = QueryRequest(request.query, limit=MAX_RANKED_MATCHES, as_typed=not request.private)
        matcher = self._build_matcher(db, view)
        names = self._recent_hits.claimed_names
        item_filter = build_filter(db, view, query_request, typed, self._env.now(), names)
        parsed_query = parse_words(matcher, query_request, typed, item_filter)
        item_filter = replace(item_filter, private=request.private)
        result = matcher.match(parsed_query, item_filter, MAX_RANKED_MATCHES, embedding=embedding)
        # An open question has all the words of its subject, and counts for nobody.
        hits = [hit for hit in result.hits if _credit_version(db, hit.stored, view, hit.rank)]
        scoring = result.scoring
        full_answers = []
        solution_docs = self._solution_documents(db)
        if solution_docs and item_filter.kind in (None, "question"):
            # Comments count for nobody, except for the answers that solved a question.
            question_filter = replace(item_filter, kind="question")
            result = matcher.match(parsed_query, question_filter, MAX_RANKED_MATCHES, in_comments=True)
            for hit in result.hits:
                comments = result.comments.get(hit.stored.record.item_id, ())
                answers = [comment for comment in comments if comment.rowid in solution_docs]
                if any(answer.has_all_words for answer in answers):
                    full_answers.append(hit)
                elif answers:
                    hits.append(hit)
        hits = weigh_as_evidence(db, scoring, hits, full_answers)
        return _credit_hits(db, hits, view), parsed_query.corrections

    def _match_leads(
        self, db: sqlite3.Connection, request: WhoRequest, typed: TypedQuery, view: PeopleView
    ) -> list[FarMatch]:
        """Match the items of leads on their own, so that they change no rank of a known person."""
        if request.question or request.audience:
            return []
        # Leads could otherwise choose the correction.
        query_request = QueryRequest(request.query, limit=MAX_RANKED_MATCHES, as_typed=True)
        now = self._env.now()
        names = self._recent_hits.claimed_names
        item_filter = build_filter(db, view, query_request, typed, now, names)
        if not may_find_leads(view, typed, item_filter):
            return []
        documents = self._matchers.catalogue.readable_subset(
            db, lambda group: group.author in view.leads and not group.scope
        )
        text_of = cached_text_loader(self._texts.read_text)
        matcher = self._matchers.for_subset(db, documents, text_of, leads=True)
        parsed_query = parse_words(matcher, query_request, typed, item_filter)
        result = matcher.match(parsed_query, item_filter, MAX_RANKED_MATCHES)
        return lead_matches(weigh_as_evidence(db, result.scoring, result.hits), view)

    async def find_similar_solved(self, request: SolvedRequest) -> Related:
        """Find the solved questions that resemble a new question."""
        view = self._people.view
        holders = self._get_source_devices()

        def load_questions(db: sqlite3.Connection) -> Related:
            search = self._search_answers(db, request.question, self._config.config.lang)
            questions = search.find_similar_solved(self._env.now(), view)
            return Related(tuple(summary_of(db, question, view, holders) for question in questions))

        return await self._env.store.read(load_questions)

    async def filter_sendable(self, items: Sequence[ItemSummary]) -> list[ItemSummary]:
        """Return those of `items` whose text the user could send as an answer."""
        me = self._people.view.me

        def is_sendable(db: sqlite3.Connection, item: ItemSummary) -> bool:
            version = get_record(db, parse_cid(item.id))
            is_picture = (item.media_type or "").startswith("image/")
            return version is not None and not is_picture and _may_propose(db, version.record, me)

        return await self._env.store.read(lambda db: [item for item in items if is_sendable(db, item)])

    async def find_related(self, ref: str, *, limit: int) -> Related:
        """Find items similar to the item `ref`, by its most distinctive words and its meaning.

        Raises:
            DomainError: no such item.
        """
        view = self._people.view
        holders = self._get_source_devices()

        def load_related(db: sqlite3.Connection) -> Related:
            similar = self.find_similar_items(db, find_item(db, ref), limit)
            return Related(tuple(summary_of(db, version, view, holders) for version in similar))

        return await self._env.store.read(load_related)

    def find_similar_items(
        self, db: sqlite3.Connection, stored: StoredRecord, limit: int
    ) -> list[StoredRecord]:
        """Find items similar to `stored`, the most similar first. Attachments are left out."""
        # Two people's current versions of one page are both documents.
        # Ratings make no item more like another.
        weights = replace(self._config.config.rank_weights, ratings=0.0)
        matcher = replace(self._build_matcher(db, self._people.view), weights=weights)
        result = self._search_similar(
            matcher,
            stored,
            limit + _OWN_VERSION_HIT_ALLOWANCE,
            self._semantic_search.embedding_of_item(db, stored.rowid),
        )
        others: dict[Cid, StoredRecord] = {}
        for hit in result.hits if result else ():
            others.setdefault(hit.stored.record.item_id, hit.stored)
        others.pop(stored.record.item_id, None)
        places = ((version, place_of(db, item)) for item, version in others.items())
        return [version for version, place in places if not (place and place.is_attached)][:limit]

    def may_know(self, db: sqlite3.Connection, question: StoredRecord) -> bool:
        """Tell whether a question should appear in the user's news.

        It should if it is addressed to the user, or if the user may know the answer. It should also if the
        user could forward it to somebody who may know.
        """
        view = self._people.view
        record = question.record
        is_close = (
            view.distance(record.author, record.audience) == 1
            or view.search_distances.get(record.author) == 1
        )
        if is_close and (
            body_of(record).onward or referral_in(record) or is_for_named_people(record.audience)
        ):
            return True
        if not is_close and _count_recent_questions(db, question, view) >= _MAX_INDIRECT_QUESTIONS_PER_DAY:
            return False
        # A question in other words than the user's notes misses the threshold, and should still reach them.
        if self._is_top_expert(db, question, view):
            return True
        if self._embedded_question(db, question) and self.guess_answers(db, question).own_notes:
            return True
        # A friend of a friend may trouble only the experts themselves.
        return (
            is_close and may_pass_on(record, record.author) and bool(self.guess_answers(db, question).people)
        )

    def _is_top_expert(self, db: sqlite3.Connection, question: StoredRecord, view: PeopleView) -> bool:
        result = self._search_similar(self._build_matcher(db, view), question, MAX_RANKED_MATCHES)
        if result is None:
            return False
        item = body_of(question.record)
        # Most homes have no long text among the hits.
        title_search = cache(lambda: self._search_answers(db, item.title, analysed_as(item)))
        hits = weigh_for_question(
            db, result.scoring, result.hits, lambda note: title_search().has_words_together(note)
        )
        return may_know(_rank_people(_credit_hits(db, hits, view)), view.me, question.record.author)

    def guess_answers(self, db: sqlite3.Connection, question: StoredRecord) -> Guesses:
        """Find the notes, people and solved questions that may answer a question.

        The result is cached until the user's people change, or a record comes that may affect it.
        """
        changes = self._env.store.changes.count(Topic.PEOPLE, Topic.EMBEDDED, Topic.SETTINGS)
        # A question is stemmed in every language of the index.
        stamp = (changes, self._semantic_search.helps_suggestions, frozenset(languages(db)))

        def guess() -> tuple[Guesses, list[Collection[int]] | None]:
            item = body_of(question.record)
            embedding = self._embedded_question(db, question)
            search = self._search_answers(db, item.title, analysed_as(item), embedding)
            return self._guess_with(db, search, question.record), search.required_words()

        return self._guesses_cache.get(db, question.record.id, stamp, guess)

    def _guess_with(self, db: sqlite3.Connection, search: AnswerSearch, record: Record) -> Guesses:
        view = self._people.view
        similar = (stored.record for stored in search.find_similar_solved(self._env.now(), view))
        solved = tuple(other for other in similar if other.item_id != record.item_id)
        owner = owner_of(db, record.item_id)
        if view.me in (record.author, owner):
            return Guesses((), (), solved)
        others = view.trusted.union(*view.colleagues.values()) - view.members(record.audience or "")
        people = self._find_people_who_may_know(db, search, others - {record.author, owner})
        people = [person for person in people if person.evidence.item_id != record.item_id]
        return Guesses(self._find_own_notes(db, search), tuple(people), solved)

    def _find_own_notes(self, db: sqlite3.Connection, search: AnswerSearch) -> tuple[Record, ...]:
        me = self._people.view.me

        def is_sendable(note: StoredRecord) -> bool:
            record = note.record
            return record.kind in ("note", "page") and _may_propose(db, record, me)

        item_filter = ItemFilter(now=self._env.now(), author=me, feeds=False, one_per_item=True)
        return tuple(hit.stored.record for hit in search.find_notes(item_filter, is_sendable))

    def _find_people_who_may_know(
        self, db: sqlite3.Connection, search: AnswerSearch, people: Collection[AuthorId]
    ) -> list[KnowingPerson]:
        """List those of `people` who wrote a note that may answer, and then those who solved the like."""
        if not people:
            return []
        view = self._people.view

        def find_writer(note: StoredRecord) -> KnowingPerson | None:
            if not shows_knowledge(note.record):
                solution = None if note.record.kind == "question" else solution_behind(db, view, note.record)
                return _solver_among(solution, people)
            # Of a page with several writers, the last editor and the first writer count.
            for version in (folder_moves(db, note.record.id)[-1], get_record(db, note.record.item_id)):
                if version and version.record.author in people:
                    return KnowingPerson(version.record.author, version.record)
            return None

        item_filter = ItemFilter(now=self._env.now(), feeds=False, one_per_item=True)
        hits = search.find_notes(item_filter, lambda note: bool(find_writer(note)))
        writers = (find_writer(hit.stored) for hit in hits)
        solvers = (_solver_among(solution, people) for solution in self._find_solutions(db, search))
        return list(filter(None, (*writers, *solvers)))

    def _find_solutions(self, db: sqlite3.Connection, search: AnswerSearch) -> list[Solution]:
        return search.find_solutions(self._solution_documents(db), self._people.view)

    def _solution_documents(self, db: sqlite3.Connection) -> dict[int, list[Cid]]:
        cache_slot: Slot[dict[int, list[Cid]]] = self._solutions_cache.slot(None, stamp=_newest_record_id(db))
        if cache_slot.value is not None:
            return cache_slot.value
        return cache_slot.store(solution_documents(db))

    def _embedded_question(self, db: sqlite3.Connection, question: StoredRecord) -> QueryEmbedding | None:
        return self._semantic_search.embedding_of_question(
            db, question.rowid, analysed_as(body_of(question.record))
        )

    def _search_answers(
        self, db: sqlite3.Connection, title: str, lang: str, embedding: QueryEmbedding | None = None
    ) -> AnswerSearch:
        index = self._matchers.hidden_leads.index_without_leads(db, self._people.view)
        return AnswerSearch(db, index, title, lang, embedding, cached_text_loader(self._texts.read_text))

    def _build_matcher(self, db: sqlite3.Connection, view: PeopleView) -> Matcher:
        return self._matchers.for_user(
            db, view, self._config.config, cached_text_loader(self._texts.read_text)
        )

    def _search_similar(
        self, matcher: Matcher, stored: StoredRecord, limit: int, question: QueryEmbedding | None = None
    ) -> MatchResult | None:
        """Search for items that share the most distinctive word stems of `stored`."""
        index = matcher.index
        class_by_stem = terms_of(stored.record).classes
        frequencies = {stem: index.document_frequency([stem], public_only=False) for stem in class_by_stem}
        query = query_of_stems(telling_stems(class_by_stem, frequencies, index.totals().documents))
        if not query.terms and question is None:
            return None
        item_filter = ItemFilter(now=self._env.now())
        return matcher.match(ParsedQuery(query), item_filter, limit, rescore=False, embedding=question)


def _credit_hits(db: sqlite3.Connection, hits: Iterable[LocalHit], view: PeopleView) -> list[_Credit]:
    return [credit for hit in hits for credit in _credit_version(db, hit.stored, view, hit.rank)]


def _credit_version(
    db: sqlite3.Connection, version: StoredRecord, view: PeopleView, rank: Rank
) -> list[_Credit]:
    """Credit an item to its writers. A solved question and its answer's note count for the solver."""
    if shows_knowledge(version.record):
        return [_Credit(writer, version, rank) for writer in _credited_writers(db, version, view)]
    solution = solution_behind(db, view, version.record)
    return [_credit_solution(solution, rank)] if solution else []


def _credit_solution(solution: Solution, rank: Rank) -> _Credit:
    return _Credit(solution.person, solution.question, rank, solution.speaker)


def _rank_people(credited: Iterable[_Credit]) -> list[RankedExpert]:
    """Rank the people who are known by their keys."""
    # An item with several matching versions or parts counts once for each writer, by its best one.
    best: dict[tuple[AuthorId, Cid], _Credit] = {}
    for credit in sorted(credited, key=lambda credit: -credit.rank.score):
        if credit.speaker is None:
            best.setdefault((credit.person, credit.version.record.item_id), credit)
    return experts((credit.person, credit.version.record.id, credit.rank.score) for credit in best.values())


def _match_far_solvers(credited: Iterable[_Credit]) -> list[FarMatch]:
    """List the solutions whose writers are known only by a go-between's word."""
    return [
        FarMatch(FarWriter(None, credit.speaker, (credit.person,)), credit.version, credit.rank.text)
        for credit in credited
        if credit.speaker
    ]


def _solver_among(solution: Solution | None, people: Collection[AuthorId]) -> KnowingPerson | None:
    if solution is None or solution.speaker or solution.person not in people:
        return None
    return KnowingPerson(solution.person, solution.question.record)


def _may_propose(db: sqlite3.Connection, version: Record, me: AuthorId) -> bool:
    """Tell whether pkn may propose an item as an answer. Rescued words may be an erased secret."""
    item = version.item_id
    return shows_knowledge(version) and is_own_work(db, item, me) and not is_rescued(db, item)


def _newest_record_id(db: sqlite3.Connection) -> Cid | None:
    """Return a stamp of the stored records. A deletion empties all caches, so it needs none."""
    row = db.execute("SELECT id FROM record ORDER BY rowid DESC LIMIT 1").fetchone()
    return Cid(row[0]) if row else None


def _count_recent_questions(db: sqlite3.Connection, question: StoredRecord, view: PeopleView) -> int:
    """Count the questions received in the 24 hours before `question`, through the same friend.

    That friend is the trusted person who connects the user to the author of `question`.
    """
    query = "SELECT author FROM record WHERE kind = 'question' AND id = item AND received > ? AND +rowid < ?"
    connecting_friend = view.introducers.get(question.record.author)
    rows = db.execute(query, (question.received - DAY_MS, question.rowid))
    return sum(view.introducers.get(author) == connecting_friend for (author,) in rows)


def _credited_writers(db: sqlite3.Connection, version: StoredRecord, view: PeopleView) -> set[AuthorId]:
    """Return the people who get credit for an item: its owner, and the last editor of its text.

    Moving the item to another folder does not count as an edit.
    """
    record = version.record
    if not record.replaces:
        return {record.author}
    people = (owner_of(db, record.item_id), folder_moves(db, record.id)[-1].record.author)
    # The rank is that of the version's author, and must not lift a stranger.
    credited = {
        person
        for person in people
        if person is not None and (person == record.author or person in view.neighbours)
    }
    return credited or {record.author}


def _describe_expert(
    db: sqlite3.Connection,
    author: AuthorId,
    score: float,
    items: tuple[Cid, ...],
    versions: dict[Cid, StoredRecord],
    view: PeopleView,
    holders: SourceDevices,
) -> Expert:
    name, is_name_claimed = view.name(author)
    return Expert(
        author=did_key(author),
        author_name=name,
        author_claimed=is_name_claimed,
        trust=view.trust(author),
        distance=view.distances.get(author),
        circles=view.circles_with(author),
        former_circles=view.circles_left_by(author),
        met_in=view.past_shared_circles.get(author, ()),
        score=score,
        matching=len(items),
        items=tuple(
            summary_of(db, versions[item], view, holders)
            for item in items[:MAX_ITEMS_PER_EXPERT]
            if isinstance(versions[item].record.body, Item)
        ),
    )
