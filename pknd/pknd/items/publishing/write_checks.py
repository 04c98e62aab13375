"""The checks and the choice of keys for all that the user publishes, in front of `OwnRecords`.

It reads roles and keys inside the storing transaction, so no record gets a key that was retired before.

The file has `UnsignedRecord` and the functions that draft and sign one, then `WriteChecks`, then a check for
before a write.
"""

import sqlite3
from collections.abc import Callable, Iterable, Sequence
from dataclasses import field, replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.rules import is_move_notice
from pkn_protocol.records.cbor import BadEncoding, Value
from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.codec import RecordError
from pkn_protocol.records.drops import KIND as DROP
from pkn_protocol.records.drops import is_ancestry_record
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import Insertion, hidden_fields
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import ABOUT_KINDS, ENDED_ERASED, Body, Item, Record, Retraction, Unknown
from pkn_protocol.records.properties import encode_properties, joined_text
from pkn_protocol.records.reader_sets import is_reader_set
from pkn_protocol.records.recognised import (
    RecognisedPart,
    is_recognised_part,
    recognition_kind_of,
    split_to_fit,
    write_part,
)
from pkn_protocol.records.removed_parts import (
    ConvertedFile,
    RemovedPart,
    converted_file_fields,
    removed_part_fields,
)
from pkn_protocol.records.rosters import name_in
from pkn_protocol.records.saved_pages import SavedPage, encode_saved_page
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.items.publishing.next_version import time_after
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.preconditions import Precondition
from pknd.items.versions.editors import check_may_edit
from pknd.social.circles.control.section_checks import check_section_writable, stale_members_message
from pknd.social.circles.members.read_only import check_writer
from pknd.social.circles.membership import stored_membership, writing_key
from pknd.social.circles.teams.earlier_teams import is_of_earlier_team
from pknd.social.circles.teams.team_writer import TeamWriter
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.former_readers import earlier_keys, key_holders
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, ensure_current_key
from pknd.social.trust.own_sets import ensure_set_stored
from pknd.social.trust.view import PeopleView, is_participant
from pknd.storage.environment import Environment
from pknd.storage.own_records import OwnRecords, sign_own
from pknd.storage.store.records.admission.batch import IncomingRecord
from pknd.storage.store.records.admission.former_members import is_stored_item, needs_writer_role
from pknd.storage.store.records.admission.ingest import IngestOutcome
from pknd.storage.store.records.discussion.recognised import stored_words, version_of_part
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.items.versions import PUBLIC_SCOPE, refresh_stale_items
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.records.sync.past import may_become_past
from pknd.storage.store.social.circles import epoch_of
from pknd.storage.store.social.teams import known_circle
from pknd.storage.store.sources.web_pages import page_of_version, saved_page

TransactionStep = Callable[[sqlite3.Connection], object]
"""Function that makes further database changes in the transaction that stores some records."""


@value_class
class UnsignedRecord:
    """Unsigned record without a payload, such as a comment. Its timestamp will be later than `after`."""

    kind: str
    audience: str | None
    item: Cid | None = None
    replaces: tuple[Cid, ...] = ()
    extra: dict[str, Value] | None = None
    expires: int | None = None
    after: int = 0
    repeats_older: bool = False
    """Whether it only repeats the record of the time `after`. It is then dated just after that one.

    So it cannot hide an edit that another device has made meanwhile.
    """
    body: Body = field(default_factory=Unknown)
    hidden: Sequence[Insertion] = ()
    """The private passages that were cut from its text."""
    use_older_keys: bool = False
    """Whether former readers get it too, under the item's older keys. Such a record must hold no text."""
    readers_of: Cid | None = None
    """The version whose readers alone may get the record.

    In a team with a newcomer, the record is then sealed with that version's key.
    """
    needs_admin: bool = False
    origin: ContentOrigin = ContentOrigin.TYPED
    in_transaction: TransactionStep | None = None
    preconditions: Sequence[Precondition] = field(kw_only=True)


def retraction_draft(
    audience: str | None,
    item: Cid,
    *preconditions: Precondition,
    extra: dict[str, Value] | None = None,
    in_transaction: TransactionStep | None = None,
) -> UnsignedRecord:
    """Draft the record that deletes an item. Its former readers get that record too."""
    return UnsignedRecord(
        "retraction",
        audience,
        item,
        extra=extra,
        body=Retraction(),
        use_older_keys=True,
        in_transaction=in_transaction,
        preconditions=preconditions,
    )


def hidden_comment_drafts(text: Record, passages: Sequence[Insertion]) -> list[UnsignedRecord]:
    """Draft the records that keep the comments cut from a text. Only the user's own devices get them."""
    return [_draft_private_companion(text, fields) for fields in hidden_fields(text.id, passages)]


def web_page_drafts(version: Record, page: SavedPage) -> list[UnsignedRecord]:
    """Draft the records that store a bookmark's web page. Only the user's own devices get them."""
    return [_draft_private_companion(version, fields) for fields in encode_saved_page(version.id, page)]


def removed_part_drafts(version: Record, parts: Sequence[RemovedPart]) -> list[UnsignedRecord]:
    """Draft the records that keep what readers do not get of a file. Only the user's own devices get them."""
    return [_draft_private_companion(version, fields) for fields in removed_part_fields(version.id, parts)]


def original_drafts(version: Record, file: ConvertedFile) -> list[UnsignedRecord]:
    """Draft the records that keep the file of a converted text. Only the user's own devices get them."""
    return [_draft_private_companion(version, fields) for fields in converted_file_fields(version.id, file)]


def property_drafts(version: Record, text: str, earlier: Sequence[Record]) -> list[UnsignedRecord]:
    """Draft the records that give an item these properties in place of the `earlier` ones."""
    after = max((record.time for record in earlier), default=0)
    is_repeat = bool(earlier) and joined_text(earlier) == text
    return [
        replace(_draft_private_companion(version, fields), after=after, repeats_older=is_repeat)
        for fields in encode_properties(version.id, text)
    ]


def recognised_word_drafts(
    version: Record, parts: Iterable[RecognisedPart], *preconditions: Precondition
) -> list[UnsignedRecord]:
    """Draft the comments that carry a file's recognised words, for exactly the readers of that file."""
    drafts = []
    for part in parts:
        for piece in split_to_fit(part, recognition_kind_of(version)):
            body, extra = write_part(version, piece)
            draft = UnsignedRecord(
                "comment",
                version.audience,
                version.item_id,
                extra=extra,
                expires=version.expires,
                body=body,
                readers_of=version.id,
                preconditions=preconditions,
            )
            drafts.append(draft)
    return drafts


def _draft_private_companion(subject: Record, fields: dict[str, Value]) -> UnsignedRecord:
    """Draft a private record that belongs to `subject`, and expires with it."""
    return UnsignedRecord(
        HIDDEN, PRIVATE, subject.item_id, extra=fields, expires=subject.expires, preconditions=()
    )


def sign_draft(
    env: Environment, draft: UnsignedRecord, *, time: int | None = None, dated: int | None = None
) -> Record:
    """Sign a record. Raises DomainError if it would be invalid."""
    if time is None:
        time = draft.after + 1 if draft.repeats_older else time_after(env.now(), [draft.after])
    try:
        return sign_own(
            env,
            draft.kind,
            draft.body,
            time=time,
            audience=None if draft.audience == PUBLIC else draft.audience,
            item=draft.item,
            replaces=draft.replaces,
            dated=dated,
            expires=draft.expires,
            extra=draft.extra,
        )
    except (RecordError, BadEncoding) as error:
        problem = f"this cannot be published: {error}"
        raise DomainError(ErrorCode.NOT_CAPTURED, problem, "shorten or change it") from error


class WriteChecks:
    """Writer that checks, seals and stores the user's records within one transaction.

    Call `admit` for all records before storing the first.
    """

    def __init__(self, db: sqlite3.Connection, env: Environment, view: PeopleView) -> None:
        self._db = db
        self._env = env
        self._view = view
        self._views: dict[str, PeopleView] = {}
        self._epoch_key_by_audience: dict[str, EpochKey] = {}
        self._own_records = OwnRecords(db, env, near=view.trust_network)
        self.to_announce = self._own_records.to_announce
        """The records to announce after the commit."""
        self.has_changed_team = False
        """Whether the caller must have the circles read again before it announces the records."""
        # An earlier write may share the transaction.
        refresh_stale_items(db, view.trust_network)

    def admit(
        self, record: Record, preconditions: Iterable[Precondition], *, needs_admin: bool = False
    ) -> None:
        """Raise DomainError unless a record's preconditions hold, and the user's role allows it."""
        for check in preconditions:
            check(self._db)
        audience = record.audience or PUBLIC
        is_written = record.is_item or record.kind in ABOUT_KINDS
        if record.item and is_written and not (is_move_notice(record) or is_recognised_part(record)):
            _check_not_deleted(self._db, record)
            _check_same_team(self._db, record)
        if name_in(audience) is None:
            return  # Only a named circle has roles.
        self._check_role(record, audience, needs_admin=needs_admin)
        self._current_key(audience)  # This raises if the user cannot get the key.

    def store(
        self, record: Record, *, use_older_keys: bool = False, readers_of: Cid | None = None
    ) -> IngestOutcome:
        """Seal and store a record that has no payload. Raises DomainError if the store refuses it."""
        if record.kind == DROP and not is_ancestry_record(record):
            self._copy_inherited_page_or_words(record)
        key = self._choose_key(record, readers_of)
        scope = PUBLIC_SCOPE if key is None else key.tag
        older_keys = earlier_keys(self._db, record, except_tag=scope) if use_older_keys else []
        outcome = self._own_records.store(record, key)
        for older_key in older_keys:
            self._own_records.reseal(record, older_key)
        return outcome

    def store_versions(self, versions: Sequence[IncomingRecord]) -> list[IngestOutcome]:
        """Seal and store versions together. Raises DomainError if the store refuses one."""
        with_keys = [(version, self._choose_key(version.record)) for version in versions]
        return self._own_records.store_many(with_keys)

    def store_hidden(self, text: Record, passages: Sequence[Insertion]) -> None:
        """Store the private comments that were cut from a text, for the user's devices alone."""
        for draft in hidden_comment_drafts(text, passages):
            self._sign_and_store(draft)
            # The other devices need this record before the text.
            self.to_announce.insert(0, self.to_announce.pop())

    def store_removed_parts(self, version: Record, parts: Sequence[RemovedPart]) -> None:
        for draft in removed_part_drafts(version, parts):
            self._sign_and_store(draft)

    def store_original(self, version: Record, file: ConvertedFile) -> None:
        for draft in original_drafts(version, file):
            self._sign_and_store(draft)

    def store_web_page(self, version: Record, page: SavedPage) -> None:
        """Store the web page of a bookmark's version, for the user's devices alone."""
        for draft in web_page_drafts(version, page):
            self._sign_and_store(draft)

    def store_properties(self, version: Record, text: str, earlier: Sequence[Record]) -> None:
        """Store the properties of a version, for the user's devices alone."""
        for draft in property_drafts(version, text, earlier):
            self._sign_and_store(draft)

    def store_words(self, version: Record, parts: Iterable[RecognisedPart]) -> None:
        """Store a file's recognised words, for the readers of `version`."""
        for draft in recognised_word_drafts(version, parts):
            self._sign_and_store(draft)

    def renew_words(self, version: Record) -> None:
        """Store a file's recognised words again for `version`, if the existing ones do not suffice.

        That is the case if they expire sooner, or if newcomers can read only this version.
        """

        def needs_copy(subject_id: Cid | None) -> bool:
            subject = get_record(self._db, subject_id) if subject_id else None
            expires_sooner = subject is not None and subject.record.expires not in (None, version.expires)
            if subject_id != version.id and may_become_past(version):
                return True
            return expires_sooner or bool(self._find_past_key(version.audience or PUBLIC, subject_id))

        self._copy_recognised_words(version, needs_copy)

    def _check_role(self, record: Record, audience: str, *, needs_admin: bool) -> None:
        """Raise DomainError unless the user's role in a circle allows a record."""
        db = self._db
        view = self._refreshed_view(audience)
        # A reader may still retract a remark, and a former member all that they wrote.
        if record.kind == "retraction":
            needs_writer = is_stored_item(db, record.item)
        elif audience in view.circles:
            needs_writer = needs_writer_role(db, record)
        else:
            raise _not_a_member_error(view, audience)
        if needs_writer:
            check_writer(view, audience)
        if needs_admin and view.me not in view.circles[audience].admins:
            raise DomainError(ErrorCode.NOT_YOURS, "you are no longer an admin of its team", "ask one")
        if record.is_item and record.item is not None:
            check_may_edit(state_of(db, record.item), view)

    def _sign_and_store(self, draft: UnsignedRecord) -> None:
        self.store(sign_draft(self._env, draft), readers_of=draft.readers_of)

    def _copy_recognised_words(self, version: Record, needs_copy: Callable[[Cid | None], bool]) -> None:
        parts = stored_words(self._db, version).parts
        self.store_words(version, [part for part in parts if needs_copy(version_of_part(self._db, part))])

    def _copy_inherited_page_or_words(self, drop: Record) -> None:
        """Copy to the current version the web page or recognised words that it takes from an older one.

        The drop may erase that older version.
        """
        head_version = current_version(self._db, drop.item_id)
        if head_version is None or head_version.record.id in drop.replaces:
            return
        self._copy_recognised_words(head_version.record, lambda subject_id: subject_id in drop.replaces)
        if page_of_version(self._db, head_version.record):
            return
        borrowed_page = saved_page(self._db, head_version.record)
        if borrowed_page:
            self.store_web_page(head_version.record, borrowed_page)

    def _choose_key(self, record: Record, readers_of: Cid | None = None) -> EpochKey | None:
        """Return the key that seals a record, or None if the record is public."""
        if record.audience is None:
            return None
        return self._find_past_key(record.audience, readers_of) or self._current_key(record.audience)

    def _find_past_key(self, audience: str, version: Cid | None) -> EpochKey | None:
        """Return the older key that sealed a team's version, or None if the current key will do.

        The current key will do if all its holders may have the older key too. Removed members still have the
        older key. They get nothing under it, since only members may prove an epoch.
        """
        if not version or not name_in(audience):
            return None
        stored = get_record(self._db, version)
        if stored is None:
            return None
        current_tag = self._current_key(audience).tag
        if stored.scope == current_tag:
            return None
        holders = key_holders(self._db)
        if holders[current_tag] and holders[current_tag] <= holders[stored.scope]:
            return None
        epoch = epoch_of(self._db, stored.scope)
        if epoch is None:
            raise DomainError(ErrorCode.CONFLICT, "this computer lacks the key of the file's readers")
        # The connections must know of each stored removal before this record is announced.
        self.has_changed_team = True
        return epoch.key

    def _refreshed_view(self, audience: str) -> PeopleView:
        """Return the view with one circle read again from the store.

        The store learns of a removal or a new role before the view does.
        """
        if audience not in self._views:
            self._views[audience] = self._read_view(audience)
        return self._views[audience]

    def _read_view(self, audience: str) -> PeopleView:
        view = self._view
        circles = dict(view.circles)
        was_member = circles.pop(audience, None) is not None
        circle = known_circle(self._db, audience) if was_member else None
        if circle is not None and view.me in circle.people and is_participant(self._db, view.me, circle):
            circles[audience] = circle
        return replace(view, circles=circles)

    def _current_key(self, audience: str) -> EpochKey:
        """Read an audience's current key, or create it."""
        if audience not in self._epoch_key_by_audience:
            if name_in(audience):
                self._epoch_key_by_audience[audience] = self._circle_key(audience)
            else:
                self._epoch_key_by_audience[audience] = self._own_audience_key(audience)
        return self._epoch_key_by_audience[audience]

    def _own_audience_key(self, audience: str) -> EpochKey:
        if is_reader_set(audience) and audience not in self._view.reader_sets:
            ensure_set_stored(self._db, self._view, audience)
            self.has_changed_team = True
        key, grants = ensure_current_key(self._db, self._env, audience, self._view.readers(audience))
        if audience != PRIVATE:
            self.to_announce += grants
        return key

    def _circle_key(self, audience: str) -> EpochKey:
        db = self._db
        view = self._refreshed_view(audience)
        if audience not in view.circles:
            return self._former_member_key(audience)
        key = writing_key(db, view, audience)
        if key is None:
            check_section_writable(db, view, audience)
            key = TeamWriter(db, self._env, audience).ensure_key()
            self.has_changed_team = True
        return key

    def _former_member_key(self, audience: str) -> EpochKey:
        """Return the user's last key of a circle that they are no longer in, to seal a retraction."""
        membership = stored_membership(self._db, audience)
        key = None if membership is None else membership.last_key(self._db)
        if key is None:
            raise _not_a_member_error(self._view, audience)
        return key


def check_writable(view: PeopleView, audience: str) -> None:
    """Raise DomainError if `WriteChecks` would refuse a version for this audience.

    Call it before other records are planned around that version.
    """
    if name_in(audience) and audience not in view.circles:
        raise _not_a_member_error(view, audience)
    stale_members = view.stale_members.get(audience)
    if stale_members:
        problem = stale_members_message(view, view.circles[audience], stale_members)
        raise DomainError(ErrorCode.CONFLICT, problem)
    check_writer(view, audience)


def _check_not_deleted(db: sqlite3.Connection, record: Record) -> None:
    """Refuse to edit or discuss an item in the user's trash, and to edit its history once it is restored."""
    state = state_of(db, record.item_id)
    if state.is_hidden_from_readers and state.owner != record.author:
        raise DomainError(ErrorCode.RETRACTED, "its author has deleted it", "publish your text as a new note")
    if state.is_in_own_trash:
        next_step = NextStep(Step.RESTORE_ITEM, {"item": cid_text(state.item)})
        raise DomainError(ErrorCode.CONFLICT, "it is in the trash", next_step)
    if state.is_hidden_from_readers and record.is_item:
        problem = "this version is from before the item was deleted"
        raise DomainError(ErrorCode.CONFLICT, problem, "copy its text into the restored item")


def _check_same_team(db: sqlite3.Connection, record: Record) -> None:
    if isinstance(record.body, Item) and record.body.ended == ENDED_ERASED:
        return  # The placeholder of an erased item has none of its content.
    if (
        record.audience
        and name_in(record.audience)
        and is_of_earlier_team(db, record.audience, record.item_id)
    ):
        problem = "it was written for an earlier team of this name, and the present members would get it"
        raise DomainError(ErrorCode.CONFLICT, problem, "copy its text into a new page")


def _not_a_member_error(view: PeopleView, audience: str) -> DomainError:
    problem = f"it would go to the team {audience_label(view, audience)!r}, but you are not in it"
    return DomainError(ErrorCode.CONFLICT, problem, NextStep(Step.LIST_CIRCLES))
