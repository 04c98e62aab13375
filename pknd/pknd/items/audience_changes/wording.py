"""Messages that tell the user what will happen if they change who can read an item."""

import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice

from pkn_protocol.amounts import count, pages_and_files, summarise_names
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.losses import Losses
from pkn_protocol.control.readers import ReadersChanged
from pkn_protocol.control.references import short_reference
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import TOP
from pkn_protocol.teams.sections import followed_team
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import format_path
from pknd.items.audience_changes.circle_folders import FolderMove, count_trashed_items
from pknd.items.audience_changes.plan import AudienceChangePlan, OriginalFate
from pknd.items.deleting.annexes import shared_remarks, signed_texts
from pknd.items.deleting.losses import all_remarks, count_losses, describe_losses
from pknd.items.deleting.plans import (
    NOT_ERASED_WARNING,
    has_missing_versions,
    has_other_authors,
    plan_item_erasure,
)
from pknd.items.deleting.rescued_history import old_versions_and_comments
from pknd.items.editing.copies import require_item_body
from pknd.items.links.companion_files import companions_left_behind
from pknd.items.publishing.attachments import plan_attachments
from pknd.items.remarks.note_warnings import warn_of_note_copies, warn_of_sent_copies
from pknd.items.remarks.signature_files import build_signature_file
from pknd.items.sources.files import find_source_path, is_edited_since_file
from pknd.items.versions.editors import lets_readers_edit
from pknd.items.versions.own_tags import with_earlier_tags
from pknd.items.versions.suggestions import find_open_suggestions
from pknd.social.trust.audiences import describe_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.own_sets import notices_on_readers
from pknd.social.trust.ties import describe_blocked_readers
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.discussion.sign_offs import sign_offs_on
from pknd.storage.store.records.items.audience_changes import earlier_items
from pknd.storage.store.records.items.places import is_blank_front_page
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, earlier_notices, stored_versions
from pknd.storage.store.social.people import devices_of

_MAX_LISTED_NAMES = 10
_PUBLIC_WARNING = "it is public: strangers who use pkn can read it and keep a copy, not only people you know"


def describe_item_change(
    db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView, now: int
) -> Iterator[str]:
    """Yield the sentences that tell the user what one item's audience change will do."""
    yield from _describe_fate(db, plan, people, now, _format_titles([plan.item.version]))
    yield from _describe_labels(db, [plan], people)
    yield from _describe_source_file(db, plan)


def describe_several_changes(
    db: sqlite3.Connection, plans: Sequence[AudienceChangePlan], people: PeopleView, now: int
) -> Iterator[str]:
    """Yield the sentences for the audience changes of many items. What holds for several is said once."""
    versions_by_line: dict[str, list[StoredRecord]] = {}
    for plan in plans:
        # The first sentence about a file only says that nothing changes.
        warnings = islice(_describe_source_file(db, plan), 1, None)
        for line in (*_describe_fate(db, plan, people, now, "it"), *warnings):
            versions_by_line.setdefault(line, []).append(plan.item.version)
    for line, versions in versions_by_line.items():
        subject = f"each of {count(len(versions), 'item')}" if versions[1:] else _format_titles(versions)
        yield f"{subject}: {line}"
    yield from _describe_labels(db, plans, people)


def _describe_labels(
    db: sqlite3.Connection, plans: Sequence[AudienceChangePlan], people: PeopleView
) -> Iterator[str]:
    """Name the folders and tags that new readers get to see."""
    widened = [plan for plan in plans if widens_audience(plan.item.audience, plan.audience, people)]
    possessive = "its" if len(plans) == 1 else "their"
    if folders := dict.fromkeys(f'"{plan.path}"' for plan in widened if plan.path not in (None, TOP)):
        names = "the names of their folders" if len(folders) > 1 else f"the name of {possessive} folder"
        yield f"the new readers see {names}, {', '.join(folders)}"
    yield from describe_shared_tags(db, _widened_ids(plans, people), people, possessive)


def _widened_ids(plans: Sequence[AudienceChangePlan], people: PeopleView) -> list[Cid]:
    return [
        replaced.id
        for plan in plans
        for replaced in (plan.item, *plan.attachments)
        if widens_audience(replaced.audience, plan.audience, people)
    ]


def describe_shared_tags(
    db: sqlite3.Connection, items: Iterable[Cid], people: PeopleView, possessive: str = "their"
) -> Iterator[str]:
    """Name the tags of items that get more readers."""
    tags = (with_earlier_tags(db, item, people.me, state_of(db, item).text_merge.tags) for item in items)
    if names := dict.fromkeys(chain.from_iterable(tags)):
        yield f"the new readers see {possessive} tags: {', '.join(names)}"


def _describe_fate(
    db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView, now: int, title: str
) -> Iterator[str]:
    item = plan.item
    old_readers = describe_audience(people, item.audience)
    is_copy = item.fate is OriginalFate.STAYS
    new_readers = audience_with_members(people, plan.audience)
    if item.page is not None and is_copy:
        yield f"{title} stays with {old_readers}, and a page that is made from it is for {new_readers}"
    elif is_copy:
        reason = ", since others wrote on it" if has_other_authors(db, people, state_of(db, item.id)) else ""
        yield f"{title} stays with {old_readers}{reason}, and a separate copy is for {new_readers}"
    else:
        yield f"{title} will be for {new_readers}"
    if plan.audience == PUBLIC:
        yield _PUBLIC_WARNING
        if item.audience in people.circles and not is_copy:
            yield f"it leaves the pages of {old_readers}"
    if plan.kind is Kind.PAGE and lets_readers_edit(plan.audience, people):
        yield "its readers can edit it"
    elif plan.kind is Kind.PAGE or plan.kind != item.version.record.kind or item.fate is OriginalFate.ERASED:
        yield (
            "only you and the team's admins can edit it"
            if plan.audience in people.circles
            else "only you can edit it"
        )
    yield from (
        _describe_erasure(db, [plan], people, now)
        if plan.erased
        else _describe_history_fate(db, plan, people, now)
    )
    yield from _describe_suggestions(db, [plan], people, now)
    if not is_copy:
        yield from warn_of_note_copies(db, people, item.id)
    if other_authors := {
        version.record.author for version in stored_versions(db, item.id) if version.shown
    } - {people.me}:
        yield (
            f"the changes by {_format_names(people, other_authors)} in the current text go "
            "along, under your name"
        )
    yield from notices_on_readers(people, plan.audience)
    yield from describe_blocked_readers(people, plan.audience, people.me)
    yield from _describe_attachments(db, plan, people)
    if plan.unreadable_links:
        yield (
            f"the new readers see your links to {_format_titles(plan.unreadable_links)}, but cannot open them"
        )


def _describe_source_file(db: sqlite3.Connection, plan: AudienceChangePlan) -> Iterator[str]:
    item = plan.item
    is_copy = item.fate is OriginalFate.STAYS
    if (path := find_source_path(db, item.id)) is not None and not plan.hands_over_file:
        yield f"its file {format_path(path)} goes on updating {'the original' if is_copy else 'it'}"
        if not is_copy and is_edited_since_file(db, item.version.record):
            yield "with that file's next change the readers get all its text, also what edits have taken out"
            if item.fate is not OriginalFate.NOTICE:
                yield "copy those edits into the file: its next change is not merged with them"


def describe_restoration(
    db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView, now: int
) -> Iterator[str]:
    """Yield the sentences that say who will read an item from the user's trash. None are for herself."""
    if plan.audience == PRIVATE:
        return
    yield f"{_format_titles([plan.item.version])} will be for {audience_with_members(people, plan.audience)}"
    if plan.audience == PUBLIC:
        yield _PUBLIC_WARNING
    yield from _describe_attachments(db, plan, people)
    if history_text := describe_history(db, [plan.item.id], now):
        yield f"{history_text} will come back for you alone"


def describe_restored_readers(
    people: PeopleView, state: ItemState, files: Sequence[ItemState]
) -> Iterator[str]:
    """Yield the sentences that say who will read a hidden item and its files again."""
    audience = state.audience or PUBLIC
    yield f'"{state.text_merge.title}" will be for {audience_with_members(people, audience)}'
    if audience == PUBLIC:
        yield _PUBLIC_WARNING
    if files:
        yield f"files that go along: {_format_list([f'"{file.text_merge.title}"' for file in files])}"


def describe_folder_move(
    db: sqlite3.Connection,
    folder: FolderMove,
    plans: Sequence[AudienceChangePlan],
    up_to_date_count: int,
    people: PeopleView,
    now: int,
) -> Iterator[str]:
    """Yield the sentences that tell the user what moving or copying a folder to another circle will do."""
    old_readers = describe_audience(people, folder.source)
    new_readers = audience_with_members(people, folder.target)
    new_items = [plan.item for plan in plans if plan.base is None]
    kinds = [
        replaced.version.record.kind for replaced in new_items if not is_blank_front_page(db, replaced.id)
    ]
    item_count_text = pages_and_files(len(kinds) - kinds.count("file"), kinds.count("file"))
    items = f'{item_count_text or "the front page"} of the folder "{folder.path}"'
    yield from _describe_updates(folder, plans, up_to_date_count, people)
    if not plans:
        yield f"nothing is left to {'copy' if folder.copies else 'move'}"
        return
    if any(replaced.fate is not OriginalFate.STAYS for replaced in new_items):
        yield f'{items} will be for {new_readers}, in "{folder.new_path}", and links keep working'
    elif new_items:
        yield (
            f'{new_readers} gets separate copies of {items}, in "{folder.new_path}"; '
            f"{old_readers} keeps the originals"
        )
    if new_items:
        titles = _format_titles(replaced.version for replaced in new_items)
        yield f"the current texts go along under your name, with tags, folders and order: {titles}"
    if files := {attachment.id: attachment.version for plan in plans for attachment in plan.attachments}:
        yield f"attachments that the new readers get: {_format_titles(files.values())}"
    yield from _describe_erasure(db, plans, people, now)
    if trashed_count := count_trashed_items(db, folder):
        yield f"the trash of {old_readers} keeps {count(trashed_count, 'page')} of this folder"
    if retracted := [plan.item.version for plan in plans if plan.item.fate is OriginalFate.RETRACTED]:
        yield (
            f"pages that you wrote alone are deleted for {old_readers}, history too: "
            f"{_format_titles(retracted)}"
        )
    if history_text := describe_history(
        db, [cid for plan in plans for cid in plan.retracted], now, _iter_copied_remarks(db, plans, now)
    ):
        yield f"{history_text} of your pages will not go along; you keep the wording privately"
    if left_as_notices := [plan.item.version for plan in plans if plan.item.fate is OriginalFate.NOTICE]:
        yield (
            f"old versions and comments of these pages of yours stay behind, for {old_readers}: "
            f"{_format_titles(left_as_notices)}"
        )
    yield from describe_shared_tags(db, _widened_ids(plans, people), people)
    yield from _describe_suggestions(db, plans, people, now)
    for plan in plans:
        yield from warn_of_sent_copies(db, people, plan.item.id)
    items_with_files = [
        plan.item
        for plan in plans
        if plan.item.fate is not OriginalFate.STAYS and find_source_path(db, plan.item.id)
    ]
    if items_with_files:
        yield f"your files go on updating {count(len(items_with_files), 'page')}, in the new place"
    if edited := [
        replaced.version for replaced in items_with_files if is_edited_since_file(db, replaced.version.record)
    ]:
        titles = _format_titles(edited)
        yield f"copy their edits into the files, whose next change is not merged with them: {titles}"
    moving_ids = {plan.item.id for plan in plans}
    link_targets = (target for plan in plans for target in plan.unreadable_links)
    if unreadable := {
        target.record.item_id: target for target in link_targets if target.record.item_id not in moving_ids
    }:
        yield f"the new readers see links to {_format_titles(unreadable.values())}, but cannot open them"


def _describe_updates(
    folder: FolderMove, plans: Sequence[AudienceChangePlan], up_to_date_count: int, people: PeopleView
) -> Iterator[str]:
    """Yield the sentences that tell the user what copying a folder again does to the existing copies.

    `up_to_date_count` is the number of copies that need no update.
    """
    if updates := [(plan.item, plan.base.record.id) for plan in plans if plan.base]:
        new_readers = audience_with_members(people, folder.target)
        titles = _format_titles(replaced.version for replaced, _ in updates)
        yield (
            f"this updates the copies that {new_readers} has of "
            f"{count(len(updates), 'changed page')}: {titles}"
        )
    if edited := [
        replaced.version for replaced, base in updates if folder.copies[replaced.id].state.heads != (base,)
    ]:
        yield (
            f"their edits of {_format_titles(edited)} stay; if you both changed a passage, both wordings show"
        )
    if up_to_date_count:
        yield f"you have copied {count(up_to_date_count, 'page')} there already, with no change since"
    for state in folder.items:
        if (copy := folder.copies.get(state.item)) and (reason := copy.skip_reason(people)):
            yield f'"{state.text_merge.title}" is left out, since {reason}'


def summarise_change(
    db: sqlite3.Connection,
    env: Environment,
    plans: Sequence[AudienceChangePlan],
    people: PeopleView,
    lines: Sequence[str],
) -> ReadersChanged:
    """Build the reply that describes the move of a page or folder, starting from the sentences `lines`.

    The reply adds warnings, counts of what is deleted, and what happens to signatures and comments.
    """
    pages = {plan.item.id for plan in plans}
    deleted_ids = {cid for plan in plans for cid in (*plan.retracted, *plan.erased)}
    files = {cid for cid in deleted_ids - pages if state_of(db, cid).is_attached}
    records = [version.record for cid in deleted_ids - files for version in stored_versions(db, cid)]
    records += (remark for cid in deleted_ids - files for remark in all_remarks(db, cid))
    new_readers = {reader for plan in plans if plan.annexes for reader in plan.annexes.new_readers}
    return ReadersChanged(
        (
            *lines[:1],
            *_warn_of_single_device(db, plans, people),
            *_describe_annexes(db, env, plans, people),
            *lines[1:],
        ),
        erases=any(plan.erased for plan in plans),
        losses=count_losses(db, records) + Losses(files=len(files)),
        new_readers=tuple(sorted(people.label(reader) for reader in new_readers)),
    )


def _warn_of_single_device(
    db: sqlite3.Connection, plans: Sequence[AudienceChangePlan], people: PeopleView
) -> Iterator[str]:
    section = next((plan.audience for plan in plans if plan.item.fate is not OriginalFate.STAYS), "")
    if followed_team(people.circles.get(section)) is None or people.readers(section):
        return
    if len(devices_of(db, people.me)) < 2:
        yield (
            "the section has only one computer, so this one will hold the only copy;"
            " make a new backup afterwards, or add a member or a second computer"
        )


def _describe_annexes(
    db: sqlite3.Connection, env: Environment, plans: Sequence[AudienceChangePlan], people: PeopleView
) -> Iterator[str]:
    annex_plans = [(plan.item, plan.annexes) for plan in plans if plan.annexes]
    if not annex_plans:
        return
    first_plan = annex_plans[0][1]
    remarks = [
        remark for item, _ in annex_plans for remark in shared_remarks(db, state_of(db, item.id), env.now())
    ]
    losses = count_losses(db, remarks) + Losses(
        files=sum(len(annex_plan.to_copy) for _, annex_plan in annex_plans)
    )
    if (losses_text := losses.words()) and first_plan.audience != PRIVATE:
        yield f"the section gets a copy of {losses_text}, listed below the page"
    elif losses_text and (first_plan.new_readers or losses != Losses(comments=losses.comments)):
        yield f"you keep a private copy of {losses_text}"
    if first_plan.new_readers:
        yield (
            f"{_format_names(people, first_plan.new_readers)} could not read the signatures and "
            "comments so far"
        )
    if staying_annexes := [annex for _, annex_plan in annex_plans for annex in annex_plan.left_behind]:
        yield (
            f"these files stay with {describe_audience(people, annex_plans[0][0].audience)}: "
            f"{_format_titles(staying_annexes)}"
        )
    for item, _ in annex_plans:
        for signed_versions, sign_offs in signed_texts(db, item.id):
            try:
                build_signature_file(
                    db, env, people, [version.record for version in signed_versions], sign_offs
                )
            except DomainError as error:
                yield (
                    f"signatures on {_format_titles([item.version])} are listed without proof: "
                    f"{error.message}"
                )


def _describe_erasure(
    db: sqlite3.Connection, plans: Sequence[AudienceChangePlan], people: PeopleView, now: int
) -> Iterator[str]:
    if not (erasing_plans := [plan for plan in plans if plan.erased]):
        return
    circle = erasing_plans[0].item.audience
    titles = _format_titles(plan.item.version for plan in erasing_plans)
    records = [
        record
        for plan in erasing_plans
        for record in plan_item_erasure(db, state_of(db, plan.item.id)).dropped
    ]
    circle_label = audience_with_members(people, circle)
    yield f"this erases {titles} for good, for all of {circle_label}: {describe_losses(db, records, people)}"
    if incomplete := [plan.item.version for plan in erasing_plans if has_missing_versions(db, plan.item.id)]:
        yield f"this computer lacks earlier versions of {_format_titles(incomplete)}; {NOT_ERASED_WARNING}"
    copied_ids = {attachment.id for plan in erasing_plans for attachment in plan.attachments}
    files = [file for plan in erasing_plans for cid in plan.erased[:-1] if (file := current_version(db, cid))]
    if copied_files := [file for file in files if file.record.item_id in copied_ids]:
        yield f"attachments that are erased there after they are copied: {_format_titles(copied_files)}"
    if uncopied_files := [file for file in files if file.record.item_id not in copied_ids]:
        yield f"attachments of old versions that are erased without a copy: {_format_titles(uncopied_files)}"
    if copied_ids and len(plans) > 1:
        yield "attachments that only the erased pages show are erased with them"
    saved_history = [
        stored_record.record
        for plan in erasing_plans
        for part in old_versions_and_comments(db, plan.item.id, now)
        for stored_record in part
    ]
    if history_text := count_losses(db, saved_history).words("old version"):
        yield f"you keep the wording of {history_text} privately"
    yield "writers keep a private copy of their own erased words"
    if members_losing_access := people.readers(circle) - people.readers(erasing_plans[0].audience):
        yield f"these members can no longer read it: {_format_names(people, members_losing_access)}"
    if former_members := people.former_members(circle):
        yield f"former members may keep a copy: {_format_names(people, former_members)}"


def _describe_suggestions(
    db: sqlite3.Connection, plans: Sequence[AudienceChangePlan], people: PeopleView, now: int
) -> Iterator[str]:
    """Yield sentences that tell the user what the audience change does to pending suggested edits."""
    items = [
        cid
        for plan in plans
        if plan.item.fate is not OriginalFate.STAYS
        for cid in (plan.item.id, *earlier_items(db, plan.item.id))
    ]
    deleted = {cid for plan in plans for cid in (*plan.retracted, *plan.erased)}
    labels_by_deleted: dict[bool, list[str]] = {True: [], False: []}
    for record in (suggestion.record for suggestion in find_open_suggestions(db, items, now)):
        reference = short_reference(cid_text(record.id))
        labels_by_deleted[record.item_id in deleted].append(f"{reference} by {people.label(record.author)}")
    if labels_by_deleted[False]:
        yield (
            "waiting suggestions that you can still accept for the new readers: "
            f"{_format_list(labels_by_deleted[False])}"
        )
    if labels_by_deleted[True]:
        yield (
            "waiting suggestions that are deleted, unless you accept them first: "
            f"{_format_list(labels_by_deleted[True])}"
        )


def audience_with_members(people: PeopleView, audience: str) -> str:
    name = describe_audience(people, audience)
    if blocked := people.addressees(audience) & people.blocked:
        return f"{name} (not for {_format_names(people, blocked)} while blocked)"
    members = _format_names(people, people.readers(audience))
    return name if members in ("", name) or people.reader_set(audience) else f"{name} ({members})"


def _format_names(people: PeopleView, authors: Iterable[AuthorId]) -> str:
    return _format_list(sorted(people.label(author) for author in authors))


def describe_history(
    db: sqlite3.Connection, items: Iterable[Cid], now: int, excluded: Iterable[Record] = ()
) -> str:
    """Describe the old versions, comments and sign-offs of some items. Return "" if there are none."""
    records = list[Record]()
    for item in items:
        records += (stored.record for part in old_versions_and_comments(db, item, now) for stored in part)
        records += (sign_off.record for sign_off in sign_offs_on(db, item))
    excluded_ids = {record.id for record in excluded}
    return count_losses(db, [record for record in records if record.id not in excluded_ids]).words(
        "old version"
    )


def _iter_copied_remarks(
    db: sqlite3.Connection, plans: Iterable[AudienceChangePlan], now: int
) -> Iterator[Record]:
    """Yield the signatures and comments that are copied along when pages move to a section of a team.

    These are not counted as lost, so only `_describe_annexes` mentions them.
    """
    for plan in plans:
        if plan.annexes and plan.annexes.audience != PRIVATE:
            yield from shared_remarks(db, state_of(db, plan.item.id), now)


def _describe_history_fate(
    db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView, now: int
) -> Iterator[str]:
    item = plan.item
    if item.fate is OriginalFate.RETRACTED:
        old_readers = describe_audience(people, item.audience)
        yield f"it is deleted for {old_readers}, with its history and ratings; copies saved elsewhere stay"
    lines = []
    if history_text := describe_history(db, plan.retracted, now, _iter_copied_remarks(db, [plan], now)):
        fate = "not go along" if item.fate is OriginalFate.RETRACTED else "be deleted for all readers"
        lines.append(f"{history_text} will {fate}; you keep the wording in a private note")
    for version in (item.version, *earlier_notices(db, item.id)):
        cid = version.record.item_id
        audience = version.record.audience or PUBLIC
        if cid not in plan.retracted and (history_text := describe_history(db, [cid], now)):
            lines.append(
                f"{history_text} will stay behind, for {describe_audience(people, audience)} as before"
            )
    yield from lines if lines or plan.annexes else ["it has no old versions and no comments"]


def _describe_attachments(
    db: sqlite3.Connection, plan: AudienceChangePlan, people: PeopleView
) -> Iterator[str]:
    for replaced in (plan.item, *plan.attachments):
        if replaced.page is not None:
            yield f"{_format_titles([replaced.version])}: {'; '.join(replaced.page.parsed.warnings)}"
    if moved_files := [
        attachment.version
        for attachment in plan.attachments
        if attachment.fate in (OriginalFate.NOTICE, OriginalFate.RETRACTED)
    ]:
        yield f"files that go along: {_format_titles(moved_files)}"
    if copied_files := [
        attachment.version
        for attachment in plan.attachments
        if attachment.fate is OriginalFate.STAYS and not attachment.page
    ]:
        yield (
            "attachments that are copied, since they are still needed where they are: "
            f"{_format_titles(copied_files)}"
        )
        if any(find_source_path(db, file.record.item_id) for file in copied_files):
            yield "changes of their files will not reach the copies"
    moving_versions = [
        replaced_item.version
        for replaced_item in (plan.item, *plan.attachments)
        if replaced_item.fate is not OriginalFate.STAYS
    ]
    if separated_files := companions_left_behind(db, moving_versions):
        old_readers = describe_audience(people, separated_files[0].record.audience or PUBLIC)
        yield (
            f"files with the same words that stay with {old_readers}, unless you move them too: "
            f"{_format_titles(separated_files)}"
        )
    replaced_ids = {attachment.id for attachment in plan.attachments}
    leftover_attachments = [
        attachment
        for attachment in plan_attachments(db, plan.retracted, people, keeps_documents=True)
        if attachment.stored.record.item_id not in replaced_ids
    ]
    if staying_files := [
        attachment.stored
        for attachment in leftover_attachments
        if attachment.new_audience == attachment.audience
        and attachment.new_audience not in (PRIVATE, plan.audience)
    ]:
        yield (
            f"files that keep their readers, since they are needed elsewhere: {_format_titles(staying_files)}"
        )
    if deleted_files := [
        attachment.stored
        for attachment in leftover_attachments
        if attachment.new_audience is None and attachment.stored.record.item_id not in plan.targets.values()
    ]:
        yield f"attachments that are deleted with the old versions: {_format_titles(deleted_files)}"


def _format_titles(items: Iterable[StoredRecord]) -> str:
    return _format_list([f'"{require_item_body(version).title}"' for version in items])


def _format_list(names: list[str]) -> str:
    return summarise_names(names, _MAX_LISTED_NAMES)
