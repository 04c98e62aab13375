"""Search for experts on a subject and for similar items, using only the locally stored summaries."""

import sqlite3
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from pkn_protocol.control.discovering import Expert, Experts, Related, SolvedRequest, WhoRequest
from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.control.query import QueryRequest
from pkn_protocol.control.summaries import ItemSummary
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, Cid, did_key, parse_cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.reader_sets import is_for_named_people
from pkn_protocol.records.referrals import may_pass_on, referral_in
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.documents import terms_of
from pkn_protocol.search.experts import (
    HINT_THRESHOLD,
    MAX_ITEMS_PER_EXPERT,
    MIN_SHARED_WORDS,
    NEWS_THRESHOLD,
    RankedExpert,
    may_know,
)
from pkn_protocol.search.rank import DAY_MS
from pkn_protocol.search.related import query_of_stems, telling_stems
from pkn_protocol.search.typed_query import TypedQuery, read_query
from pkn_protocol.text.languages import guess_language
from pknd.base.memo import Memo, Slot
from pknd.items.reading.summaries import SourceDevices, summary_of
from pknd.items.references import find_visible_item
from pknd.items.versions.authorship import is_own_team_page, is_own_work
from pknd.search.experts.credits import Credit, credit_evidence, rank_people, take_passing_credits
from pknd.search.experts.evidence import (
    MAX_RANKED_MATCHES,
    Evidence,
    find_evidence,
    parse_question,
    without_counting_questions,
)
from pknd.search.experts.solutions import solution_documents
from pknd.search.far_experts import FarMatch, FarWriter, describe_far_experts, lead_matches
from pknd.search.guess_cache import GuessCache, list_required_words
from pknd.search.matching.judging.answering import shows_knowledge
from pknd.search.matching.matcher import Matcher, MatcherFactory
from pknd.search.matching.parsing.query_parsing import ParsedQuery
from pknd.search.matching.query_filters import build_filter, may_find_leads, parse_words
from pknd.search.matching.reading.texts import ItemTextReader, cached_text_loader
from pknd.search.meaning.service import MeaningSearch
from pknd.search.peers.recent_hits import RecentHits
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.index.index import languages
from pknd.storage.store.records.deleting.rescued_copies import is_rescued
from pknd.storage.store.records.items.places import place_of
from pknd.storage.store.records.items.states import owner_of
from pknd.storage.store.records.lookup import ItemFilter, StoredRecord, get_record

if TYPE_CHECKING:
    from pknd.search.meaning.ranking import QueryEmbedding

_MAX_INDIRECT_QUESTIONS_PER_DAY = 10
"""Daily limit on the questions from indirect contacts that may appear in the user's news.

All people to whom the same friend connects the user share one such limit.
"""
_OWN_VERSION_HIT_ALLOWANCE = 4
"""Extra hits to ask for in a search for similar items, since the item's own versions match too."""
_MAX_SOLVED_QUESTIONS = 3


class KnowingPerson(NamedTuple):
    """A person who may know an answer. The `evidence` is their note, or a question that they solved."""

    person: AuthorId
    evidence: Record


class Guesses(NamedTuple):
    """The result of the search for one question, each list with the best first."""

    solved: tuple[Record, ...]
    """Similar questions that are solved."""
    own_notes: tuple[Record, ...] = ()
    """The user's notes that could be sent as an answer."""
    team_pages: tuple[Record, ...] = ()
    """The user's texts in teams."""
    people: tuple[KnowingPerson, ...] = ()
    """Friends and colleagues outside the question's team. A person may be listed several times."""
    user_may_know: bool = False
    """Whether the user is among those readers of the question who may know."""

    def completed_by(self, other: Guesses) -> Guesses:
        """Fill the empty fields from the result of another search."""
        return Guesses._make(own or further for own, further in zip(self, other, strict=True))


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
        self._guesses_caches = {private_items: GuessCache[Guesses]() for private_items in PrivateItems}
        self._solutions_cache = Memo(1)

    async def find_experts(self, request: WhoRequest) -> Experts:
        """Find the people who published on the subject of a query.

        Raises:
            DomainError: the query cannot be parsed.
        """
        typed = read_query(request.query)
        lang = self._config.config.lang
        if request.question:
            lang = guess_language(request.query, lang)
            embedding = await self._semantic_search.embed_question(request.query, lang)
            problem = ""
        else:
            embedding, problem = await self._semantic_search.embed_query(typed.words)
        view = self._people.view
        holders = self._get_source_devices()
        audience = find_audience(view, request.audience or PUBLIC)
        readers = None if audience == PUBLIC else view.readers(audience)

        def rank_experts(db: sqlite3.Connection) -> Experts:
            matcher = self._build_matcher(
                db, view, PrivateItems.ALL if request.private else PrivateItems.NONE
            )
            if request.question:
                parsed_query, evidence = self._search_question(matcher, request.query, lang, embedding)
            else:
                parsed_query, evidence = self._search_subject(matcher, view, request, typed, embedding)
            credited = [
                credit
                for credit in credit_evidence(db, evidence, view)
                if readers is None or credit.person in readers
            ]
            if request.question:
                others = view.neighbours - {view.me} if readers is None else readers
                credited = take_passing_credits(_credits_of(credited, others), HINT_THRESHOLD)
            people = tuple(
                _describe_expert(db, person, credited, view, holders)
                for person in rank_people(credited)[: request.limit]
            )
            lead_query, by_leads = self._match_leads(db, request, typed, view)
            far_matches = [*by_leads, *_match_far_solvers(credited)]
            far_people = describe_far_experts(db, far_matches, view, holders, request.limit)
            if parsed_query is None or request.question:
                return Experts(request.query, people, (), problem, far_people)
            corrections = parsed_query.corrections if credited else ()
            corrected_words = {correction.word for correction in corrections}
            unknown_words = tuple(
                word
                for word in parsed_query.unknown_words
                if word not in corrected_words and (lead_query is None or word in lead_query.unknown_words)
            )
            return Experts(request.query, people, corrections, problem, far_people, unknown_words)

        return await self._env.store.read(rank_experts)

    def _search_subject(
        self,
        matcher: Matcher,
        view: PeopleView,
        request: WhoRequest,
        typed: TypedQuery,
        embedding: QueryEmbedding | None,
    ) -> tuple[ParsedQuery, list[Evidence]]:
        db = matcher.db
        query_request = QueryRequest(
            request.query, limit=MAX_RANKED_MATCHES, private_items=matcher.private_items
        )
        names = self._recent_hits.claimed_names
        item_filter = build_filter(db, view, query_request, typed, self._env.now(), names)
        parsed_query = parse_words(matcher, query_request, typed, item_filter)
        item_filter = replace(item_filter, in_transit=True)
        solution_docs = self._solution_documents(db)
        return parsed_query, find_evidence(
            matcher, parsed_query, item_filter, embedding=embedding, solution_docs=solution_docs
        )

    def _search_question(
        self, matcher: Matcher, title: str, lang: str, embedding: QueryEmbedding | None = None
    ) -> tuple[ParsedQuery | None, list[Evidence]]:
        """Find the evidence on a question that meets the lowest threshold."""
        item_filter = ItemFilter(now=self._env.now(), feeds=False, one_per_item=True, in_transit=True)
        parsed_query = parse_question(matcher, title, lang, item_filter)
        if parsed_query is None:
            return None, []
        evidence = find_evidence(
            matcher,
            parsed_query,
            item_filter,
            embedding=embedding,
            solution_docs=self._solution_documents(matcher.db),
            threshold=NEWS_THRESHOLD,
        )
        # An answer need not repeat each word of its question.
        return parsed_query, [
            entry._replace(covers_subject=True)
            for entry in evidence
            if NEWS_THRESHOLD.is_met_by(entry.strength)
        ]

    def _match_leads(
        self, db: sqlite3.Connection, request: WhoRequest, typed: TypedQuery, view: PeopleView
    ) -> tuple[ParsedQuery | None, list[FarMatch]]:
        """Match the items of leads on their own, so that they change no rank of a known person.

        Also return the query as parsed by these items, if they were searched.
        """
        if request.question or request.audience:
            return None, []
        # Leads could otherwise choose the correction.
        query_request = QueryRequest(request.query, limit=MAX_RANKED_MATCHES, as_typed=True)
        now = self._env.now()
        names = self._recent_hits.claimed_names
        item_filter = build_filter(db, view, query_request, typed, now, names)
        if not may_find_leads(view, typed, item_filter):
            return None, []
        documents = self._matchers.catalogue.readable_subset(
            db, lambda group: group.author in view.leads and not group.scope
        )
        text_of = cached_text_loader(self._texts.read_text)
        matcher = self._matchers.for_subset(db, documents, text_of, leads=True)
        parsed_query = parse_words(matcher, query_request, typed, item_filter)
        return parsed_query, lead_matches(find_evidence(matcher, parsed_query, item_filter), view)

    async def find_similar_solved(self, request: SolvedRequest) -> Related:
        """Find the solved questions that resemble a new question."""
        view = self._people.view
        holders = self._get_source_devices()

        def load_questions(db: sqlite3.Connection) -> Related:
            matcher = self._build_matcher(db, view)
            _, evidence = self._search_question(matcher, request.question, self._config.config.lang)
            questions = _list_solved(credit_evidence(db, evidence, view))
            return Related(tuple(summary_of(db, question, view, holders) for question in questions))

        return await self._env.store.read(load_questions)

    async def filter_sendable(self, items: Sequence[ItemSummary]) -> list[ItemSummary]:
        """Return those of `items` whose text the user could send as an answer."""
        view = self._people.view

        def is_sendable(db: sqlite3.Connection, item: ItemSummary) -> bool:
            version = get_record(db, parse_cid(item.id))
            is_picture = (item.media_type or "").startswith("image/")
            if version is None or is_picture:
                return False
            return _may_propose(db, version.record, view.me) or is_own_team_page(db, version.record, view)

        return await self._env.store.read(lambda db: [item for item in items if is_sendable(db, item)])

    async def find_related(
        self, ref: str, *, limit: int, private_items: PrivateItems = PrivateItems.ALL
    ) -> Related:
        """Find items similar to the item `ref`, by its most distinctive words and its meaning.

        Raises:
            DomainError: no such item.
        """
        view = self._people.view
        holders = self._get_source_devices()

        def load_related(db: sqlite3.Connection) -> Related:
            similar = self.find_similar_items(
                db, find_visible_item(db, ref, private_items), limit, private_items
            )
            return Related(tuple(summary_of(db, version, view, holders) for version in similar))

        return await self._env.store.read(load_related)

    def find_similar_items(
        self,
        db: sqlite3.Connection,
        stored: StoredRecord,
        limit: int,
        private_items: PrivateItems = PrivateItems.ALL,
    ) -> list[StoredRecord]:
        """Find items similar to `stored`, the most similar first. Attachments are left out."""
        # Two people's current versions of one page are both documents.
        # Ratings make no item more like another.
        weights = replace(self._config.config.rank_weights, ratings=0.0)
        text_of = cached_text_loader(self._texts.read_text)
        matcher = self._matchers.for_user(
            db, self._people.view, self._config.config, text_of, private_items=private_items
        )
        index = matcher.index
        class_by_stem = terms_of(stored.record).classes
        frequencies = {stem: index.document_frequency([stem], public_only=False) for stem in class_by_stem}
        query = query_of_stems(telling_stems(class_by_stem, frequencies, index.totals().documents))
        embedding = self._semantic_search.embedding_of_item(db, stored.rowid)
        if not query.terms and embedding is None:
            return []
        result = replace(matcher, weights=weights).match(
            ParsedQuery(query),
            ItemFilter(now=self._env.now()),
            limit + _OWN_VERSION_HIT_ALLOWANCE,
            rescore=False,
            embedding=embedding,
        )
        others: dict[Cid, StoredRecord] = {}
        for hit in result.hits:
            others.setdefault(hit.version.record.item_id, hit.version)
        others.pop(stored.record.item_id, None)
        places = ((version, place_of(db, item)) for item, version in others.items())
        return [version for version, place in places if not (place and place.is_attached)][:limit]

    def may_know(
        self, db: sqlite3.Connection, question: StoredRecord, private_items: PrivateItems = PrivateItems.ALL
    ) -> bool:
        """Tell whether a question is personal news.

        It is if it is addressed to the user, or if the user may know the answer. It is also if the user could
        forward it to somebody who may know.
        """
        view = self._people.view
        record = question.record
        is_close = (
            view.distance(record.author, record.audience) == 1
            or view.search_distances.get(record.author) == 1
        )
        # Friends are few, and know people who have written nothing. A team has too many members for that.
        asks_to_pass_on = body_of(record).onward and record.audience not in view.circles
        is_addressed = is_for_named_people(record.audience) or record.audience in view.teams_of_two
        if is_close and (asks_to_pass_on or is_addressed or referral_in(record)):
            return True
        if not is_close and _count_recent_questions(db, question, view) >= _MAX_INDIRECT_QUESTIONS_PER_DAY:
            return False
        guesses = self.guess_answers(db, question, private_items)
        # A friend of a friend may trouble only the experts themselves.
        can_pass_on = is_close and may_pass_on(record, record.author)
        return guesses.user_may_know or (can_pass_on and bool(guesses.people))

    def guess_answers(
        self, db: sqlite3.Connection, question: StoredRecord, private_items: PrivateItems = PrivateItems.ALL
    ) -> Guesses:
        """Find the notes, people and solved questions that may answer a question.

        The result is cached until the user's people change, or a record comes that may affect it.
        """
        changes = self._env.store.changes.count(Topic.PEOPLE, Topic.EMBEDDED, Topic.SETTINGS)
        # A question is stemmed in every language of the index.
        stamp = (changes, self._semantic_search.helps_suggestions, frozenset(languages(db)))

        def guess() -> tuple[Guesses, list[Collection[int]] | None]:
            item = body_of(question.record)
            lang = analysed_as(item)
            embedding = self._semantic_search.embedding_of_question(db, question.rowid, lang)
            view = self._people.view
            matcher = self._build_matcher(db, view, private_items)
            required_words: list[Collection[int]] = []
            guesses = Guesses(())
            for text in _list_question_texts(matcher, question.record):
                parsed_query, evidence = self._search_question(matcher, text, lang, embedding)
                if parsed_query is not None:
                    required_words += list_required_words(parsed_query.query, {lang, *languages(db)})
                credited = credit_evidence(db, evidence, view)
                guesses = guesses.completed_by(_make_guesses(db, question.record, credited, view))
            return guesses, required_words if embedding is None else None

        return self._guesses_caches[private_items].get(db, question.record.id, stamp, guess)

    def _solution_documents(self, db: sqlite3.Connection) -> dict[int, list[Cid]]:
        cache_slot: Slot[dict[int, list[Cid]]] = self._solutions_cache.slot(None, stamp=_newest_record_id(db))
        if cache_slot.value is not None:
            return cache_slot.value
        return cache_slot.store(solution_documents(db))

    def _build_matcher(
        self, db: sqlite3.Connection, view: PeopleView, private_items: PrivateItems = PrivateItems.ALL
    ) -> Matcher:
        text_of = cached_text_loader(self._texts.read_text)
        matcher = self._matchers.for_user(db, view, self._config.config, text_of, private_items=private_items)
        return without_counting_questions(matcher)


def _list_question_texts(matcher: Matcher, question: Record) -> list[str]:
    """List the texts by which a question is searched, since either may be a mere "Help" or "Any ideas?"."""
    item = body_of(question)
    if item.excerpt in ("", item.title) or referral_in(question):
        return [item.title]

    def has_enough_words(text: str) -> bool:
        parsed_query = parse_question(matcher, text, analysed_as(item), ItemFilter())
        return parsed_query is not None and len(parsed_query.query.terms) >= MIN_SHARED_WORDS

    return list(filter(has_enough_words, (item.title, item.excerpt))) or [f"{item.title} {item.excerpt}"]


def _make_guesses(
    db: sqlite3.Connection, question: Record, credited: Sequence[Credit], view: PeopleView
) -> Guesses:
    credited = [credit for credit in credited if credit.version.record.item_id != question.item_id]
    solved = tuple(version.record for version in _list_solved(credited))
    askers = {question.author, owner_of(db, question.item_id)}
    if view.me in askers:
        return Guesses(solved)
    credited = [credit for credit in credited if credit.speaker is None and credit.person not in askers]
    members = view.members(question.audience or "")
    # Only another reader of the question can answer it in the user's place.
    readers = credited if question.audience is None else _credits_of(credited, members | {view.me})
    knowing_readers = rank_people(take_passing_credits(readers, NEWS_THRESHOLD))
    outsiders = _credits_of(credited, view.trusted.union(*view.colleagues.values()) - members)
    own_texts = [credit for credit in _credits_of(credited, {view.me}) if _is_text(credit.version.record)]
    sendable = [credit for credit in own_texts if _may_propose(db, credit.version.record, view.me)]
    in_teams = [credit for credit in own_texts if credit.version.record.audience in view.circles]
    return Guesses(
        solved,
        own_notes=_list_hinted_texts(sendable),
        team_pages=_list_hinted_texts(in_teams),
        people=tuple(
            KnowingPerson(credit.person, credit.version.record)
            for credit in take_passing_credits(outsiders, HINT_THRESHOLD)
        ),
        user_may_know=may_know(knowing_readers, view.me, question.author),
    )


def _is_text(version: Record) -> bool:
    return version.kind in ("note", "page")


def _credits_of(credited: Iterable[Credit], people: Collection[AuthorId]) -> list[Credit]:
    return [credit for credit in credited if credit.person in people]


def _list_hinted_texts(credited: Iterable[Credit]) -> tuple[Record, ...]:
    return tuple(credit.version.record for credit in take_passing_credits(credited, HINT_THRESHOLD))


def _list_solved(credited: Iterable[Credit]) -> list[StoredRecord]:
    """List the solved questions that are like a new one, which they must be by their own titles too."""
    questions = [
        credit.version
        for credit in credited
        if credit.evidence.stored.record.kind == "question"
        and credit.evidence.strength.title_share
        and HINT_THRESHOLD.is_met_by(credit.evidence.strength)
    ]
    return questions[:_MAX_SOLVED_QUESTIONS]


def _match_far_solvers(credited: Iterable[Credit]) -> list[FarMatch]:
    """List the solutions whose writers are known only by a go-between's word."""
    return [
        FarMatch(FarWriter(None, credit.speaker, (credit.person,)), credit.version, credit.evidence)
        for credit in credited
        if credit.speaker
    ]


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


def _describe_expert(
    db: sqlite3.Connection,
    expert: RankedExpert,
    credited: Sequence[Credit],
    view: PeopleView,
    holders: SourceDevices,
) -> Expert:
    author = expert.author
    own_credits = _credits_of(credited, {author})
    versions = {credit.version.record.id: credit.version for credit in own_credits}
    covering = {credit.version.record.id for credit in own_credits if credit.evidence.covers_subject}
    counted_items = [item for item in expert.items if item in covering]
    is_far_behind = own_credits[0].evidence.score < NEWS_THRESHOLD.share_of_best * credited[0].evidence.score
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
        score=expert.score,
        matching=len(counted_items),
        weak=is_far_behind and not any(credit.evidence.is_full for credit in own_credits),
        items=tuple(
            summary_of(db, versions[item], view, holders)
            for item in (counted_items or expert.items)[:MAX_ITEMS_PER_EXPERT]
            if isinstance(versions[item].record.body, Item)
        ),
    )
