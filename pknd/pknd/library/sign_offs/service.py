"""Service for asking members to read a text, signing, approving, and listing sign-offs (SPEC, Sign-offs)."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from datetime import date, datetime
from functools import partial
from typing import TypeVar

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.references import split_version
from pkn_protocol.control.sign_offs import (
    APPROVED,
    PLEASE_READ,
    READ,
    REQUEST_ENDED,
    AskRequest,
    ChangesSince,
    Exported,
    ProofRequest,
    RemindRequest,
    RequestChoice,
    ShownText,
    SignOffRecord,
    SignOffWritten,
    SignRequest,
    SinceRequest,
    TextToSign,
    ToRead,
)
from pkn_protocol.control.summaries import Contributor
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records import limits
from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, parse_cid
from pkn_protocol.records.model import Comment
from pkn_protocol.sign_offs.marks import MARK_TEXTS, MAX_ANSWERED_REQUESTS, SignOffRequest, valid_date_or_none
from pkn_protocol.text.differences import unified_diff
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.base.memo import Memo, Slot
from pknd.formats.capture.syntax.comments import without_comments
from pknd.library.contents.reader import ContentReader
from pknd.library.editing.restating import restated
from pknd.library.links.mentions import without_petnames
from pknd.library.publishing.gate import UnsignedRecord
from pknd.library.publishing.preconditions import goes_on
from pknd.library.publishing.publisher import Publisher
from pknd.library.reading.read_marks import ReadMarks
from pknd.library.references import find_item
from pknd.library.remarks.seen_readers import check_readers
from pknd.library.remarks.service import check_secret, checked_text
from pknd.library.remarks.verdicts import base_of_mark, origins_of
from pknd.library.sign_offs.exports import proof_of, signed_versions, table_of
from pknd.library.sign_offs.ledger import Ledger, to_read
from pknd.library.sign_offs.seen import known_texts, knows_present, names_text
from pknd.library.versions.editors import may_edit
from pknd.library.versions.item_text import current_text, held_versions
from pknd.library.versions.shown_text import fetch_versions
from pknd.library.versions.texts import compared
from pknd.social.trust.references import find_person
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.records.drops import dropped_versions

_T = TypeVar("_T")
_FETCH_SECONDS = 30.0
_NOTE_CHARS = 1_000
"""Maximum length of the note in a read request. The note is shown above the page and in the inbox."""
_CAUSES = (Topic.REMARKS, Topic.STATES, Topic.REMOVALS, Topic.PEOPLE)


@value_class
class _Mark:
    """Contents of a sign-off record before it is signed and stored."""

    state: ItemState
    mark: str
    base: tuple[Cid, ...]
    text: str
    fields: dict[str, Value]
    people: tuple[AuthorId, ...] = ()


class SignOffs:
    def __init__(
        self,
        env: Environment,
        publisher: Publisher,
        contents: ContentReader,
        clock_warning: Callable[[], str | None],
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._contents = contents
        self._clock_warning = clock_warning
        self._to_read = Memo(1)
        # A double click must find the first click's record.
        self._writing = asyncio.Lock()

    async def to_read(self) -> ToRead:
        """List the read requests for the inbox. The list is cached, because every view shows its count."""
        store = self._env.store
        slot: Slot[ToRead] = self._to_read.slot(None, stamp=store.changes.count(*_CAUSES))
        return slot.value or slot.keep(
            await store.read(partial(to_read, files=store.files, view=self._publisher.people))
        )

    async def members(self, ref: str) -> tuple[Contributor, ...]:
        """List the people who can be asked to read an item."""
        return await self._read(ref, lambda ledger: ledger.people(ledger.members))

    async def record(self, ref: str, choice: RequestChoice) -> SignOffRecord:
        return await self._read(ref, lambda ledger: ledger.record(choice.request))

    async def table(self, ref: str, choice: RequestChoice) -> Exported:
        return await self._read(ref, lambda ledger: table_of(ledger.record(choice.request), ledger))

    async def proof(self, ref: str, wanted: ProofRequest) -> Exported:
        """Export the signatures on one text, chosen by `wanted.version` or by a `ref` like `ITEM@3`."""
        named = set((wanted.version or "").split())
        if not named:
            named = set(map(cid_text, await self._read(ref, lambda ledger: _named_version(ledger, ref))))
        versions = await self._read(ref, lambda ledger: signed_versions(ledger, named))
        for one in versions:
            if getattr(one.record.body, "payload", None):
                await self._contents.need(one, _FETCH_SECONDS)
        return await self._read(ref, lambda ledger: proof_of(self._env, ledger, versions))

    async def changes(self, ref: str, wanted: SinceRequest) -> ChangesSince:
        """Return the diff from the text that the user signed or marked "Still true" to the current text.

        With `wanted.approved`, start from the text that an admin approved instead.
        """
        store = self._env.store
        standing, state = await self._read(ref, lambda ledger: (ledger.standing(), ledger.state))
        if (signature := standing.approval if wanted.approved else standing.own) is None:
            nothing = "no admin has approved it" if wanted.approved else "you have not signed or confirmed it"
            raise DomainError(ErrorCode.CONFLICT, nothing)
        texts = []
        for ids in (list(map(parse_cid, signature.text.versions)), state.text_merge.merged):
            held = await store.read(partial(held_versions, ids=ids))
            is_whole = len(held) == len(ids) and all(one.record.item_id == state.item for one in held)
            text = await fetch_versions(store, self._contents, held, _FETCH_SECONDS) if is_whole else None
            if text is None:
                raise DomainError(ErrorCode.NO_PAYLOAD, "a version is no text, or is not on this computer")
            texts.append(text.text)
        diff = await compared(partial(unified_diff, texts[0], texts[1], (signature.text.words, "now")))
        return ChangesSince(
            cid_text(state.item), signature, diff, tuple(map(cid_text, state.text_merge.merged))
        )

    async def to_sign(self, ref: str) -> TextToSign:
        """Find the text that the user would sign with `ref`, and tell whether the user knows that text.

        The user knows it after reading it, writing it, or naming its exact version in `ref`.
        """
        now = self._env.now()

        def work(ledger: Ledger) -> TextToSign:
            item, base = ledger.state.item, _base(ledger, ref, ())
            is_named = bool(_named_version(ledger, ref)) or names_text(ref, item, base)
            others = (ledger.text(one) for one in known_texts(ledger) if set(one) != set(base))
            is_known = is_named or knows_present(ledger, now)
            return TextToSign(cid_text(item), ledger.text(base), is_known, next(others, None))

        return await self._read(ref, work)

    async def note_shown(self, ref: str, text: ShownText) -> TextToSign:
        """Mark an item's current text as read. Seeing a diff counts only if the user read the older text."""

        def is_read(ledger: Ledger) -> bool:
            known = [set(map(cid_text, one)) for one in known_texts(ledger)]
            is_present = set(text.shown) == set(map(cid_text, ledger.present))
            return is_present and (not text.since or set(text.since) in known)

        item, counts = await self._read(ref, lambda ledger: (ledger.state.item, is_read(ledger)))
        if counts:
            await ReadMarks(self._env.store).note(cid_text(item), tuple(dict.fromkeys(text.shown)))
        return await self.to_sign(ref)

    async def sign(self, ref: str, request: SignRequest) -> SignOffWritten:
        """Sign that the user has read a text. This answers requests to read it or an earlier version."""

        def plan(ledger: Ledger) -> _Mark | Cid:
            base = _base(ledger, ref, request.shown)
            waiting = [one for one in ledger.open_requests if ledger.waits(one)]
            answers: list[Value] = [CidLink(one.request_id) for one in waiting if _answers(ledger, base, one)]
            same = [one for one in ledger.own_reads if set(one.base) == set(base)]
            if same and not answers:
                return same[-1].record.id
            return _Mark(
                ledger.state,
                READ,
                base,
                MARK_TEXTS[READ],
                {"answers": answers[:MAX_ANSWERED_REQUESTS]} if answers else {},
            )

        async with self._writing:
            written = await self._write(ref, READ, await self._read(ref, plan))
        if await self._read(ref, lambda ledger: any(map(ledger.waits, ledger.open_requests))):
            warning = "you are asked to read a later version, so the request stays in your inbox"
            return replace(written, warnings=(*written.warnings, warning))
        return written

    async def approve(self, ref: str, request: SignRequest) -> SignOffWritten:
        def check(ledger: Ledger) -> tuple[Cid, ...]:
            base = self._settled(ledger, _base(ledger, ref, request.shown))
            if not ledger.is_admin:
                raise DomainError(ErrorCode.NOT_YOURS, "only an admin can approve a version")
            return base

        def plan(ledger: Ledger) -> _Mark | Cid:
            own = (one for one in ledger.approvals if one.record.author == ledger.view.me)
            same = next((one.record.id for one in own if set(one.base) == set(base)), None)
            return same or _Mark(ledger.state, APPROVED, base, MARK_TEXTS[APPROVED], {})

        async with self._writing:
            base = await self._as_one(ref, await self._read(ref, check))
            return await self._write(ref, APPROVED, await self._read(ref, plan))

    async def ask(self, ref: str, request: AskRequest) -> SignOffWritten:
        """Ask members to read an item's current text."""
        due, note = self._checked_day(request.due), self._checked_note(request.note)

        def check(ledger: Ledger) -> tuple[tuple[Cid, ...], tuple[AuthorId, ...]]:
            base = self._settled(ledger, _base(ledger, ref, request.shown))
            if not ledger.may_ask:
                raise DomainError(ErrorCode.NOT_YOURS, "only writers and admins can ask others to read")
            if not ledger.text(base).is_current:
                raise DomainError(
                    ErrorCode.CONFLICT,
                    "the page has a newer version, so nobody is asked yet",
                    "read it, then ask again",
                )
            check_secret(note, ledger.state.circle or "")
            return base, _members(ledger, request.people)

        def plan(ledger: Ledger) -> tuple[_Mark | Cid, Cid | None, list[_Mark]]:
            covered = [
                one
                for one in ledger.open_requests
                if (one.first.asker == ledger.view.me or (request.again and ledger.is_admin))
                and (not people or set(one.newest.people or [None]) <= set(people))
            ]
            same = next((one for one in covered if ledger.text(one.first.base).is_current), None)
            if same is None or request.again:
                return (
                    _asking(ledger, base, people, due, note),
                    None,
                    [_ending(ledger, one) for one in covered],
                )
            said, newest = (people, due or same.newest.due, note or same.newest.note), same.newest
            if (set(people), *said[1:]) == (set(newest.people), newest.due, newest.note):
                return newest.record.id, same.request_id, []
            return _asking(ledger, same.first.base, *said, repeats=same), same.request_id, []

        async with self._writing:
            base, people = await self._read(ref, check)
            base = await self._as_one(ref, base)
            mark, name, ended = await self._read(ref, plan)
            written = await self._write(ref, PLEASE_READ, mark)
            for one in ended:
                await self._write(ref, REQUEST_ENDED, one)
        return await self._with_people(written, name or parse_cid(written.id), ())

    async def remind(self, ref: str, wanted: RemindRequest) -> SignOffWritten:
        """Send a read request again. It then also reaches members who joined without access to history."""

        def plan(ledger: Ledger) -> tuple[_Mark, SignOffRequest, set[AuthorId], bool]:
            request, people = _open_request(ledger, wanted.request), _members(ledger, wanted.people)
            missing = ledger.asked(request) - ledger.answers(request).keys()
            if others := set(people) - missing:
                message = f"the request does not wait for {ledger.view.listed(others)}"
                raise DomainError(ErrorCode.CONFLICT, message)
            if not missing:
                raise DomainError(ErrorCode.CONFLICT, "everybody has signed")
            if not (reminded := (set(people) or missing) - {ledger.view.me}):
                message = "you cannot remind yourself" if people else "everybody but you has signed"
                raise DomainError(ErrorCode.CONFLICT, message)
            newest = request.newest
            mark = _asking(
                ledger, request.first.base, newest.people, newest.due, newest.note, repeats=request
            )
            mark.fields["reminds"] = list(people) or True
            return mark, request, reminded, wanted.share and bool(ledger.without_text(reminded))

        async with self._writing:
            mark, request, people, must_share = await self._read(ref, plan)
            if must_share and await self._restate(ref) is None:
                raise DomainError(
                    ErrorCode.CONFLICT,
                    "this computer cannot publish it again for the members who joined without the past",
                    "have its owner save a new version, and remind then",
                )
            written = await self._write(ref, PLEASE_READ, mark)
        return await self._with_people(written, request.request_id, people)

    async def end(self, ref: str, choice: RequestChoice) -> SignOffWritten:
        """End a read request. Its signatures are kept."""
        async with self._writing:
            mark = await self._read(
                ref, lambda ledger: _ending(ledger, _open_request(ledger, choice.request))
            )
            return await self._write(ref, REQUEST_ENDED, mark)

    async def _read(self, ref: str, work: Callable[[Ledger], _T]) -> _T:
        view = self._publisher.people

        def read(db: sqlite3.Connection) -> _T:
            return work(Ledger(db, self._env.store.files, view, find_item(db, ref).record.item_id))

        return await self._env.store.read(read)

    async def _write(self, ref: str, kind: str, mark: _Mark | Cid) -> SignOffWritten:
        """Sign and store the sign-off `mark`. Given an existing sign-off's id, report it as unchanged."""

        def told(ledger: Ledger) -> SignOffWritten:
            item, title = cid_text(ledger.state.item), ledger.state.text_merge.title
            if isinstance(mark, _Mark):
                return SignOffWritten("", item, title, kind, ledger.text(mark.base))
            base = getattr(held_versions(ledger.db, [mark])[0].record.body, "base", ())
            return SignOffWritten(cid_text(mark), item, title, kind, ledger.text(base), unchanged=True)

        written = await self._read(ref, told)
        if not isinstance(mark, _Mark):
            return written
        view, state = self._publisher.people, mark.state
        body = Comment(mark.base[0], mark.text, mark.people, mark.base, mark=mark.mark)
        extra = mark.fields | ({"signer": name} if (name := view.names.get(view.me)) else {})
        draft = UnsignedRecord(
            "comment", state.circle, state.item, (), extra, body=body, preconditions=[goes_on(state)]
        )
        [(record, _)] = await self._publisher.commit([replace(draft, needs_admin=mark.mark == APPROVED)])
        return replace(written, id=cid_text(record.id), warnings=tuple(filter(None, [self._clock_warning()])))

    async def _with_people(
        self, written: SignOffWritten, name: Cid, people: Collection[AuthorId]
    ) -> SignOffWritten:
        """Add to the reply how many people must still sign a read request, and who cannot decrypt it.

        `name` is the request's id. If `people` is not empty, only they are counted.
        """

        def work(ledger: Ledger) -> SignOffWritten:
            request = next((one for one in ledger.requests if one.request_id == name), None)
            if request is None:
                return written
            missing = set(people) or ledger.asked(request) - ledger.answers(request).keys()
            out = ledger.shut_out(request, missing)
            warning = f"{ledger.view.listed(out)} joined without the past, and cannot read this text"
            warnings = (*written.warnings, warning) if out else written.warnings
            return replace(written, people=len(missing), warnings=warnings, shut_out=ledger.people(out))

        return await self._read(written.item, work)

    async def _as_one(self, ref: str, base: tuple[Cid, ...]) -> tuple[Cid, ...]:
        """Publish the merge of the concurrent `base` versions, so that later signers all sign one version."""
        # A new version would reveal the text to members without history access. That needs consent.
        is_due = len(base) > 1 and not await self._read(
            ref, lambda ledger: ledger.without_text(ledger.members)
        )
        joined = await self._restate(ref, base) if is_due else None
        return base if joined is None else (joined,)

    async def _restate(self, ref: str, only: Collection[Cid] = ()) -> Cid | None:
        """Publish the current text as a new version, and return its id. Return None if the user cannot.

        If `only` is given, publish only if the current text consists of exactly those versions.
        """
        files, me = self._env.store.files, self._env.keys.author
        draft = await self._read(
            ref,
            lambda ledger: (
                restated(ledger.db, files, ledger.state, me)
                if may_edit(ledger.state, ledger.view) and set(only or ledger.present) == set(ledger.present)
                else None
            ),
        )
        if draft is None:
            return None
        [made] = await self._publisher.publish([draft.with_fields(joined=True)])
        return made.record.id

    def _settled(self, ledger: Ledger, base: tuple[Cid, ...]) -> tuple[Cid, ...]:
        is_merged = len(base) > 1 and set(base) == set(ledger.present)
        text = current_text(ledger.db, self._env.store.files, ledger.state.item) if is_merged else None
        if text is not None and text.conflicts:
            raise DomainError(
                ErrorCode.CONFLICT, "the text has places with two wordings", "settle them first"
            )
        return base

    def _checked_day(self, typed: str | None) -> str | None:
        if not typed:
            return None
        if valid_date_or_none(typed) is None:
            raise DomainError(ErrorCode.BAD_REQUEST, f"{typed!r} is no date", "write it like 2027-03-19")
        if date.fromisoformat(typed) < datetime.fromtimestamp(self._env.now() / 1000).date():
            raise DomainError(ErrorCode.BAD_REQUEST, f"the date {typed} has passed", "choose a later one")
        return typed

    def _checked_note(self, typed: str) -> str:
        if len(typed) > _NOTE_CHARS:
            raise DomainError(
                ErrorCode.TOO_LARGE, f"the note may have {_NOTE_CHARS} characters", "shorten it"
            )
        note = without_petnames(self._publisher.people, without_comments(typed))
        return checked_text(note, "note") if note.strip() else ""


def _named_version(ledger: Ledger, ref: str) -> list[Cid]:
    """Return the id of the version that `ref` names, in a list. Return [] if `ref` names the whole item."""
    found = find_item(ledger.db, ref).record.id
    return [found] if split_version(ref)[1] is not None or not ledger.state.is_current(found) else []


def _base(ledger: Ledger, ref: str, shown: Sequence[str]) -> tuple[Cid, ...]:
    """Find the versions to sign: the ids `shown`, else the version that `ref` names, else the current text.

    Raises DomainError if they cannot be signed.
    """
    db, held = ledger.db, find_item(ledger.db, ref)
    check_readers(db, ledger.view, ledger.state.item, shown)
    if ledger.circle is None:
        raise DomainError(ErrorCode.CONFLICT, "only the pages and files of your teams can be signed")
    if not ledger.is_open:
        raise DomainError(ErrorCode.CONFLICT, "it is in the trash", "restore it first")
    named = shown or [cid_text(one) for one in _named_version(ledger, ref) or ledger.present]
    base = base_of_mark(db, held, held.record.id, READ, named[: limits.REPLACES + 1], ledger.view.me)
    for one in held_versions(db, base):
        if getattr(one.record.body, "payload", None) and not is_complete(db, one.rowid):
            raise DomainError(ErrorCode.NO_PAYLOAD, "its content is not on this computer", "open it first")
    if len(base) > limits.REPLACES:
        raise DomainError(ErrorCode.TOO_MANY, f"a text has at most {limits.REPLACES} versions")
    return base


def _answers(ledger: Ledger, base: Collection[Cid], request: SignOffRequest) -> bool:
    """Tell whether signing `base` fulfils a read request: it must be the requested text or a later one."""
    db, asked = ledger.db, request.first.base
    if origins_of(db, base) == origins_of(db, asked):
        return True
    is_present = ledger.text(base).is_current
    if not (numbers := ledger.text(asked).numbers):
        # The asked version may be on its way, unless it was erased or lies in a past that the user lacks.
        is_erased = not dropped_versions(db, ledger.state.item).isdisjoint(asked)
        has_past = ledger.circle is not None and ledger.circle.has_past(ledger.view.me)
        return is_present and (is_erased or not has_past)
    is_later = max(ledger.text(base).numbers, default=0) > max(numbers)
    # A version that was written at the same time as the asked one lacks its changes.
    return is_later and (is_present or set(asked).isdisjoint(ledger.state.heads))


def _members(ledger: Ledger, typed: Sequence[str]) -> tuple[AuthorId, ...]:
    if len(typed) > limits.MENTIONS:
        raise DomainError(
            ErrorCode.TOO_MANY, f"you can name {limits.MENTIONS} people", "or name nobody, for all"
        )
    people = tuple(dict.fromkeys(find_person(ledger.db, ledger.view, one.removeprefix("@")) for one in typed))
    if others := set(people) - ledger.members:
        raise DomainError(ErrorCode.CONFLICT, f"its team does not have {ledger.view.listed(others)}")
    return people


def _open_request(ledger: Ledger, typed: str | None) -> SignOffRequest:
    if not ledger.open_requests:
        raise DomainError(ErrorCode.CONFLICT, "it has no open request to read it")
    if (request := ledger.chosen(typed, ledger.open_requests)) is None:
        raise DomainError(ErrorCode.NOT_YOURS, "only the asker and the admins can remind, or end a request")
    return request


def _naming(request: SignOffRequest) -> dict[str, Value]:
    return {"request": CidLink(request.request_id), "asker": request.first.asker}


def _ending(ledger: Ledger, request: SignOffRequest) -> _Mark:
    return _Mark(ledger.state, REQUEST_ENDED, request.first.base, MARK_TEXTS[REQUEST_ENDED], _naming(request))


def _asking(
    ledger: Ledger,
    base: tuple[Cid, ...],
    people: tuple[AuthorId, ...],
    due: str | None,
    note: str,
    *,
    repeats: SignOffRequest | None = None,
) -> _Mark:
    names = "".join(f" @{' '.join(ledger.public_name(one).split())[:32]}" for one in people)
    text = f"{MARK_TEXTS[PLEASE_READ]}{f' by {due}' if due else ''}.{names}\n\n{note}".strip()
    fields: dict[str, Value] = {"due": due} if due else {}
    return _Mark(
        ledger.state, PLEASE_READ, base, text, fields | (_naming(repeats) if repeats else {}), people
    )
