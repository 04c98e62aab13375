"""The sentences and links around a search's results."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple
from urllib.parse import urlencode

from yarl import URL

from pkn_protocol import amounts
from pkn_protocol.control.query import Hit, QueryResult, Scope
from pkn_protocol.control.summaries import ItemSummary
from pkn_protocol.search.proposed_question import proposed_question
from pkn_protocol.search.weak_hits import describe_missing_words, words_missing_in_all
from pkn_protocol.values import value_class
from pknd.frontends.web.common.advice import StepLink
from pknd.frontends.web.common.words import as_sentence, informative_tags, join_with_and
from pknd.frontends.web.context import KnownPeople
from pknd.frontends.web.search.addresses import SearchParams
from pknd.frontends.web.search.filter_form import chosen_author

_MAX_NAMED_RECIPIENTS = 4
_MAX_COMMON_TAGS = 8


class WiderSearch(NamedTuple):
    """A search that may find more, with its consequence."""

    label: str
    address: str
    consequence: str
    asks_more: bool = False
    """Whether more people get the words. Such a search is a button, and never a link."""


@value_class
class SearchPage:
    """A search as its page describes it. A search without words lists items, and has no `result`."""

    params: SearchParams
    url: URL
    result: QueryResult | None
    items: Sequence[ItemSummary]
    known_people: KnownPeople
    pending_names: Sequence[str]
    """The people whom the page's script is about to ask."""
    longer_wait_s: int
    has_more: bool
    cursor: str | None
    has_only_teams: bool

    @property
    def title(self) -> str:
        author = chosen_author(self.params, self.known_people)
        fallback = self.known_people.display_name(author) if author else "Search"
        return self.params.words or ", ".join(self.params.filters.tags) or fallback

    @property
    def status(self) -> str:
        """The sentences that say who was asked, and whose answers are missing."""
        result = self.result
        if result is None or self.pending_names:
            return ""
        if self.items:
            clauses = [result.short_reach(), *result.team_gaps()]
        else:
            clauses = [result.local_reach(), *result.reach()] if result.searched_teams else result.reach()
        sentences = [as_sentence(clause) for clause in clauses]
        if result.offered_teams:
            sentences.append(f"Your searches do not go to {join_with_and(list(result.offered_teams))} yet.")
        if result.silent or result.silent_behind:
            sentences.append("Not complete:")
        return " ".join([*sentences, *map(as_sentence, result.gaps())])

    @property
    def status_links(self) -> dict[str, StepLink]:
        """The links after the status, by their ids. The page's script follows `asking`."""
        if self.pending_names:
            names = join_with_and(list(self.pending_names))
            if len(self.pending_names) > _MAX_NAMED_RECIPIENTS:
                names = "your friends and colleagues"
            return {"asking": StepLink(f"The search goes to {names} …", self._waiting_address("usual"))}
        links = {}
        if self.result and (self.result.silent or self.result.silent_behind):
            links["waiting"] = StepLink("Wait longer", self._waiting_address(str(self.longer_wait_s)))
        return links

    @property
    def has_poor_results(self) -> bool:
        return self.result is not None and not self.result.has_good_hit()

    @property
    def question(self) -> str:
        """The words that "Ask people" proposes. Each search begins with a local stage, whatever its scope."""
        return proposed_question(replace(self.result, scope=self.params.scope)) if self.result else ""

    @property
    def may_keep_looking(self) -> bool:
        return self.result is not None and not self.pending_names and not self.params.local_only

    @property
    def looking_offer(self) -> str:
        offer = self.result.looking_offer() if self.result and self.may_keep_looking else ""
        return offer and f"pkn can keep looking, and {offer}."

    @property
    def heading(self) -> str:
        params = self.params
        if self.result:
            results = f"{amounts.count(len(self.items), 'result')} for “{params.words}”"
            return f"The first {results}" if self.has_more else results
        if params.unanswered:
            return "Questions that wait for an answer, newest first"
        if author := chosen_author(params, self.known_people):
            name = "you" if author == self.known_people.me else self.known_people.display_name(author)
            return f"What {name} wrote, newest first"
        if params.filters.tags:
            return f"Tagged {', '.join(params.filters.tags)}, newest first"
        return "Newest first"

    @property
    def heading_without_results(self) -> str:
        params = self.params
        result = self.result
        if result is None:
            return "No question waits for an answer." if params.unanswered else "There is nothing here yet."
        if self.pending_names or not result.complete:
            return f"Nothing about “{params.words}” has arrived yet."
        if params.is_narrowed and not result.past_notices:
            return f"Nothing about “{params.words}” matches these filters."
        has_missed_colleagues = result.colleagues_missed or result.teams_off or result.offered_teams
        if result.gaps() or params.scope in (Scope.LOCAL, Scope.TEAMS) or has_missed_colleagues:
            return f"Nothing about “{params.words}” was found."
        place = "in your teams" if self.has_only_teams else "near you"
        return f"Nobody {place} has written about “{params.words}”."

    @property
    def missing_words(self) -> str:
        """The sentence on the words that no result has, apart from those that were corrected."""
        if self.result is None or self.pending_names:
            return ""
        hits = [item for item in self.items if isinstance(item, Hit)]
        return describe_missing_words(words_missing_in_all(hits), self.result.corrected)

    @property
    def hint(self) -> str:
        """The reason why the words found little. A phrase that no text has is explained apart."""
        if self.result is None:
            return ""
        if self.result.excluded:
            return as_sentence(self.result.hint)
        return "" if self.result.unquoted else self.result.hint

    @property
    def more_link(self) -> StepLink | None:
        if self.cursor:
            return StepLink("Older ones", self.params.address(after=self.cursor))
        if self.has_more and not self.params.shows_more:
            return StepLink("More", self.params.address(more="1"))
        return None

    @property
    def reasons_link(self) -> StepLink:
        if self.params.explains:
            return StepLink("Hide the reasons", self.params.address(why=None))
        return StepLink("Why these results?", self.params.address(why="1"))

    @property
    def experts_address(self) -> str:
        return f"/who?{urlencode({'q': self.params.words})}"

    @property
    def further_search(self) -> WiderSearch | None:
        """The search that goes one step further than this one."""
        if self.params.scope is Scope.EVERYONE:
            return None
        if self.params.scope is Scope.HORIZON:
            address = self.params.address(scope=Scope.EVERYONE, only=None)
            consequence = "people you do not know then see your search"
            return WiderSearch("Search more computers", address, consequence, asks_more=True)
        address = self.params.address(scope=Scope.HORIZON, only=None)
        consequence = "friends and colleagues then see the words of this one search"
        return WiderSearch("Search other computers too", address, consequence, asks_more=True)

    @property
    def wider_searches(self) -> list[WiderSearch]:
        params = self.params
        searches = []
        if self.result and self.result.unquoted:
            reason = "some texts have these words, but not as a phrase"
            searches.append(
                WiderSearch("Search without the quotes", params.address(q=self.result.unquoted), reason)
            )
        if params.is_narrowed:
            consequence = "without the filters"
            asks_more = params.is_limited_to_readers and not params.local_only
            if asks_more:
                consequence += ", so friends and colleagues may see your words"
            address = params.without_filters().address()
            searches.append(WiderSearch("Look everywhere", address, consequence, asks_more))
        if self.further_search:
            searches.append(self.further_search)
        return searches

    @property
    def tag_links(self) -> list[StepLink]:
        """The results' most frequent tags, each with the search that it narrows."""
        counts = Counter[str]()
        for item in self.items:
            counts.update(informative_tags(item.tags, item.folder if isinstance(item, Hit) else None))
        return [
            StepLink(tag, self.params.address(tag=tag)) for tag, _ in counts.most_common(_MAX_COMMON_TAGS)
        ]

    def _waiting_address(self, wait: str) -> str:
        return str(self.url.update_query(wait=wait))
