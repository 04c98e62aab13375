"""Mentions (`@Name`) in the user's texts: finding the people meant, warnings, and autocompletion."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import TypeVar

from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.records import limits
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import AuthorId, Cid, parse_did_key
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.values import value_class
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.comments import without_comments
from pknd.library.links.mention_names import MentionIndex, Named
from pknd.library.references import find_item
from pknd.social.trust.audiences import find_audience
from pknd.social.trust.member_names import folded
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.reading import SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.lookup import COLUMNS, StoredRecord, get, held_of_row
from pknd.storage.store.records.version_list import distinct_versions

_Request = TypeVar("_Request", PublishRequest, EditRequest)
_PROSE = ("text/markdown", "text/plain")
_WRITTEN_KINDS = ("note", "page", "question", "bookmark")
_MAX_COMPLETIONS, _MAX_WARNINGS = 8, 10


@value_class
class MentionAudience:
    """People who can read a text. A mention by `@Name` notifies only these people."""

    audience: str
    known: frozenset[AuthorId]
    through: AuthorId | None = None  # Anyone whom this person trusts can read it too.


@value_class
class Offer:
    """Autocompletion entry for a mention: the person's name, a hint, and the text to insert."""

    label: str
    detail: str
    insert: str


def readers_for(view: PeopleView, audience: str) -> MentionAudience:
    """Return the readers of a text that the user publishes for `audience`."""
    return MentionAudience(
        audience, (view.neighbours if audience == PUBLIC else view.readers(audience)) | {view.me}
    )


def readers_of(db: sqlite3.Connection, view: PeopleView, item: Cid) -> MentionAudience:
    """Return the readers of an item and of the comments on it."""
    first = (get(db, item) or distinct_versions(db, item)[-1]).record
    audience = first.audience or PUBLIC
    if first.author != view.me and audience == TRUSTED:
        wrote = db.execute("SELECT DISTINCT author FROM record WHERE item = ? AND shown", (item,))
        return MentionAudience(audience, frozenset({view.me, *(author for (author,) in wrote)}), first.author)
    if only_member(audience) == view.me:
        return MentionAudience(audience, frozenset({view.me, first.author}))
    return readers_for(view, audience)


def _names(view: PeopleView, readers: MentionAudience) -> MentionIndex:
    people = (view.neighbours | view.writers | readers.known) - view.blocked
    return MentionIndex(view, people, readers.audience, readers.known)


def mentioned(view: PeopleView, text: str, readers: MentionAudience) -> tuple[AuthorId, ...]:
    """List the readers whom a text mentions by `@Name`."""
    if "@" not in text:
        return ()
    found = _names(view, readers).in_text(text)
    people = dict.fromkeys(one.people[0] for one in found if len(one.people) == 1 and not one.private)
    return tuple(one for one in people if one in readers.known or readers.through)[: limits.MENTIONS]


def with_mentions(body: Item, parsed: ParsedContent, audience: str, view: PeopleView) -> Item:
    """Record in an item which people it mentions by `@Name`."""
    # An `@` in an attachment or in code is not a mention.
    text = _with_title(body, (parsed.text or "")[:SHOWN_TEXT_BYTES]) if _is_prose(parsed.kind, body) else ""
    if "@" not in text or audience == PRIVATE:
        return body
    return replace(body, mentions=mentioned(view, text, readers_for(view, audience)))


def with_known_mentions(db: sqlite3.Connection, body: Item, item: Cid, me: AuthorId) -> Item:
    """Drop mentions of people not yet involved in the item, in a text that others wrote.

    Involved are the user, the item's writers and commenters, and people whom an earlier version mentions.
    """
    # For text that others wrote: matching any other `@Name` would show them whom the user trusts.
    known = {me}
    for row in db.execute(f"SELECT {COLUMNS} FROM record WHERE item = ? AND shown", (item,)):  # noqa: S608
        record = held_of_row(row).record
        if isinstance(record.body, Item):
            known |= {record.author, *record.body.mentions}
        elif isinstance(record.body, Comment):
            known.add(record.author)
    return replace(body, mentions=tuple(one for one in body.mentions if one in known))


def _with_title(item: Item, text: str) -> str:
    """Prepend an item's title to its text if the title has mentions that the text lacks."""
    return (
        text if all(word in text for word in re.findall(r"@\w+", item.title)) else f"{item.title}\n\n{text}"
    )


def _is_prose(kind: str, item: Item) -> bool:
    return kind in _WRITTEN_KINDS and item.payload is not None and item.payload.type in _PROSE


def without_petnames(view: PeopleView, text: str, *, before: str = "") -> str:
    """Replace the user's private nicknames in `@Name` mentions by the people's public names."""
    if "@" not in text:
        return text
    names = _names(view, readers_for(view, PUBLIC))
    for one in reversed(list(names.in_text(text))):
        # `before` is the text before an edit. Its mentions stay as they are.
        if one.private and len(one.people) == 1 and one.written not in before:
            text = text[: one.start] + names.to_write(one.people[0]) + text[one.start + len(one.written) :]
    return text


def mention_warnings(view: PeopleView, text: str, readers: MentionAudience) -> tuple[str, ...]:
    """Warn about each `@Name` in a text that may fail to notify the person meant."""
    if "@" not in text:
        return ()
    names, told = _names(view, readers), mentioned(view, text, readers)

    def warning(one: Named) -> Iterator[str]:
        if not one.people:
            if (meant := names.like(one.written)) is not None:
                yield f'"{one.written}" tells nobody; did you mean {names.to_write(meant)}?'
            return
        person, name = one.people[0], view.name(one.people[0])[0]
        if len(one.people) > 1:
            ways = " or ".join(f"{names.to_write(who)} ({view.name(who)[0]})" for who in one.people)
            yield f'"{one.written}" can mean {len(one.people)} people, so nobody is told; write {ways}'
        elif person not in readers.known and readers.through is None:
            yield f"{name} cannot read this, and is not told of the mention"
        elif one.private:
            yield f'only you use the name "{one.written}", so nobody is told; write {names.to_write(person)}'
        elif person not in told:
            yield f"only the first {limits.MENTIONS} people that a text mentions are told"
        elif person not in readers.known and readers.through is not None:
            yield f"{name} can read this, and is told, only if {view.name(readers.through)[0]} trusts them"

    distinct = {one.written: one for one in names.in_text(text)}
    return tuple(dict.fromkeys(line for one in distinct.values() for line in warning(one)))[:_MAX_WARNINGS]


def comment_mentions(
    db: sqlite3.Connection, view: PeopleView, item: Cid, text: str
) -> tuple[tuple[AuthorId, ...], tuple[str, ...]]:
    """Return the keys of the people that a comment mentions, and warnings for its writer."""
    readers = readers_of(db, view, item)
    return mentioned(view, text, readers), mention_warnings(view, text, readers)


def has_mentions(request: _Request) -> bool:
    return any("@" in part for part in (request.title, request.text) if part)


class Mentions:
    """Service that completes and checks `@Name` mentions as the user types.

    For an existing text, pass its `item`. For a new text, pass its audience as `to`.
    """

    def __init__(self, env: Environment, people: CurrentView) -> None:
        self._store = env.store
        self._people = people

    async def complete(self, typed: str, to: str = "", *, item: str = "") -> list[Offer]:
        """Suggest people to mention whose name has a word that starts with `typed`. Readers come first."""
        view, begun = self._people.view, " " + folded(typed.removeprefix("@"))

        def work(db: sqlite3.Connection) -> list[Offer]:
            readers = self._readers(db, to, item)
            names = _names(view, readers)
            found = sorted(
                (one not in readers.known, view.distances.get(one, 1), view.name(one)[0], one)
                for one in (view.neighbours | readers.known) - view.blocked - {view.me}
                if begun in " " + folded(f"{view.name(one)[0]} {names.public(one)}")
            )
            barred = "may not be able to read this" if readers.through else "cannot read this"
            offers = []
            for is_out, _, name, one in found[:_MAX_COMPLETIONS]:
                words = names.to_write(one)
                hints = [] if words == f"@{name}" else [words]
                hints += [barred] if is_out else view.circles_with(one)
                offers.append(Offer(name, ", ".join(hints), words))
            return offers

        return await self._store.read(work)

    async def spans(
        self, texts: Sequence[str], to: str = "", *, item: str = ""
    ) -> list[list[tuple[int, int]]]:
        """Find in each unsaved text the names that will be mentions. A private nickname becomes one too."""
        view = self._people.view

        def work(db: sqlite3.Connection) -> list[list[tuple[int, int]]]:
            readers = self._readers(db, to, item)
            names = _names(view, readers)

            def is_told(named: Named) -> bool:
                is_clear = len(named.people) == 1 and readers.audience != PRIVATE
                return is_clear and (named.people[0] in readers.known or readers.through is not None)

            found = (filter(is_told, names.in_text(text)) for text in texts)
            return [[(named.start, named.start + len(named.written)) for named in row] for row in found]

        return await self._store.read(work)

    def words_for(self, person: str) -> str:
        """Return the `@Name` that mentions the person with this did:key."""
        view = self._people.view
        return _names(view, readers_for(view, PUBLIC)).to_write(parse_did_key(person))

    async def warnings(self, text: str, to: str = "", *, item: str = "") -> tuple[str, ...]:
        """Return warnings about each `@Name` in an unsaved text that may notify no one."""
        view = self._people.view
        return await self._store.read(
            lambda db: mention_warnings(
                view, without_petnames(view, without_comments(text)), self._readers(db, to, item)
            )
        )

    def warnings_on(self, db: sqlite3.Connection, record: Record) -> tuple[str, ...]:
        """Warn about each `@Name` in a published text that may fail to notify the person meant."""
        view = self._people.view
        readers = readers_for(view, record.audience or PUBLIC)
        new = mention_warnings(view, self._text(db, record.id), readers)
        before = (self._text(db, cid) for cid in record.replaces if new)
        old = {line for text in before for line in mention_warnings(view, text, readers)}
        # Do not repeat the warnings of the previous version.
        return tuple(line for line in new if line not in old)

    def publishable(
        self, db: sqlite3.Connection, request: _Request, edited: StoredRecord | None = None
    ) -> _Request:
        """Replace the user's private nicknames in a request's new mentions by public names."""
        if not has_mentions(request):
            return request
        view, before = self._people.view, "" if edited is None else self._text(db, edited.record.id)
        title, text = (
            part and without_petnames(view, part, before=before) for part in (request.title, request.text)
        )
        return replace(request, title=title, text=text)

    def _text(self, db: sqlite3.Connection, version: Cid) -> str:
        held = get(db, version)
        if held and isinstance(item := held.record.body, Item) and _is_prose(held.record.kind, item):
            return _with_title(item, read_text(db, self._store.files, held, most=SHOWN_TEXT_BYTES) or "")
        return ""

    def _readers(self, db: sqlite3.Connection, to: str, item: str) -> MentionAudience:
        view = self._people.view
        if item:
            return readers_of(db, view, find_item(db, item).record.item_id)
        return readers_for(view, find_audience(view, to or PUBLIC))
