"""What a block ends and what it leaves, which both front ends tell before they ask."""

import sqlite3
from collections.abc import Iterator
from dataclasses import replace

from pkn_protocol.amounts import count, join_with_and, summarise_names
from pkn_protocol.control.people import BlockPlan, Person
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import AuthorId, cid_text, parse_did_key
from pkn_protocol.records.model import Record
from pkn_protocol.tie_words import describe_ties
from pknd.frontends.services import Services
from pknd.items.deleting.rescued_history import histories_quoting
from pknd.social.trust.audiences import describe_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.store.records.admission.passed_on_words import kept_notes_by
from pknd.storage.store.records.discussion.conversations import has_ended

_MAX_NAMED_NOTES = 10


async def plan_block(services: Services, ref: str) -> BlockPlan:
    """Tell what blocking a person would do. For a blocked person, `ties` and `copies` tell how things are."""
    person = await services.social.people.foresee_block(ref)
    view = services.social.people.view
    author = parse_did_key(person.id)
    name = view.label(author)
    copies = []
    holders = await services.network.readership.holders_of_recent_deletions()
    for holder in holders.holders if holders else ():
        if holder.reader.author == person.id:
            items = count(holder.items, "item")
            copies.append(f"{name} may still have {items} that you deleted, and will not hear of it from you")
    store = services.store
    if titles := await store.read(lambda db: histories_quoting(db, store.files, view, author)):
        notes = summarise_names([f"“{title}”" for title in titles], _MAX_NAMED_NOTES)
        copies.append(f"comments by {name} stay in your private {notes}, where you can delete them")
    for note in await store.read(lambda db: _shared_kept_notes(db, author)):
        readers = describe_audience(view, note.audience or PUBLIC)
        copies.append(
            f"“{body_of(note).title}”, a note by {name} that you kept, is hidden from you,"
            f" but stays shared with {readers} until you delete it (pkn:{cid_text(note.item_id)})"
        )
    ends = _describe_ends(person, name, is_friend=author in view.trusted)
    return BlockPlan(tuple(ends), tuple(describe_ties(replace(person, removed_from=()), name)), tuple(copies))


def _shared_kept_notes(db: sqlite3.Connection, writer: AuthorId) -> list[Record]:
    return [note for note in kept_notes_by(db, writer) if not has_ended(db, note.item_id)]


def _describe_ends(person: Person, name: str, *, is_friend: bool) -> Iterator[str]:
    yield f"{name} can no longer connect to you, and their comments and news are hidden"
    if is_friend:
        yield f"you no longer trust {name}" + (", nor recommend them" if person.vouch_withdrawn else "")
    if person.items:
        yield f"this computer deletes {count(person.items, 'item')} of theirs outside your teams"
    if person.removed_from:
        yield f"{name} is removed from {join_with_and(list(person.removed_from))}, whose invitation links end"
    if person.circles or person.former_circles or person.removed_from:
        yield "their pages and files in teams stay"
