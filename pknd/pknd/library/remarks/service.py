"""Writing of remarks on items: comments, ratings, tags and shares (SPEC, Records, Remarks)."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from unicodedata import category

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, Published, PublishRequest
from pkn_protocol.control.references import split_version
from pkn_protocol.control.remarks import CommentRequest, Remark, ShareRequest, TagRequest
from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.control.verdicts import MARK_TEXTS
from pkn_protocol.pages.rules import initial_state
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records import limits
from pkn_protocol.records.circles import circle_of_one, only_member
from pkn_protocol.records.hidden import Insertion
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.model import Body, Comment, Item, Rating, Record, Share, Tagging
from pkn_protocol.records.quotes import (
    RESOLVED,
    THREAD_MARK_TEXTS,
    is_resolved,
    quote_prefix,
    text_without_quote,
)
from pkn_protocol.records.recognised import is_recognised_part
from pkn_protocol.records.referrals import CLOSED, CLOSED_TEXT, MAX_ANSWER_BYTES, referral_in, status_of
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.tags import clean_tags
from pknd.formats.capture.secrets.addresses import private_reason
from pknd.formats.capture.secrets.contents import secret_content
from pknd.formats.capture.syntax.comments import MARKDOWN
from pknd.library.contents.hidden_comments import as_written, split
from pknd.library.links.mentions import (
    comment_mentions,
    without_petnames,
)
from pknd.library.links.public_ids import with_public_ids
from pknd.library.links.targets import named_item
from pknd.library.links.warnings import comment_warnings
from pknd.library.publishing.bookmarks import is_feed_entry, note_of
from pknd.library.publishing.drafts import note_on_hidden
from pknd.library.publishing.gate import UnsignedRecord, retraction_draft
from pknd.library.publishing.preconditions import WriteConflict, goes_on
from pknd.library.publishing.publisher import Publisher, SignedDraft
from pknd.library.publishing.web_pages import entry_as_web_page
from pknd.library.references import find_item, find_record, find_with_state
from pknd.library.remarks.answer_notes import warn_of_comment_on_note
from pknd.library.remarks.conversation import warn_of_ended_mark
from pknd.library.remarks.onward import onward_notices, read_other_side
from pknd.library.remarks.quotes import Quotes
from pknd.library.remarks.resolving import first_of_thread, followed, thread_marks
from pknd.library.remarks.seen_readers import check_readers
from pknd.library.remarks.verdicts import base_of_mark, verdicts_on
from pknd.library.sources.publish import Unchanged, prepare
from pknd.library.versions.editors import is_own
from pknd.library.versions.item_text import held_versions, merged_text
from pknd.social.trust.audiences import audience_label, find_audience, widens
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.audience_changes import present_id
from pknd.storage.store.records.lookup import StoredRecord, get
from pknd.storage.store.records.remarks import name_of, own_remarks
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.records.supplied import copy_of

RATINGS = range(1, 6)
_TITLE_CHARS = 60
_REPEAT_MS = 60_000
"""An identical verdict within this time is taken for a double click."""


@value_class
class Enclosed:
    """A signed note for one person and then its pictures, which are stored with their comment."""

    versions: Sequence[SignedDraft]
    introduces: bool = False
    for_readers: bool = False

    @property
    def note(self) -> Cid:
        return self.versions[0].record.id


class Remarks:
    """Service that writes the user's comments, ratings, tags and shares."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        publisher: Publisher,
        quotes: Quotes,
        clock_warning: Callable[[], str | None] = lambda: None,
    ) -> None:
        self._env = env
        self._publisher = publisher
        self._people = people
        self.quotes = quotes
        self._clock_warning = clock_warning

    async def comment(
        self,
        ref: str,
        request: CommentRequest,
        enclosed: Enclosed | None = None,
        *,
        beside: Sequence[SignedDraft] = (),
    ) -> Remark:
        """Post a comment or reply on the item `ref`. It can give a verdict, or resolve or reopen a thread.

        The versions `beside` a verdict are stored in its commit.
        """
        text = request.text if request.mark is None else _with_mark(request.text, request.mark)
        text = checked_text(without_petnames(self._people.view, text), "comment")

        state, held, about = await self._env.store.read(partial(self.subject, ref=ref, request=request))
        if request.quote is not None and (request.mark is not None or about != held.record.id):
            raise DomainError(ErrorCode.BAD_REQUEST, "a reply or a mark has no quote", "leave the quote out")
        body = Comment(about, text)
        if request.onward:
            other = await self._env.store.read(
                partial(read_other_side, view=self._people.view, question=held.record, about=about)
            )
            if other is None:
                message = (
                    f"{_called(held)} was not passed on to you, and this is no reply to a passed-on answer"
                )
                raise DomainError(ErrorCode.CONFLICT, message, "send an ordinary comment")
            body = replace(body, onward=other.crossing.accepts_onward)
        if enclosed:
            body = replace(
                body, encloses=enclosed.note, introduces=enclosed.introduces, for_readers=enclosed.for_readers
            )
        if request.mark == CLOSED:
            if (
                held.record.kind != "question"
                or state.owner != self._env.keys.author
                or referral_in(held.record)
            ):
                raise DomainError(ErrorCode.NOT_YOURS, "only the person who asked can close a question")
            return await self._write(state, held, "comment", Comment(held.record.id, text, mark=CLOSED))
        if request.mark in THREAD_MARK_TEXTS:
            return await self._resolve(state, held, Comment(about, text, mark=request.mark))
        if request.mark is None and request.quote is None:
            return await self._write(
                state, held, "comment", body, beside=enclosed.versions if enclosed else ()
            )
        base, store = request.base, self._env.store
        if not base and split_version(ref)[1] is None:
            joined = await store.read(lambda db: merged_text(db, store.files, held))
            base = tuple(map(cid_text, joined.ids)) if joined else ()
        if request.mark is not None:
            return await self._mark(state, held, body, request.mark, base, beside)
        read = await store.read(lambda db: _versions_read(db, held, base))
        return await self._write(
            state, held, "comment", replace(body, quote=await self.quotes.take(read, request))
        )

    def subject(
        self, db: sqlite3.Connection, ref: str, request: CommentRequest
    ) -> tuple[ItemState, StoredRecord, Cid]:
        """Find the item that a comment is on, and the id of the version or comment that it is about."""
        held = find_record(db, ref)
        reply_to = find_record(db, request.reply_to) if request.reply_to is not None else None
        if isinstance(held.record.body, Comment):
            reply_to = reply_to or held
            held = find_item(db, cid_text(held.record.item_id))
        elif not isinstance(held.record.body, Item):
            held = find_item(db, ref)
        if request.answer and held.record.kind != "question":
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{_called(held)} is a {held.record.kind}, not a question",
                NextStep(Step.COMMENT, {"item": ref}),
            )
        # A reply is written for the readers of the comment that it answers.
        is_earlier = reply_to is not None and present_id(db, reply_to.record.item_id) == held.record.item_id
        self._check_readers(db, ref, reply_to if reply_to and is_earlier else held, request.base)
        state = state_of(db, held.record.item_id)
        if reply_to is None:
            return state, held, held.record.id
        if not isinstance(reply_to.record.body, Comment) or reply_to.record.item != held.record.item_id:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{request.reply_to!r} is not a comment on {_called(held)}",
                NextStep(Step.SHOW_ITEM, {"item": ref}),
            )
        return state, held, name_of(reply_to.record)

    async def _resolve(self, state: ItemState, held: StoredRecord, body: Comment) -> Remark:
        """Post the reply that resolves a thread, or reopens it."""
        view = self._people.view
        first = await self._env.store.read(lambda db: first_of_thread(db, body.about))
        marks = await self._env.store.read(lambda db: thread_marks(db, first, view))
        if is_resolved(marks) == (body.mark == RESOLVED) and body.text in THREAD_MARK_TEXTS.values():
            return self.told(first, held, unchanged=True)
        return await self._write(
            state, held, "comment", replace(body, about=name_of(first), base=followed(marks))
        )

    async def _mark(
        self,
        state: ItemState,
        held: StoredRecord,
        body: Comment,
        mark: str,
        named: Sequence[str],
        beside: Sequence[SignedDraft],
    ) -> Remark:
        """Post a comment that gives a verdict on an item, such as "out of date"."""
        view, now = self._people.view, self._env.now()

        def work(db: sqlite3.Connection) -> tuple[Comment, StoredRecord | None]:
            base = base_of_mark(db, held, body.about, mark, named, view.me)
            last = next(iter(verdicts_on(db, held, view, base)), None)
            recent = (
                get(db, parse_cid(last.id)) if last and last.own and now - last.time < _REPEAT_MS else None
            )
            return replace(body, mark=mark, base=base), recent

        marked, recent = await self._env.store.read(work)
        # Do not post the same verdict twice within a minute.
        if recent is not None and recent.shown and recent.record.body == marked and not beside:
            return self.told(recent.record, held, unchanged=True)
        return await self._write(state, held, "comment", marked, beside=beside)

    async def edit(self, state: ItemState, held: StoredRecord, request: EditRequest) -> Published:
        """Change the text of one of the user's comments."""
        record, body = held.record, held.record.body
        if record.author != self._env.keys.author:
            raise DomainError(ErrorCode.NOT_YOURS, "only its author can edit a comment", "answer it instead")
        if not isinstance(body, Comment) or request.text is None or request != EditRequest(text=request.text):
            raise DomainError(
                ErrorCode.BAD_REQUEST,
                "only the text of a comment can be changed",
                "give the new text and nothing else",
            )
        if body.patch is not None:
            raise DomainError(
                ErrorCode.CONFLICT, "a suggestion cannot be edited", "delete it, and make a new one"
            )
        if is_recognised_part(record):
            raise DomainError(ErrorCode.CONFLICT, "these are recognised words", "correct them on their file")
        if body.mark in THREAD_MARK_TEXTS or status_of(record):
            raise DomainError(
                ErrorCode.CONFLICT, "this reply is a mark, and cannot be edited", "write another"
            )
        text = request.text if body.mark not in MARK_TEXTS else _with_mark(request.text, body.mark)
        text = checked_text(
            without_petnames(self._people.view, text, before=text_without_quote(body)), "comment"
        )
        # The comment stays with the old item if that has got other readers.
        item = await self._env.store.read(
            lambda db: (
                current_version(db, record.item_id) or find_record(db, cid_text(record.item_id), follow=False)
            )
        )
        if text == await self._env.store.read(
            lambda db: text_without_quote(body, as_written(db, record, body.text))
        ):
            said = self.told(record, item, unchanged=True)
        else:
            notes = await self._env.store.read(lambda db: warn_of_ended_mark(db, self._people.view, record))
            if body.encloses and cid_text(body.encloses) not in text:
                notes += ("its note stays with its readers until you delete this comment",)
            said = await self._write(state, item, "comment", replace(body, text=text), earlier=record)
            said = replace(said, warnings=(*notes, *said.warnings))
        return Published(
            id=said.id,
            kind=said.kind,
            title=said.title,
            time=said.time,
            size=len(text.encode()),
            audience=said.audience,
            item=cid_text(name_of(record)),
            readers=said.readers,
            warnings=said.warnings,
            unchanged=said.unchanged,
        )

    async def rate(self, ref: str, value: int | None, shown: Sequence[str] = ()) -> Remark:
        """Rate an item from 1 to 5. A value of None retracts the user's rating."""
        if value is not None and value not in RATINGS:
            raise DomainError(
                ErrorCode.BAD_REQUEST, f"a rating is 1, 2, 3, 4 or 5, and not {value}", "5 is the best"
            )
        state, held, own = await self._env.store.read(lambda db: self._item_and_own(db, ref, "rating"))
        if value is None:
            return await self._take_back(held, own, f"you have not rated {_called(held)}")
        await self._env.store.read(lambda db: self._check_readers(db, ref, held, shown))
        current = _current(own)
        if current is not None and isinstance(current.body, Rating) and current.body.value == value:
            return self.told(current, held, unchanged=True)
        return await self._write(state, held, "rating", Rating(held.record.id, value), earlier=current)

    async def tag(self, ref: str, request: TagRequest) -> Remark:
        """Change the user's own tags on an item."""
        add, remove = clean_tags(request.add), clean_tags(request.remove)
        state, held, own = await self._env.store.read(lambda db: self._item_and_own(db, ref, "tagging"))
        if add:
            await self._env.store.read(lambda db: self._check_readers(db, ref, held, request.shown))
        current = _current(own)
        before = current.body.tags if current is not None and isinstance(current.body, Tagging) else ()
        kept = {} if request.clear else {tag.casefold(): tag for tag in before}
        for tag in remove:
            if kept.pop(tag.casefold(), None) is None:
                raise DomainError(
                    ErrorCode.CONFLICT,
                    f"you have not tagged {_called(held)} with {tag!r}",
                    "only tags that you gave it yourself can be removed",
                )
        tags = tuple((kept | {tag.casefold(): tag for tag in add}).values())
        if not tags:
            return await self._take_back(held, own, f"you have not tagged {_called(held)}")
        if len(tags) > limits.TAGS:
            raise DomainError(
                ErrorCode.TOO_MANY, f"one person can give it at most {limits.TAGS} tags", "remove some first"
            )
        if current is not None and set(tags) == set(before):
            return self.told(current, held, unchanged=True)
        return await self._write(state, held, "tagging", Tagging(held.record.id, tags), earlier=current)

    async def share(self, ref: str, request: ShareRequest) -> Remark:
        """Recommend another person's public item to an audience, with an optional note."""
        audience = find_audience(self._people.view, request.audience)
        if audience == PRIVATE:
            raise DomainError(
                ErrorCode.BAD_REQUEST,
                f"it cannot be shared with {request.audience!r}",
                "use trusted, public, a team or a person",
            )
        note = checked_text(request.note, "note") if request.note else ""
        state, held, own = await self._env.store.read(lambda db: self._item_and_own(db, ref, "share"))
        if isinstance(item := held.record.body, Item) and await self._env.store.read(
            lambda db: is_feed_entry(db, held)
        ):
            return await self._share_entry(held, item, request.audience, note)
        if is_own(state, self._env.keys.author) and held.record.audience is not None:
            step = NextStep(Step.CHANGE_READERS, {"item": ref})
            raise DomainError(ErrorCode.CONFLICT, f"{_called(held)} is your own", step)
        # A share lets its readers fetch the item from anybody.
        if widens(held.record.audience or PUBLIC, PUBLIC):
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{_called(held)} is only for its author's readers, so it cannot be shared",
                "ask its author to publish it",
            )
        if held.record.author == self._env.keys.author:
            raise DomainError(ErrorCode.CONFLICT, f"{_called(held)} is your own, and public already")
        body = Share(held.record.id, note)
        current = _current(own)
        if current is not None and current.body == body and (current.audience or PUBLIC) == audience:
            return self.told(current, held, unchanged=True)
        return await self._write(state, held, "share", body, earlier=current, audience=audience)

    async def _share_entry(self, held: StoredRecord, item: Item, audience: str, note: str) -> Remark:
        """Share an RSS or Atom entry by publishing a bookmark of its URL. The text is not copied."""
        store = self._env.store
        if reason := "it has no web address" if item.url is None else private_reason(item.url):
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{_called(held)} is not shared: {reason}",
                "publish a bookmark or a note of your own",
            )
        await asyncio.to_thread(check_secret, note, audience)
        web_page = await store.read(lambda db: entry_as_web_page(item.title, note_of(db, store.files, item)))
        # Nothing of an earlier bookmark for other readers is in this one.
        wanted = PublishRequest(url=item.url, text=note or None, audience=audience, widen=True)
        ready = await asyncio.to_thread(prepare, store, self._publisher, wanted, web_page, default=audience)
        if isinstance(ready, Unchanged):
            return self.told(ready.record, held, unchanged=True)
        await self._publisher.commit([made := ready[1]])
        return self.told(made.record, held)

    def _check_readers(
        self, db: sqlite3.Connection, ref: str, held: StoredRecord, shown: Sequence[str]
    ) -> None:
        check_readers(db, self._people.view, held.record.item_id, shown, typed=ref, now=self._env.now())

    def _item_and_own(
        self, db: sqlite3.Connection, ref: str, kind: str
    ) -> tuple[ItemState, StoredRecord, list[StoredRecord]]:
        held, state = find_with_state(db, ref)
        if not isinstance(held.record.body, Item):
            raise DomainError(ErrorCode.CONFLICT, f"{ref} is a {held.record.kind}", "name a page or file")
        return state, held, own_remarks(db, held.record.item_id, kind, self._env.keys.author)

    async def _write(
        self,
        state: ItemState,
        held: StoredRecord,
        kind: str,
        body: Body,
        *,
        earlier: Record | None = None,
        audience: str | None = None,
        beside: Sequence[SignedDraft] = (),
    ) -> Remark:
        readers = audience
        if readers is None:
            view = self._people.view
            readers = await self._env.store.read(lambda db: audience_of_remark(db, held, view))
        if isinstance(body, Comment) and readers != PRIVATE and "[[" in body.text:
            me = self._people.view.me
            link = partial(with_public_ids, about=held.record, text=body.text, writer=me, signer=me)
            body = replace(body, text=await self._env.store.read(link))
        hidden: Sequence[Insertion] = ()
        if isinstance(body, Comment | Share) and readers != PRIVATE:
            data, hidden = split((body.text if isinstance(body, Comment) else body.note).encode(), MARKDOWN)
            text = data.decode()
            if isinstance(body, Comment) and not text.strip():
                raise DomainError(
                    ErrorCode.BAD_REQUEST,
                    "all of the comment is hidden text",
                    "write something outside the marks",
                )
            body = replace(body, text=text) if isinstance(body, Comment) else replace(body, note=text)
            await asyncio.to_thread(check_secret, text, readers)
        warnings = note_on_hidden(len(hidden))
        copy = (
            await self._env.store.read(lambda db: copy_of(db, held.record.item_id))
            if readers == PUBLIC
            else None
        )
        if copy and copy.author != copy.supplier:
            author, supplier = map(self._people.view.called, (copy.author, copy.supplier))
            warnings += (f"this is public: {supplier} sees it, but {author} may never get it",)
        if isinstance(body, Comment):
            keys, unreached = await self._env.store.read(
                partial(comment_mentions, view=self._people.view, item=held.record.item_id, text=body.text)
            )
            start = quote_prefix(body.quote)
            body = replace(body, mentions=keys, text=start + body.text)
            if body.quote is not None:
                _check_size(body.text, "comment with its quote")
                hidden = [(at + len(start.encode()), data) for at, data in hidden]
            warnings += unreached
            if body.onward:
                _check_size(body.text, "answer", MAX_ANSWER_BYTES)
        # The first version names the remark; the current one is named as well, so that a clock that was set
        # back does not hide the change.
        replaces = () if earlier is None else tuple(dict.fromkeys((name_of(earlier), earlier.id)))
        preconditions = [goes_on(state, held.record.id)]
        draft = UnsignedRecord(
            kind, readers, state.item, replaces, body=body, hidden=hidden, preconditions=preconditions
        )
        try:
            [(record, _)] = await self._publisher.commit([*beside, draft])
        except WriteConflict:
            if kind != "share":
                await self._env.store.read(
                    lambda db: self._check_readers(db, "", held, ())
                )  # names new readers
            raise
        told = self.told(record, held)
        if isinstance(body, Comment):
            view, words = self._people.view, text_without_quote(body)
            # An enclosure is meant to have fewer readers than its comment.
            words = words.replace(f"(pkn:{cid_text(body.encloses)})", "") if body.encloses else words
            notes = await self._env.store.read(
                lambda db: (
                    onward_notices(db, view, held.record, record)
                    + warn_of_comment_on_note(db, view, held.record)
                    + comment_warnings(db, view, held.record, words)
                )
            )
            warnings = notes + warnings
        return replace(told, warnings=(*told.warnings, *warnings))

    async def _take_back(self, held: StoredRecord, own: Sequence[StoredRecord], nothing: str) -> Remark:
        """Retract the user's remarks `own` on an item. If there are none, fail with the message `nothing`."""
        if not own:
            raise DomainError(ErrorCode.CONFLICT, nothing)
        names = {name_of(one.record): one.record.audience for one in own}
        *_, (record, _) = await self._publisher.commit(
            [retraction_draft(names[name], name) for name in names]
        )
        await self._env.store.erase_traces()
        return self.told(record, held)

    def told(self, record: Record, about: StoredRecord, *, unchanged: bool = False) -> Remark:
        audience = record.audience or PUBLIC
        warnings = [] if audience == PRIVATE or unchanged else [self._clock_warning()]
        view, author = self._people.view, only_member(audience)
        is_passed_on = (
            author is not None and author == about.record.author and about.record.audience is not None
        )
        is_passed_on &= referral_in(about.record) is None
        if author is not None and is_passed_on and record.kind != "retraction" and not unchanged:
            text = f"{view.name(author)[0]} gets it, and passes it on with your name to the page's readers"
            warnings.append(Notice(text, code=NoticeCode.PASSED_ON))
        return Remark(
            id=cid_text(record.id),
            kind=record.kind,
            item=cid_text(about.record.item_id),
            title=about.record.body.title if isinstance(about.record.body, Item) else "",
            time=record.time,
            audience=audience if is_passed_on else audience_label(view, audience),
            readers=None if audience == PUBLIC else len(view.readers(audience)),
            warnings=tuple(warning for warning in warnings if warning is not None),
            unchanged=unchanged,
        )


def audience_of_remark(db: sqlite3.Connection, held: StoredRecord, view: PeopleView) -> str:
    """Choose the recipients of a comment or rating, so that it reaches all readers of the item."""
    state = state_of(db, held.record.item_id)
    if state.creator is None:
        state = initial_state(held.record)
    if state.audience is None:
        return PUBLIC
    if state.creator is None or state.creator == view.me or state.circle is not None:
        return state.audience
    # Only the author knows who their "trusted people" are, so the author forwards the remark.
    return circle_of_one(state.creator)


def _with_mark(text: str, mark: str) -> str:
    """Prefix a comment with its verdict in words ("Out of date"). Older releases show only the text."""
    marks = MARK_TEXTS | THREAD_MARK_TEXTS | {CLOSED: CLOSED_TEXT}
    if (words := marks.get(mark)) is None:
        known = ", ".join(marks)
        raise DomainError(ErrorCode.BAD_REQUEST, f"there is no mark {mark!r}", f"use {known}")
    return f"{words} {text.removeprefix(words).strip()}"


def _versions_read(db: sqlite3.Connection, held: StoredRecord, named: Sequence[str]) -> list[str]:
    """Return the ids of the versions that the user was reading when quoting a passage.

    These are the ids `named` in the request, if all are stored versions of the item, else the id of `held`.
    """
    found = held_versions(db, [cid for one in named if (cid := named_item(f"pkn:{one}"))])
    own = [one for one in found if one.record.is_item and one.record.item_id == held.record.item_id]
    return [cid_text(one.record.id) for one in (own if own and len(own) == len(named) else [held])]


def _current(own: Sequence[StoredRecord]) -> Record | None:
    return own[0].record if own and own[0].shown else None


def _called(held: StoredRecord) -> str:
    title = held.record.body.title if isinstance(held.record.body, Item) else ""
    return repr(title if len(title) <= _TITLE_CHARS else title[:_TITLE_CHARS] + "…")


def checked_text(text: str, kind: str) -> str:
    """Normalize and validate the text of a remark.

    Raises:
        DomainError: it is empty, too long, or has invalid characters.
    """
    text = text.replace("\r\n", "\n").strip()
    if all(category(char)[0] in "CZ" for char in text):
        raise DomainError(ErrorCode.BAD_REQUEST, f"the {kind} is empty", "write something")
    if control := next((char for char in text if category(char) == "Cc" and char not in "\n\t"), None):
        raise DomainError(
            ErrorCode.BAD_REQUEST,
            f"the {kind} has the control character U+{ord(control):04X}",
            "leave it out",
        )
    _check_size(text, kind)
    return text


def _check_size(text: str, kind: str, most: int = limits.TEXT_BYTES) -> None:
    try:
        size = len(text.encode("utf-8"))
    except UnicodeEncodeError:
        raise DomainError(
            ErrorCode.BAD_REQUEST, f"the {kind} is not valid Unicode text", "type it again"
        ) from None
    if size > most:
        raise DomainError(
            ErrorCode.TOO_LARGE,
            f"the {kind} has {size} bytes, and may have {most}",
            "publish a long text as a note of its own",
        )


def check_secret(text: str, audience: str) -> None:
    """Raise DomainError if a text that is not private contains keys or passwords. Blocking."""
    data = text.encode("utf-8")
    found = None if audience == PRIVATE else secret_content("text.md", data, lambda: data)
    if found is not None:
        raise DomainError(
            ErrorCode.CONFIDENTIAL, f"the text holds {found}, and others would get it", "leave that out"
        )
