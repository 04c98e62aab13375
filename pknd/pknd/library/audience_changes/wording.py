"""Tells the user what will happen if they change who can read an item."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator, Sequence

from pkn_protocol.amounts import count, pages_and_files, summarise_names
from pkn_protocol.control.losses import Losses
from pkn_protocol.control.readers import ReadersChanged
from pkn_protocol.pages.erasures import PLACEHOLDER_TITLE
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.teams.sections import followed_team
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.parsed_content import ItemKind
from pknd.library.audience_changes.circle_folders import CircleFolder, trashed_below
from pknd.library.audience_changes.plan import AudienceChangePlan, Ending
from pknd.library.deleting.annexes import shared_remarks, signed_texts
from pknd.library.deleting.kept_history import past_of
from pknd.library.deleting.losses import all_remarks, described, losses_of
from pknd.library.deleting.plans import NOT_ERASED, erase_item, is_joint, lacks_versions
from pknd.library.editing.copies import body_of
from pknd.library.links.joined_files import left_behind
from pknd.library.publishing.attachments import attachments_of
from pknd.library.remarks.answer_notes import warn_of_lost_notes
from pknd.library.remarks.signature_files import signature_file
from pknd.library.sources.files import file_of
from pknd.library.versions.suggestions import waiting_suggestions
from pknd.social.circles.legacy.older_members import older_members, warn_of_undoing
from pknd.social.trust.audiences import readers_in_words, widens
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.audience_changes import earlier_items
from pknd.storage.store.records.lookup import StoredRecord, notices_before, versions
from pknd.storage.store.records.places import is_blank_front
from pknd.storage.store.records.sign_offs import sign_offs_on
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.social.people import devices_of
from pknd.storage.store.sources.source_files import came_of_file

_MAX_LISTED_NAMES = 10
_REFERENCE_CHARS = 10


def sentences(
    db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView, now: int
) -> Iterator[str]:
    item = plan.item
    had = readers_in_words(people, item.audience)
    title, is_copy = _titles([item.held]), item.ending is Ending.STAYS
    whom = _with_members(people, plan.audience)
    if is_copy:
        why = ", since others wrote on it" if is_joint(db, people, state_of(db, item.id)) else ""
        yield f"{title} stays with {had}{why}, and a separate copy is for {whom}"
    else:
        yield f"{title} will be for {whom}, and links to it keep working"
    if plan.audience == PUBLIC:
        yield "it is public: strangers who use pkn can read it and keep a copy, not only people you know"
        if item.audience in people.circles and not is_copy:
            yield f"it leaves the pages of {had}"
    if plan.kind is ItemKind.PAGE and (plan.audience in (PUBLIC, TRUSTED) or plan.audience in people.circles):
        yield "its readers can edit it"
    elif plan.kind is ItemKind.PAGE or plan.kind != item.held.record.kind or item.ending is Ending.ERASED:
        yield (
            "only you and the team's admins can edit it"
            if plan.audience in people.circles
            else "only you can edit it"
        )
    yield from _erasure(db, [plan], people, now) if plan.erased else _past(db, plan, people, now)
    yield from _suggestions(db, [plan], people, now)
    if not is_copy:
        yield from warn_of_lost_notes(db, people, item.id)
    if others := {one.record.author for one in versions(db, item.id) if one.shown} - {people.me}:
        yield f"the changes by {_names(people, others)} in the current text go along, under your name"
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


def folder_sentences(
    db: sqlite3.Connection,
    folder: CircleFolder,
    plans: Sequence[AudienceChangePlan],
    current: int,
    people: PeopleView,
    now: int,
) -> Iterator[str]:
    had, whom = readers_in_words(people, folder.source), _with_members(people, folder.target)
    new = [plan.item for plan in plans if plan.base is None]
    kinds = [one.held.record.kind for one in new if not is_blank_front(db, one.id)]
    amount = pages_and_files(len(kinds) - kinds.count("file"), kinds.count("file"))
    items = f'{amount or "the front page"} of the folder "{folder.path}"'
    yield from _updates(folder, plans, current, people)
    if not plans:
        yield f"nothing is left to {'copy' if folder.copies else 'move'}"
        return
    if any(one.ending is not Ending.STAYS for one in new):
        yield f'{items} will be for {whom}, in "{folder.new_path}", and links keep working'
    elif new:
        yield f'{whom} gets separate copies of {items}, in "{folder.new_path}"; {had} keeps the originals'
    if new:
        titles = _titles(one.held for one in new)
        yield f"the current texts go along under your name, with tags, folders and order: {titles}"
    if files := {one.id: one.held for plan in plans for one in plan.attachments}:
        yield f"attachments that the new readers get: {_titles(files.values())}"
    yield from _erasure(db, plans, people, now)
    if trashed := trashed_below(db, folder):
        yield f"the trash of {had} keeps {count(trashed, 'page')} of this folder"
    if retracted := [plan.item.held for plan in plans if plan.item.ending is Ending.RETRACTED]:
        yield f"pages that you wrote alone are deleted for {had}, history too: {_titles(retracted)}"
    if past := past_in_words(
        db, [cid for plan in plans for cid in plan.retracted], now, _annexed(db, plans, now)
    ):
        yield f"{past} of your pages will not go along; you keep the wording privately"
    if noticed := [plan.item.held for plan in plans if plan.item.ending is Ending.NOTICE]:
        yield f"old versions and comments of these pages of yours stay behind, for {had}: {_titles(noticed)}"
    yield from _suggestions(db, plans, people, now)
    filed = [one.item for one in plans if one.item.ending is not Ending.STAYS and file_of(db, one.item.id)]
    if filed:
        yield f"your files go on updating {count(len(filed), 'page')}, in the new place"
    if edited := [one.held for one in filed if not came_of_file(db, one.id, one.held.record.id)]:
        yield f"copy their edits into the files, whose next change replaces them: {_titles(edited)}"
    moving = {plan.item.id for plan in plans}
    linked = (one for plan in plans for one in plan.unreadable)
    if unreadable := {one.record.item_id: one for one in linked if one.record.item_id not in moving}:
        yield f"the new readers see links to {_titles(unreadable.values())}, but cannot open them"


def _updates(
    folder: CircleFolder, plans: Sequence[AudienceChangePlan], current: int, people: PeopleView
) -> Iterator[str]:
    """Say what becomes of a folder's earlier copies. `current` of them need no update."""
    if updates := [(plan.item, plan.base.record.id) for plan in plans if plan.base]:
        whom, titles = _with_members(people, folder.target), _titles(one.held for one, _ in updates)
        yield f"this updates the copies that {whom} has of {count(len(updates), 'changed page')}: {titles}"
    if edited := [one.held for one, base in updates if folder.copies[one.id].state.heads != (base,)]:
        yield f"their edits of {_titles(edited)} stay; if you both changed a passage, both wordings show"
    if current:
        yield f"you have copied {count(current, 'page')} there already, with no change since"
    for state in folder.items:
        if (copy := folder.copies.get(state.item)) and (reason := copy.obstacle(people)):
            yield f'"{state.text_merge.title}" is left out, since {reason}'


def summary_of(
    db: sqlite3.Connection,
    env: Environment,
    plans: Sequence[AudienceChangePlan],
    people: PeopleView,
    lines: Sequence[str],
) -> ReadersChanged:
    """Complete the description of a page's or a folder's move with its losses, annexes and warnings."""
    pages = {plan.item.id for plan in plans}
    deleted = {cid for plan in plans for cid in (*plan.retracted, *plan.erased)}
    files = {cid for cid in deleted - pages if state_of(db, cid).is_attached}
    records = [one.record for cid in deleted - files for one in versions(db, cid)]
    records += (one for cid in deleted - files for one in all_remarks(db, cid))
    new = {one for plan in plans if plan.annexes for one in plan.annexes.new_readers}
    for circle in sorted({state_of(db, cid).circle or "" for cid in deleted} & people.circles.keys()):
        lines = (*lines, *warn_of_undoing(db, people, circle))
    return ReadersChanged(
        (*lines[:1], *_lone_machine(db, plans, people), *_annexes(db, env, plans, people), *lines[1:]),
        erases=any(plan.erased for plan in plans),
        losses=losses_of(db, records) + Losses(files=len(files)),
        new_readers=tuple(sorted(people.name(one)[0] for one in new)),
    )


def _lone_machine(
    db: sqlite3.Connection, plans: Sequence[AudienceChangePlan], people: PeopleView
) -> Iterator[str]:
    section = next((plan.audience for plan in plans if plan.item.ending is not Ending.STAYS), "")
    if followed_team(people.circles.get(section)) is None or people.readers(section):
        return
    if len(devices_of(db, people.me)) < 2:
        yield (
            "the section has only one computer, so this one will hold the only copy;"
            " make a new backup afterwards, or add a member or a second computer"
        )


def _annexes(
    db: sqlite3.Connection, env: Environment, plans: Sequence[AudienceChangePlan], people: PeopleView
) -> Iterator[str]:
    found = [(plan.item, plan.annexes) for plan in plans if plan.annexes]
    if not found:
        return
    first = found[0][1]
    remarks = [one for item, _ in found for one in shared_remarks(db, state_of(db, item.id), env.now())]
    losses = losses_of(db, remarks) + Losses(files=sum(len(one.carried) for _, one in found))
    if (what := losses.words()) and first.audience != PRIVATE:
        yield f"the section gets a copy of {what}, listed below the page"
    elif what and (first.new_readers or losses != Losses(comments=losses.comments)):
        yield f"you keep a private copy of {what}"
    if first.new_readers:
        yield f"{_names(people, first.new_readers)} could not read the signatures and comments so far"
    if left := [held for _, one in found for held in one.left]:
        yield f"these files stay with {readers_in_words(people, found[0][0].audience)}: {_titles(left)}"
    for item, _ in found:
        for held, said in signed_texts(db, item.id):
            try:
                signature_file(db, env, people, [one.record for one in held], said)
            except DomainError as error:
                yield f"signatures on {_titles([item.held])} are listed without proof: {error.message}"


def erased_records(db: sqlite3.Connection, plans: Iterable[AudienceChangePlan]) -> list[Record]:
    """List the versions and remarks that are erased when an admin moves items to another circle."""
    items = dict.fromkeys(cid for plan in plans for cid in plan.erased)
    return [record for cid in items for record in erase_item(db, state_of(db, cid)).dropped]


def _erasure(
    db: sqlite3.Connection, plans: Sequence[AudienceChangePlan], people: PeopleView, now: int
) -> Iterator[str]:
    if not (erasing := [plan for plan in plans if plan.erased]):
        return
    circle, titles = erasing[0].item.audience, _titles(plan.item.held for plan in erasing)
    records = [one for plan in erasing for one in erase_item(db, state_of(db, plan.item.id)).dropped]
    whom = _with_members(people, circle)
    yield f"this erases {titles} for good, for all of {whom}: {described(db, records, people)}"
    if partly := [plan.item.held for plan in erasing if lacks_versions(db, plan.item.id)]:
        yield f"this computer lacks earlier versions of {_titles(partly)}; {NOT_ERASED}"
    shown = {one.id for plan in erasing for one in plan.attachments}
    files = [held for plan in erasing for cid in plan.erased[:-1] if (held := current_version(db, cid))]
    if copied := [one for one in files if one.record.item_id in shown]:
        yield f"attachments that are erased there after they are copied: {_titles(copied)}"
    if lost := [one for one in files if one.record.item_id not in shown]:
        yield f"attachments of old versions that are erased without a copy: {_titles(lost)}"
    if shown and len(plans) > 1:
        yield "attachments that only the erased pages show are erased with them"
    kept = [one.record for plan in erasing for part in past_of(db, plan.item.id, now) for one in part]
    if past := losses_of(db, kept).words("old version"):
        yield f"you keep the wording of {past} privately"
    yield "writers keep a private copy of their own erased words"
    if losing := people.readers(circle) - people.readers(erasing[0].audience):
        yield f"these members can no longer read it: {_names(people, losing)}"
    if older := older_members(db, people, circle):
        yield (
            f'members with a pkn older than 0.4 see "{PLACEHOLDER_TITLE}" in place of a page,'
            " but keep the versions and notes of others, and old links may not lead on for them;"
            f" that may be {_names(people, older)}"
        )
    if former := people.former_members(circle):
        yield f"former members may keep a copy: {_names(people, former)}"


def _suggestions(
    db: sqlite3.Connection, plans: Sequence[AudienceChangePlan], people: PeopleView, now: int
) -> Iterator[str]:
    """Yield sentences that tell the user what the audience change does to pending suggested edits."""
    items = [
        cid
        for plan in plans
        if plan.item.ending is not Ending.STAYS
        for cid in (plan.item.id, *earlier_items(db, plan.item.id))
    ]
    deleted = {cid for plan in plans for cid in (*plan.retracted, *plan.erased)}
    named: dict[bool, list[str]] = {True: [], False: []}
    for record in (one.record for one in waiting_suggestions(db, items, now)):
        reference = cid_text(record.id).removeprefix("bafyrei")[:_REFERENCE_CHARS]
        named[record.item_id in deleted].append(f"{reference} by {people.name(record.author)[0]}")
    if named[False]:
        yield f"waiting suggestions that you can still accept for the new readers: {_few(named[False])}"
    if named[True]:
        yield f"waiting suggestions that are deleted, unless you accept them first: {_few(named[True])}"


def _with_members(people: PeopleView, audience: str) -> str:
    name, members = readers_in_words(people, audience), _names(people, people.readers(audience))
    return name if members in ("", name) else f"{name} ({members})"


def _names(people: PeopleView, keys: Iterable[AuthorId]) -> str:
    return _few(sorted(people.name(one)[0] for one in keys))


def past_in_words(db: sqlite3.Connection, items: Iterable[Cid], now: int, but: Iterable[Record] = ()) -> str:
    """Describe the old versions, comments and sign-offs of some items. Return "" if there are none."""
    records = list[Record]()
    for item in items:
        records += (one.record for part in past_of(db, item, now) for one in part)
        records += (one.record for one in sign_offs_on(db, item))
    named = {one.id for one in but}
    return losses_of(db, [one for one in records if one.id not in named]).words("old version")


def _annexed(db: sqlite3.Connection, plans: Iterable[AudienceChangePlan], now: int) -> Iterator[Record]:
    """Yield the remarks that a section gets a copy of. They are no loss, so only `_annexes` names them."""
    for plan in plans:
        if plan.annexes and plan.annexes.audience != PRIVATE:
            yield from shared_remarks(db, state_of(db, plan.item.id), now)


def _past(db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView, now: int) -> Iterator[str]:
    item = plan.item
    if item.ending is Ending.RETRACTED:
        had = readers_in_words(people, item.audience)
        yield f"it is deleted for {had}, with its history and ratings; copies saved elsewhere stay"
    lines = []
    if past := past_in_words(db, plan.retracted, now, _annexed(db, [plan], now)):
        fate = "not go along" if item.ending is Ending.RETRACTED else "be deleted for all readers"
        lines.append(f"{past} will {fate}; you keep the wording in a private note")
    for held in (item.held, *notices_before(db, item.id)):
        cid, audience = held.record.item_id, held.record.audience or PUBLIC
        if cid not in plan.retracted and (past := past_in_words(db, [cid], now)):
            lines.append(f"{past} will stay behind, for {readers_in_words(people, audience)} as before")
    yield from lines if lines or plan.annexes else ["it has no old versions and no comments"]


def _files(db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView) -> Iterator[str]:
    if moved_files := [
        one.held for one in plan.attachments if one.ending in (Ending.NOTICE, Ending.RETRACTED)
    ]:
        yield f"attachments that go along: {_titles(moved_files)}"
    if copied := [one.held for one in plan.attachments if one.ending is Ending.STAYS]:
        yield f"attachments that are copied, since they are still needed where they are: {_titles(copied)}"
        if any(file_of(db, one.record.item_id) for one in copied):
            yield "changes of their files will not reach the copies"
    going = [one.held for one in (plan.item, *plan.attachments) if one.ending is not Ending.STAYS]
    if parted := left_behind(db, going):
        had = readers_in_words(people, parted[0].record.audience or PUBLIC)
        yield f"files with the same words that stay with {had}, unless you move them too: {_titles(parted)}"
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


def _titles(items: Iterable[StoredRecord]) -> str:
    return _few([f'"{body_of(one).title}"' for one in items])


def _few(names: list[str]) -> str:
    return summarise_names(names, _MAX_LISTED_NAMES)
