"""Choice of the peers that may get a query, and the report of who got it (SPEC, Search, Asking others)."""

from collections.abc import Iterable
from collections.abc import Set as AbstractSet
from dataclasses import replace

from pkn_protocol.control.query import QueryResult, Scope
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.search.budget import Budget
from pkn_protocol.search.patience import PeerCandidate
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.teams.team import AnyCircle, readers_of
from pknd.network.channel.connection import Connection
from pknd.network.sync.service import Sync
from pknd.search.peers.waiting import QueryFanOut
from pknd.search.query_state import QueryState
from pknd.social.trust.audiences import circle_label, find_audience, past_notice, person_label
from pknd.social.trust.own_circles import PUBLIC, TRUSTED
from pknd.social.trust.view import PeopleView


class Recipients:
    """Connected peers that one query may be sent to. A search within an audience asks only its readers."""

    def __init__(
        self,
        view: PeopleView,
        sync: Sync,
        connections: Iterable[Connection],
        scope: Scope,
        circle: str | None,
    ) -> None:
        self._view = view
        self._sync = sync
        self._scope = scope
        self._audience = PUBLIC if circle is None else find_audience(view, circle)
        self._readers: AbstractSet[AuthorId] | None = None
        """The readers of the audience that is searched, or None if the search is not limited to one."""
        if self._audience != PUBLIC:
            self._readers = view.readers(self._audience) | {view.me}
        may_forward = self._audience == PUBLIC and scope is not Scope.TEAMS
        # One hop reaches the peers that are asked, and lets none of them forward.
        self.budget = Budget() if may_forward else Budget(hops=1)
        self.peers = {
            connection.peer.device: connection
            for connection in connections
            if self._may_ask(connection.peer.author)
        }

    def likely_recipient_names(self, query_text: str) -> tuple[str, ...]:
        """Name the people whom a query will probably ask. Any colleague may have to confirm a phrase."""
        has_quotes = '"' in query_text
        likely_connections = []
        for connection in self.peers.values():
            is_only_colleague = connection.peer.author in self._view.mere_colleagues
            if not is_only_colleague or self._may_have_new_items(connection) or has_quotes:
                likely_connections.append(connection)
        return self._peer_names(likely_connections)

    def candidates(self, state: QueryState, limit: int, fan_out: QueryFanOut) -> list[PeerCandidate]:
        """Describe each peer by the facts that decide whether and when it is asked."""
        confirming_people = state.confirming_people(limit, self._view.introducers)
        score_by_author = _sum_scores_by_author(state)
        candidates = []
        for device, connection in self.peers.items():
            author = connection.peer.author
            candidate = PeerCandidate(
                device,
                author,
                distance=self._view.search_distances.get(author),
                promise=score_by_author.get(author, 0.0),
                unknown=self._may_have_new_items(connection),
                rtt_ms=connection.rtt_ms,
                silences=0 if fan_out.is_worth_waiting_for(connection) else 1,
                confirms=author in confirming_people,
                knows_others=self._knows_others(connection),
                colleague=author in self._view.mere_colleagues,
            )
            candidates.append(candidate)
        return candidates

    def add_peer_report(self, result: QueryResult, fan_out: QueryFanOut, state: QueryState) -> QueryResult:
        """Add to a result the names of the people who were asked, and of those whose answers are missing."""
        view = self._view
        answers = fan_out.final_parts
        asked_people = {connection.peer.author for connection in fan_out.requests}
        connected = {connection.peer.author for connection in self.peers.values()}
        colleagues = self._colleagues_to_report(asked_people)
        offline = {person for person in view.trusted - connected if self._may_ask(person)}
        unasked = connected - asked_people - view.mere_colleagues
        unasked -= self._people_with_nothing_new() & {
            connection.peer.author
            for device, connection in self.peers.items()
            if device in state.common_texts
        }
        return replace(
            result,
            searched_teams=tuple(circle_label(view, team) for team in self._find_whole_teams(state)),
            asked=self._peer_names(fan_out.requests),
            forwarders=self._peer_names(peer for peer, part in fan_out.parts if part.has_more),
            silent=self._peer_names(fan_out.requests.keys() - answers.keys()),
            silent_behind=self._peer_names(peer for peer, part in answers.items() if part.is_partial),
            offline=self._names(offline),
            unasked=self._names(unasked),
            unasked_behind=self._peer_names(peer for peer, part in answers.items() if part.is_cut_by_budget),
            awaitable=self._names(self._people_to_await() - {peer.peer.author for peer in answers}),
            colleagues=len(colleagues),
            colleagues_asked=len(colleagues & asked_people),
            colleagues_missed=len(colleagues - asked_people - self._people_with_nothing_new()),
            offered_teams=self._team_labels(ask_setting=None),
            teams_off=self._team_labels(ask_setting=False),
        )

    def askable_audiences(self) -> tuple[str, ...]:
        """Name the audiences that the user could ask a question.

        A search within one audience offers only that audience, and one within the teams leaves out friends.
        """
        view = self._view
        groups: list[str] = []
        people: set[AuthorId] = set()
        for audience in self._searched_audiences():
            if not view.readers(audience) or (audience == TRUSTED and self._scope is Scope.TEAMS):
                continue
            team = view.circles.get(audience)
            if audience in view.teams_of_two:
                # A later member would read the team's past.
                people |= view.readers(audience) & view.team_of_two_people
            elif audience == TRUSTED:
                groups.append(TRUSTED)
            elif team and view.me not in readers_of(team):
                groups.append(circle_label(view, team))
        return (*groups, *sorted(person_label(view, person) for person in people))

    def past_notices(self) -> tuple[str, ...]:
        """Say of which searched teams and sections the user cannot read the earlier pages."""
        searched = set(self._searched_audiences())
        circles = (team for team in self._view.circles.values() if searched & {team.id, followed_team(team)})
        return tuple(sorted(filter(None, (past_notice(self._view, circle) for circle in circles))))

    def _find_whole_teams(self, state: QueryState) -> list[AnyCircle]:
        """List the searched teams of which, by a comparison with a member, every note is indexed here."""
        view = self._view

        def is_whole(circle: AnyCircle) -> bool:
            people = (circle.people | circle.former) - view.blocked
            return any(
                common.includes_circle(people, circle.epochs) for common in state.common_texts.values()
            )

        if state.items_arriving:
            return []
        team_ids = set(self._searched_audiences()) & (view.circles.keys() - view.teams_of_two.keys())
        for circle in view.circles.values():
            if not (circle.has_past(view.me) and is_whole(circle)):
                team_ids -= {circle.id, followed_team(circle)}
        return [view.circles[team_id] for team_id in sorted(team_ids)]

    def _people_to_await(self) -> frozenset[AuthorId]:
        """Return the friends and colleagues who may add something. The others seldom connect."""
        scope = Scope.HORIZON if self._scope is Scope.EVERYONE else self._scope
        return people_to_ask(self._view, self._audience, scope) - self._people_with_nothing_new()

    def _searched_audiences(self) -> list[str]:
        if self._readers is not None:
            return [self._audience]
        teams = [team.id for team in self._view.circles.values() if not followed_team(team)]
        return [TRUSTED, *teams]

    def _colleagues_to_report(self, asked: AbstractSet[AuthorId]) -> AbstractSet[AuthorId]:
        """Return the people who get queries only as colleagues. A search within an audience reports none."""
        if self._readers is not None:
            return set()
        return (self._view.queried_colleagues | asked) & self._view.mere_colleagues

    def _people_with_nothing_new(self) -> set[AuthorId]:
        return {
            connection.peer.author
            for connection in self.peers.values()
            if not self._may_have_new_items(connection)
        }

    def _team_labels(self, *, ask_setting: bool | None) -> tuple[str, ...]:
        """Name the teams with this setting for queries, if it matters for any member. None means unset."""
        if self._readers is not None:
            return ()
        view = self._view
        labels = []
        for team in view.circles.values():
            if view.queried_teams.get(team.id) is not ask_setting:
                continue
            if team.id in view.teams_of_two or followed_team(team):
                continue
            if not view.mere_colleagues.isdisjoint(view.members(team.id)):
                labels.append(circle_label(view, team))
        return tuple(labels)

    def _may_ask(self, person: AuthorId) -> bool:
        may_read = self._readers is None or person in self._readers
        return may_read and self._view.may_ask(person, self._scope)

    def _knows_others(self, connection: Connection) -> bool:
        """Tell whether a peer can answer with items by authors whom the user does not know."""
        is_known = connection.peer.author in self._view.neighbours
        return self._readers is None and is_known and self._sync.knows_other_authors(connection)

    def _may_have_new_items(self, connection: Connection) -> bool:
        """Tell whether a peer may have items whose summaries are not stored locally."""
        return not self._sync.has_caught_up_with(connection) or self._knows_others(connection)

    def _peer_names(self, connections: Iterable[Connection]) -> tuple[str, ...]:
        return self._names({connection.peer.author for connection in connections})

    def _names(self, people: Iterable[AuthorId]) -> tuple[str, ...]:
        return tuple(sorted(self._view.peer_label(person) for person in people))


def people_to_ask(view: PeopleView, audience: str | None, scope: Scope) -> frozenset[AuthorId]:
    """Return who may get a search within an audience, connected or not. Strangers are left out."""
    people = view.neighbours if audience is None or audience == PUBLIC else view.readers(audience)
    known_people = (people & view.neighbours) - {view.me}
    return frozenset(person for person in known_people if view.may_ask(person, scope))


def _sum_scores_by_author(state: QueryState) -> dict[AuthorId, float]:
    scores: dict[AuthorId, float] = {}
    for cid, rank in state.ranks.items():
        author = state.records[cid].record.author
        scores[author] = scores.get(author, 0.0) + rank.score
    return scores
