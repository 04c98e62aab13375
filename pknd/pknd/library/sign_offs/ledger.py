"""Queries on one item's sign-offs, limited to what the user is allowed to see."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterable
from dataclasses import replace
from functools import cached_property, partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.sign_offs import (
    APPROVED,
    PLEASE_READ,
    READ,
    REQUEST_ENDED,
    SHUT_OUT,
    SIGNED,
    WAITING,
    ReadRequest,
    Signature,
    SignedText,
    Signer,
    SignOffRecord,
    Standing,
    ToRead,
)
from pkn_protocol.control.summaries import Contributor
from pkn_protocol.control.verdicts import STILL_TRUE
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key
from pkn_protocol.records.model import Comment, Item, Record
from pkn_protocol.sign_offs.marks import (
    SignOff,
    SignOffRequest,
    find_requests,
    parse_sign_off,
    sign_off_sort_key,
)
from pkn_protocol.teams.team import readers_of
from pknd.base.errors import DomainError
from pknd.library.remarks.signature_files import public_name
from pknd.library.remarks.verdicts import origins_of
from pknd.library.versions.item_text import held_versions, text_of
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.admins import has_admin_right
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.records.sign_offs import asked_items, marked
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.version_list import number_of


class Ledger:
    """Reader of one item's sign-offs in one transaction. `shown` has the ids of the displayed versions."""

    def __init__(
        self,
        db: sqlite3.Connection,
        files: BlockFiles,
        view: PeopleView,
        item: Cid,
        shown: Collection[Cid] = (),
    ) -> None:
        self.db, self.view, self._files = db, view, files
        self.state = state = state_of(db, item)
        self.circle = view.circles.get(state.circle or "")
        self.members = view.members(state.circle or "")
        self.is_admin = self.circle is not None and view.me in self.circle.admins
        self.present = state.text_merge.merged or state.heads[:1]
        self.is_open = self.circle is not None and bool(state.heads) and not state.is_trashed
        self._shown = shown or self.present
        self._held: dict[Cid, StoredRecord] = {}
        self._texts: dict[frozenset[Cid], SignedText] = {}

    def marks(self, mark: str, *, author: AuthorId | None = None, naming: Cid | None = None) -> list[SignOff]:
        """List the item's sign-offs of one type (`mark`), such as READ or APPROVED, oldest first."""
        if self.state.circle is None:
            return []
        held = marked(self.db, self.state.item, mark, author=author, naming=naming)
        self._held |= {one.record.id: one for one in held}
        found = (parse_sign_off(one.record) for one in held if one.record.audience == self.state.circle)
        return sorted(filter(None, found), key=sign_off_sort_key)

    @cached_property
    def requests(self) -> list[SignOffRequest]:
        asking = self.marks(PLEASE_READ)
        ending = self.marks(REQUEST_ENDED) if asking else []
        found = find_requests(asking + ending, partial(has_admin_right, self.db))
        return [one for one in found if one.first.asker not in self.view.blocked]

    @cached_property
    def open_requests(self) -> list[SignOffRequest]:
        return [one for one in self.requests if one.ended_by is None] if self.is_open else []

    @cached_property
    def approvals(self) -> list[SignOff]:
        return [one for one in self.marks(APPROVED) if has_admin_right(self.db, one.record)]

    @cached_property
    def own_reads(self) -> list[SignOff]:
        return self.marks(READ, author=self.view.me)

    @property
    def may_ask(self) -> bool:
        return self.is_open and self.state.kind != "question" and self.view.me not in readers_of(self.circle)

    def manages(self, request: SignOffRequest) -> bool:
        return self.is_admin or request.first.asker == self.view.me

    def waits(self, request: SignOffRequest) -> bool:
        is_open = self.is_open and request.ended_by is None and request.is_addressed_to(self.view.me)
        return is_open and not any(request.request_id in one.answers for one in self.own_reads)

    def asked(self, request: SignOffRequest) -> set[AuthorId]:
        return {one for one in self.members if request.is_addressed_to(one)}

    def answers(self, request: SignOffRequest) -> dict[AuthorId, SignOff]:
        """Return the first signature of each person whom a read request asks, including former members."""
        found = reversed(self.marks(READ, naming=request.request_id))
        return {
            who: one
            for one in found
            if request.request_id in one.answers and request.is_addressed_to(who := one.record.author)
        }

    def without_text(self, people: Iterable[AuthorId]) -> set[AuthorId]:
        """Return the members among `people` who lack a key to decrypt the item's current text."""
        scopes = {one.scope for one in held_versions(self.db, self.present)}
        return {person for person, epochs in self._limits(people) if not scopes <= epochs}

    def shut_out(self, request: SignOffRequest, people: Collection[AuthorId]) -> set[AuthorId]:
        """Return the members among `people` who cannot decrypt a read request or the item's current text."""
        scopes = {self._held[one.record.id].scope for one in request.sign_offs}
        blind = {person for person, epochs in self._limits(people) if scopes.isdisjoint(epochs)}
        return blind | self.without_text(people)

    def _limits(self, people: Iterable[AuthorId]) -> list[tuple[AuthorId, set[bytes]]]:
        if (circle := self.circle) is None:
            return []
        return [(one, set(circle.readable_by(one))) for one in people if not circle.has_past(one)]

    def chosen(self, typed: str | None, among: Iterable[SignOffRequest]) -> SignOffRequest | None:
        """Find a read request by the id prefix `typed`, among the requests that the user manages.

        Without `typed`, return the newest one, preferring open requests and then the user's own.
        """
        found = [one for one in among if self.manages(one)]
        if not typed:
            return min(
                found, key=lambda one: (bool(one.ended_by), one.first.asker != self.view.me), default=None
            )
        start = "bafyrei" + typed.lower().removeprefix("bafyrei")
        if len(found := [one for one in found if cid_text(one.request_id).startswith(start)]) != 1:
            raise DomainError(ErrorCode.NO_SUCH_ITEM, f"{typed!r} names no request that you can use here")
        return found[0]

    def person(self, author: AuthorId) -> Contributor:
        return Contributor(did_key(author), *self.view.name(author), own=author == self.view.me)

    def people(self, authors: Iterable[AuthorId]) -> tuple[Contributor, ...]:
        return tuple(sorted(map(self.person, authors), key=lambda one: one.author_name.casefold()))

    def public_name(self, author: AuthorId) -> str:
        return public_name(self.view, self.state.circle, author)

    def text(self, base: Collection[Cid]) -> SignedText:
        if (key := frozenset(base)) not in self._texts:
            held = [one for one in held_versions(self.db, key) if one.record.item_id == self.state.item]
            numbers = sorted(number_of(self.db, one.record) for one in held)
            self._texts[key] = SignedText(
                tuple(map(cid_text, sorted(key))),
                tuple(numbers) if len(held) == len(key) and all(numbers) else (),
                key == set(self._shown) or self._is_restated(key),
            )
        return self._texts[key]

    def _is_restated(self, base: Collection[Cid]) -> bool:
        """Tell whether the signed versions (`base`) have the same text as the displayed versions.

        Only merges or moves may lie between them, no edits.
        """
        if origins_of(self.db, base) != origins_of(self.db, self._shown):
            return False
        # Any writer can call a version a join, so the words are compared.
        words = self._words(base)
        return words is not None and words == self._words(self._shown)

    def _words(self, versions: Collection[Cid]) -> object:
        held = held_versions(self.db, versions)
        bodies = [one.record.body for one in held if isinstance(one.record.body, Item)]
        if not bodies or len(bodies) < len(versions):
            return None
        if (text := text_of(self.db, self._files, held)) is not None:
            return text.title, text.media_type, text.text, bodies[0].url
        return None if bodies[1:] else (bodies[0].title, bodies[0].payload, bodies[0].url)

    def signature(self, record: Record) -> Signature:
        body = record.body if isinstance(record.body, Comment) else Comment(record.id, "")
        by, received = self.person(record.author), self._held[record.id].received
        return Signature(
            cid_text(record.id), by, body.mark or "", record.time, received, self.text(body.base)
        )

    def described(self, request: SignOffRequest) -> ReadRequest:
        first, newest = request.first, request.newest
        found = ReadRequest(
            cid_text(request.request_id),
            cid_text(self.state.item),
            self.state.text_merge.title,
            "" if self.circle is None else self.circle.name,
            self.person(first.asker),
            first.record.time,
            self.text(first.base),
            self.people(newest.people),
            newest.due,
            newest.note,
            None if request.ended_by is None else request.ended_by.record.time,
            self.waits(request),
            request.last_reminder_time(self.view.me),
        )
        return replace(found, manages=self.manages(request))

    def counted(self, request: SignOffRequest) -> ReadRequest:
        """Describe a read request. If the user manages it, add how many people were asked and have signed."""
        found = self.described(request)
        if not found.manages:
            return found
        asked = self.asked(request)
        missing = asked - self.answers(request).keys()
        shut_out = self.people(self.shut_out(request, missing)) if request.ended_by is None else ()
        return replace(found, asked=len(asked), signed=len(asked) - len(missing), shut_out=shut_out)

    def _telling(self, records: Iterable[Record]) -> Signature | None:
        """Pick the signature to display: the newest on the displayed text, or else the newest of all."""
        found = sorted(map(self.signature, records), key=lambda one: (one.text.is_current, one.time))
        return found[-1] if found else None

    def standing(self) -> Standing:
        confirmed = [
            one for one in marked(self.db, self.state.item, STILL_TRUE, author=self.view.me) if one.shown
        ]
        self._held |= {one.record.id: one for one in confirmed}
        own = self._telling(one.record for one in self.own_reads)
        if own is None or not own.text.is_current:
            based = [one.record for one in confirmed if getattr(one.record.body, "base", ())]
            own = self._telling([*(one.record for one in self.own_reads), *based])
        is_signed = self.is_admin and not self.requests and bool(self.approvals or self.marks(READ))
        return Standing(
            tuple(map(self.counted, self.open_requests)),
            own,
            self._telling(one.record for one in self.approvals),
            self.may_ask,
            self.may_ask and self.is_admin,
            is_signed or any(map(self.manages, self.requests)),
            is_signed or bool(self.requests or self.approvals or self.own_reads),
        )

    def check_may_see(self) -> None:
        if self.circle is None:
            raise DomainError(ErrorCode.CONFLICT, "only the pages and files of your teams have signatures")
        if not (self.is_admin or any(map(self.manages, self.requests))):
            raise DomainError(ErrorCode.NOT_YOURS, "only the asker and the admins see who has read it")

    def record(self, typed: str | None) -> SignOffRecord:
        self.check_may_see()
        request, reads = self.chosen(typed, self.requests), self.marks(READ)
        last = {one.record.author: one for one in reads}
        signed = last if request is None else self.answers(request)
        missing = set() if request is None else self.asked(request) - signed.keys()
        shut_out = self.shut_out(request, missing) if request and request.ended_by is None else set()
        signers = [
            Signer(
                self.person(who),
                self.public_name(who),
                SIGNED if who in signed else SHUT_OUT if who in shut_out else WAITING,
                self.signature(signed[who].record) if who in signed else None,
                self.signature(last[who].record) if who in last and who not in signed else None,
                None if request is None else request.last_reminder_time(who),
                who not in self.members,
            )
            for who in {*signed, *missing}
        ]
        texts = dict.fromkeys(
            self.text(one.base) for one in sorted(reads + self.approvals, key=sign_off_sort_key)[::-1]
        )
        return SignOffRecord(
            cid_text(self.state.item),
            self.state.text_merge.title,
            "" if self.circle is None else self.circle.name,
            None if request is None else self.counted(request),
            tuple(sorted(signers, key=lambda one: (one.person.author_name.casefold(), one.person.author))),
            tuple(self.described(one) for one in self.requests if self.manages(one)),
            tuple(self.signature(one.record) for one in reversed(self.approvals)),
            tuple(texts),
        )


def standing_of(
    db: sqlite3.Connection, files: BlockFiles, view: PeopleView, item: Cid, shown: Collection[Cid]
) -> Standing | None:
    """Return the sign-off status to display with the `shown` versions, or None if it is empty."""
    found = Ledger(db, files, view, item, shown).standing()
    return None if found == Standing() else found


def to_read(db: sqlite3.Connection, files: BlockFiles, view: PeopleView) -> ToRead:
    """List the read requests for the user's inbox.

    These are the requests that the user has yet to sign, and the user's own that a member cannot decrypt.
    """
    found = []
    for item in asked_items(db):
        ledger, askers = Ledger(db, files, view, item), set[AuthorId]()
        for request in ledger.open_requests:
            # An admin stands in for an asker who has left.
            asker = request.first.asker
            is_own = asker == view.me or (ledger.is_admin and asker not in ledger.members)
            if is_own and ledger.shut_out(request, ledger.asked(request)):
                found.append(ledger.counted(request))
            elif asker not in askers and ledger.waits(request):
                # One signature answers them all, and nobody can fill an inbox from one page.
                askers.add(asker)
                found.append(ledger.described(request))
    waiting = (one for one in found if one.waits or one.shut_out)
    return ToRead(tuple(sorted(waiting, key=lambda one: (one.due is None, one.due, -one.time))))
