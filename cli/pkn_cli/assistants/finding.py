"""The tools that find notes and people."""

from collections.abc import Iterator, Sequence
from typing import Annotated

from pydantic import Field

from pkn_cli.assistants.arguments import MAX_NAME_CHARS, Brief, Limit, Note, Team
from pkn_cli.assistants.permissions import Permissions
from pkn_cli.assistants.replies import ReplyBuilder, person_json, present_fields
from pkn_cli.client import JsonObject
from pkn_cli.output.command_hints import shell_command
from pkn_client import Error
from pkn_client.calls import Caller
from pkn_protocol.control.circles import CIRCLES
from pkn_protocol.control.collections import TREE, TreeRequest
from pkn_protocol.control.discovering import RELATED, WHO, RelatedFilter, WhoRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.query import QUERY, QueryRequest, QueryResult, Scope
from pkn_protocol.control.summaries import ITEMS, ItemSummary, ListFilter
from pkn_protocol.naming import PersonName, name_author, name_far_expert
from pkn_protocol.search.filter_types import FILTER_TYPES
from pkn_protocol.search.proposed_question import proposed_question
from pkn_protocol.search.typed_query import MAX_QUERY_CHARS, TypedQuery, read_query

_MAX_LISTED_NOTES = 100
_NO_MODEL_HINT = "a search model was not available; try other words too"
_FILTERS = "; ".join(f"{row.name}:{row.example} ({row.help})" for row in FILTER_TYPES.values())
_QUESTION = Field(
    description=(
        f'Words or a whole question, with "a phrase", -without, begin* and filters: {_FILTERS}.'
        f" Kinds are {', '.join(Kind)}. A minus negates a filter, and OR joins two of the same name."
        " sort:newest sorts by date."
    ),
    max_length=MAX_QUERY_CHARS,
)
_SUBJECT = Field(description="A few words, as for search.", min_length=1, max_length=MAX_QUERY_CHARS)
_PERSON = Field(description="A person's name.", max_length=MAX_NAME_CHARS)
_FOLDER = Field(description='A path such as "/policies/travel".', max_length=2048)
_SKIP = Field(description="The number of notes to skip.", ge=0, le=100_000)
_CIRCLE = Field(description="The older name of `team`.", max_length=MAX_NAME_CHARS)


class FindingTools:
    def __init__(self, client: Caller, permissions: Permissions) -> None:
        self._client = client
        self._permissions = permissions

    def search(
        self, question: Annotated[str, _QUESTION], limit: Limit = 10, brief: Brief = False
    ) -> JsonObject:
        """Search notes, pages, files and their comments. Each result has the passage that matched.

        With filters alone, such as "team:aero since:7d", it lists what was last written or changed.
        """
        typed = read_query(question)
        if not typed.words:
            return self._list_latest(typed, limit, brief=brief)
        scope = Scope.HORIZON if self._permissions.people else Scope.LOCAL
        request = QueryRequest(
            question, limit=limit, scope=scope, private_items=self._permissions.private_items
        )
        result = self._client.call(QUERY, request)
        builder = ReplyBuilder(self._client, result.hits, brief=brief)
        reply = {"notes": list(map(builder.hit, result.hits)), "hint": "; ".join(_list_hints(result))}
        return builder.finish(reply | present_fields({"missing_words": result.missing_words}))

    def _list_latest(self, typed: TypedQuery, limit: int, *, brief: bool) -> JsonObject:
        list_filter = ListFilter(
            conditions=tuple(map(str, typed.conditions)),
            limit=limit,
            attachments=False,
            private_items=self._permissions.private_items,
        )
        latest = self._client.call(ITEMS, list_filter)
        builder = ReplyBuilder(self._client, latest.items, brief=brief)
        notes = [
            builder.summary(item) | present_fields({"edited": item.id != item.item}) for item in latest.items
        ]
        return builder.finish({"notes": notes, "hint": "", "more": latest.cursor is not None})

    def who_knows(self, subject: Annotated[str, _SUBJECT], brief: Brief = False) -> JsonObject:
        """Find people who wrote about a subject. No other machine is asked."""
        experts = self._client.call(WHO, WhoRequest(query=subject, private=self._permissions.private))
        items = [item for expert in experts.nearer_people for item in expert.items]
        items += [item for expert in experts.friends_friends for item in expert.items]
        builder = ReplyBuilder(self._client, items, brief=brief)

        def describe(name: PersonName, count: int, sources: Sequence[ItemSummary]) -> JsonObject:
            return {
                **person_json(name, "name"),
                "notes": count,
                **present_fields({"only_partial_matches": not count}),
                "sources": list(map(builder.summary, sources)),
            }

        people = []
        for expert in experts.nearer_people:
            person = describe(name_author(expert), expert.matching, expert.items)
            if not brief:
                person["examples"] = [item.title for item in expert.items]
            people.append(person)
        friends_friends = [
            describe(name_far_expert(expert), expert.matching, expert.items)
            for expert in experts.friends_friends
        ]
        hint = _NO_MODEL_HINT if experts.meaning_problem else ""
        return builder.finish({"people": people, "friends_friends": friends_friends, "hint": hint})

    def related(self, note: Note, limit: Limit = 5, brief: Brief = False) -> JsonObject:
        """List notes that are similar to one."""
        related_filter = RelatedFilter(limit, self._permissions.private_items, self._permissions.people)
        similar = self._client.call(RELATED.of(note), related_filter)
        builder = ReplyBuilder(self._client, similar.items, brief=brief)
        return builder.finish({"notes": list(map(builder.summary, similar.items))})

    def list_collection(
        self,
        team: Team = "",
        person: Annotated[str, _PERSON] = "",
        folder: Annotated[str, _FOLDER] = "/",
        skip: Annotated[int, _SKIP] = 0,
        circle: Annotated[str, _CIRCLE] = "",
        brief: Brief = False,
    ) -> JsonObject:
        """List the notes and subfolders in a folder of a team, of a person, or else of the user.

        `circles` in the answer are the user's teams. If it has `more`, ask again and skip the notes you have.
        """
        if team and circle and team != circle:
            raise Error("bad-request", "two different teams are named", "give only the argument `team`")
        request = TreeRequest(
            circle=team or circle or None,
            author=person or None,
            folder=folder,
            depth=1,
            limit=skip + _MAX_LISTED_NOTES,
            private_items=self._permissions.private_items,
        )
        tree = self._client.call(TREE, request)
        builder = ReplyBuilder(self._client, brief=brief)
        notes = []
        for entry in tree.entries[skip:]:
            note = {"id": entry.id, "title": entry.title, "kind": entry.kind}
            note |= present_fields({"from_web": entry.kind == Kind.BOOKMARK})
            note |= builder.citation(entry.id, entry.time, entry.audience)
            if brief:
                # The address has it.
                del note["id"]
            notes.append(note)
        folders = [{"folder": subfolder.path, "notes": subfolder.items} for subfolder in tree.folders]
        teams = [joined.name for joined in self._client.call(CIRCLES).circles if joined.joined]
        return builder.finish({"folders": folders, "notes": notes, "more": tree.more, "circles": teams})


def _list_hints(result: QueryResult) -> Iterator[str]:
    if result.hint:
        yield result.hint
    yield from result.advice
    for suggestion in dict.fromkeys((*result.corrected, *result.did_you_mean)):
        verb = "searched for" if suggestion in result.corrected else "try"
        yield f'{verb} "{suggestion.instead}" instead of "{suggestion.word}"'
    if result.unquoted and result.hits:
        yield "no note has the phrase; these have its words"
    if result.meaning_problem:
        yield _NO_MODEL_HINT
    if result.arriving:
        yield "notes are still arriving; ask again in a moment"
    yield from result.gaps()
    if result.askable and not result.has_good_hit():
        command = shell_command(
            "pkn ask {} --to {}", proposed_question(result) or "QUESTION", result.askable[0]
        )
        yield f"if no note answers, the user can ask people: {command}"
