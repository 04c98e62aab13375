"""Choice of the peers that may get a query, and the report of who got it (SPEC, Search, Asking others)."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from pkn_protocol.control.query import QueryResult, Scope
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.search.budget import Budget
from pkn_protocol.search.patience import PeerCandidate
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.teams.team import readers_of
from pknd.finding.search.peers.waiting import QueryFanOut
from pknd.finding.search.query_state import QueryState
from pknd.network.channel.connection import Connection
from pknd.network.sync.service import Sync
from pknd.social.trust.audiences import circle_label, find_audience, person_label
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
        self._audience = audience = PUBLIC if circle is None else find_audience(view, circle)
        self._readers = None if audience == PUBLIC else view.readers(audience) | {view.me}
        # One hop reaches the readers, and lets none of them forward.
        self.budget = Budget() if self._readers is None else Budget(hops=1)
        self.peers = {
            connection.peer.device: connection
            for connection in (() if scope is Scope.LOCAL else connections)
            if self._may_read(person := connection.peer.author)
            and (scope is Scope.EVERYONE or person in view.trust_network or person in view.queried_colleagues)
        }

    def likely_recipient_names(self, query_text: str) -> tuple[str, ...]:
        """Name the people whom a query will probably ask. Any colleague may have to confirm a phrase."""
        return self._person_names(
            connection
            for connection in self.peers.values()
            if connection.peer.author not in self._view.circle_only_people
            or self._may_have_new_items(connection)
            or '"' in query_text
        )

    def candidates(self, state: QueryState, limit: int, fan_out: QueryFanOut) -> list[PeerCandidate]:
        """Describe each peer by the facts that decide whether and when it is asked."""
        # These authors have the missing texts, so they can confirm the quoted phrases.
        confirming_authors = state.unconfirmed_authors(limit)
        score_by_author: dict[AuthorId, float] = {}
        for cid, rank in state.ranks.items():
            author = state.records[cid].record.author
            score_by_author[author] = score_by_author.get(author, 0.0) + rank.score
        return [
            PeerCandidate(
                device,
                author := connection.peer.author,
                self._view.search_distances.get(author),
                score_by_author.get(author, 0.0),
                unknown=self._may_have_new_items(connection),
                rtt_ms=connection.rtt_ms,
                silences=int(not fan_out.is_worth_waiting_for(connection)),
                confirms=author in confirming_authors,
                knows_others=self._knows_others(connection),
                colleague=author in self._view.circle_only_people,
            )
            for device, connection in self.peers.items()
        ]

    def add_peer_report(self, result: QueryResult, fan_out: QueryFanOut) -> QueryResult:
        """Add to a result the names of the people who were asked, and of those whose answers are missing."""
        view = self._view
        answers = fan_out.final_parts
        asked = {connection.peer.author for connection in fan_out.requests}
        connected = {connection.peer.author for connection in self.peers.values()}
        colleagues = (
            (view.queried_colleagues | asked) & view.circle_only_people if self._readers is None else set()
        )
        with_nothing_new = {
            connection.peer.author
            for connection in self.peers.values()
            if not self._may_have_new_items(connection)
        }
        return replace(
            result,
            asked=self._person_names(fan_out.requests),
            forwarders=self._person_names(peer for peer, part in fan_out.parts if part.has_more),
            silent=self._person_names(fan_out.requests.keys() - answers.keys()),
            silent_behind=self._person_names(peer for peer, part in answers.items() if part.is_partial),
            offline=tuple(sorted(map(view.peer_label, filter(self._may_read, view.trusted - connected)))),
            unasked=tuple(sorted(map(view.peer_label, connected - asked - view.circle_only_people))),
            unasked_behind=self._person_names(
                peer for peer, part in answers.items() if part.is_cut_by_budget
            ),
            colleagues=len(colleagues),
            colleagues_asked=len(colleagues & asked),
            colleagues_missed=len(colleagues - asked - with_nothing_new),
            offered_teams=self._team_labels(ask_setting=None),
            teams_off=self._team_labels(ask_setting=False),
        )

    def askable_audiences(self) -> tuple[str, ...]:
        """Name the audiences that the user could ask a question.

        A search within one audience offers only that audience.
        """
        view = self._view
        teams = [team.id for team in view.circles.values() if not followed_team(team)]
        audiences = (TRUSTED, *teams) if self._readers is None else (self._audience,)
        groups: list[str] = []
        people: set[AuthorId] = set()
        for audience in filter(view.readers, audiences):
            team = view.circles.get(audience)
            if audience in view.teams_of_two:
                # A later member would read the team's past.
                people |= view.readers(audience) & view.team_of_two_people
            elif audience == TRUSTED:
                groups.append(TRUSTED)
            elif team and view.me not in readers_of(team):
                groups.append(circle_label(view, team))
        return (*groups, *sorted(person_label(view, person) for person in people))

    def _team_labels(self, *, ask_setting: bool | None) -> tuple[str, ...]:
        view = self._view
        return tuple(
            circle_label(view, team)
            for team in (view.circles.values() if self._readers is None else ())
            if view.queried_teams.get(team.id) is ask_setting
            and team.id not in view.teams_of_two
            and not followed_team(team)
            and not view.circle_only_people.isdisjoint(view.members(team.id))
        )

    def _may_read(self, person: AuthorId) -> bool:
        return self._readers is None or person in self._readers

    def _knows_others(self, connection: Connection) -> bool:
        is_known = connection.peer.author in self._view.neighbours
        return self._readers is None and is_known and self._sync.knows_other_authors(connection)

    def _may_have_new_items(self, connection: Connection) -> bool:
        """Tell whether a peer may have items whose summaries are not stored locally."""
        peer = self._sync.peers().get(connection.peer.device)
        is_in_step = (
            peer is not None and peer.in_step.is_set() and connection.peer.author in self._view.neighbours
        )
        return not is_in_step or self._knows_others(connection)

    def _person_names(self, connections: Iterable[Connection]) -> tuple[str, ...]:
        return tuple(
            sorted(map(self._view.peer_label, {connection.peer.author for connection in connections}))
        )
