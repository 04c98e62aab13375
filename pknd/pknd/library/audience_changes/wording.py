"""Tells the user what will happen if they change who can read an item."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator

from pkn_protocol.amounts import count
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.paths import TOP
from pknd.formats.capture.captured import ItemKind
from pknd.formats.capture.files.reading import shown
from pknd.library.audience_changes.drafts import body_of
from pknd.library.audience_changes.kept_history import past_of
from pknd.library.audience_changes.plan import AudienceChangePlan, Ending
from pknd.library.editing.erasing_plans import is_joint
from pknd.library.publishing.attachments import attachments_of
from pknd.library.sources.files import file_of
from pknd.social.trust.audiences import readers_in_words, widens
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import Held, notices_before, versions
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.source_files import came_of_file

_MOST_NAMED = 10


def sentences(
    db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView, now: int
) -> Iterator[str]:
    item = plan.item
    had, new = readers_in_words(people, item.audience), readers_in_words(people, plan.audience)
    title, is_copy = _titles([item.held]), item.ending is Ending.STAYS
    members = _few(sorted(people.name(one)[0] for one in people.readers(plan.audience)))
    whom = new if members in ("", new) else f"{new} ({members})"
    if is_copy:
        why = ", since others wrote on it" if is_joint(db, people, state_of(db, item.id)) else ""
        yield f"{title} stays with {had}{why}, and a separate copy is for {whom}"
    else:
        yield f"{title} will be for {whom}, and links to it keep working"
    if plan.kind is ItemKind.PAGE and (plan.audience in (PUBLIC, TRUSTED) or plan.audience in people.circles):
        yield "its readers can edit it"
    elif plan.kind is ItemKind.PAGE or plan.kind != item.held.record.kind:
        yield "only you can edit it"
    yield from _past(db, plan, people, now)
    if others := {one.record.author for one in versions(db, item.id) if one.shown} - {people.me}:
        names = _few(sorted(people.name(one)[0] for one in others))
        yield f"the changes by {names} in the current text go along, under your name"
    yield from _files(db, plan, people)
    if plan.unreadable:
        yield f"the new readers see your links to {_titles(plan.unreadable)}, but cannot open them"
    if widens(item.audience, plan.audience, people):
        if plan.path not in (None, TOP):
            yield f'the new readers see the name of its folder, "{plan.path}"'
        if tags := body_of(item.held).tags:
            yield f"the new readers see its tags: {', '.join(tags)}"
    if (path := file_of(db, item.id)) is not None:
        yield f"its file {shown(path)} goes on updating {'the original' if is_copy else 'it'}"
        if not is_copy and not came_of_file(db, item.id, item.held.record.id):
            yield "with that file's next change the readers get all its text, also what edits have taken out"
            if plan.kind is not ItemKind.PAGE or item.ending is not Ending.NOTICE:
                yield "copy those edits into the file: its next change is not merged with them"


def past_in_words(db: sqlite3.Connection, items: Iterable[Cid], now: int) -> str:
    """Describe how many old versions and comments some items have. Return "" if there are none."""
    found = [past_of(db, item, now) for item in items]
    numbers = {"old version": sum(len(one[0]) for one in found), "comment": sum(len(one[1]) for one in found)}
    return " and ".join(count(number, name) for name, number in numbers.items() if number)


def _past(db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView, now: int) -> Iterator[str]:
    item = plan.item
    if item.ending is Ending.RETRACTED:
        had = readers_in_words(people, item.audience)
        yield f"it is deleted for {had}, with its ratings; copies that people saved elsewhere stay"
    lines = []
    if past := past_in_words(db, plan.retracted, now):
        lines.append(f"{past} will be deleted for all readers; you keep the wording in a private note")
    for held in (item.held, *notices_before(db, item.id)):
        cid, audience = held.record.item_id, held.record.audience or PUBLIC
        if cid not in plan.retracted and (past := past_in_words(db, [cid], now)):
            lines.append(f"{past} will stay behind, for {readers_in_words(people, audience)} as before")
    yield from lines or ["it has no old versions and no comments"]


def _files(db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView) -> Iterator[str]:
    if along := [one.held for one in plan.attachments if one.ending is not Ending.STAYS]:
        yield f"attachments that go along: {_titles(along)}"
    if copied := [one.held for one in plan.attachments if one.ending is Ending.STAYS]:
        yield f"attachments that are copied, since they are still needed where they are: {_titles(copied)}"
        if any(file_of(db, one.record.item_id) for one in copied):
            yield "changes of their files will not reach the copies"
    replaced = {one.id for one in plan.attachments}
    left = [
        one for one in attachments_of(db, plan.retracted, people) if one.held.record.item_id not in replaced
    ]
    if kept := [
        one.held for one in left if one.now == one.audience and one.now not in (PRIVATE, plan.audience)
    ]:
        yield f"files that keep their readers, since they are needed elsewhere: {_titles(kept)}"
    if gone := [
        one.held for one in left if one.now is None and one.held.record.item_id not in plan.targets.values()
    ]:
        yield f"attachments that are deleted with the old versions: {_titles(gone)}"


def _titles(items: Iterable[Held]) -> str:
    return _few([f'"{body_of(one).title}"' for one in items])


def _few(names: list[str]) -> str:
    more = f" and {len(names) - _MOST_NAMED} more" if len(names) > _MOST_NAMED else ""
    return ", ".join(names[:_MOST_NAMED]) + more
