"""Writing of remarks on items: comments, ratings, tags and shares (SPEC, Records, Remarks)."""

import asyncio
import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from unicodedata import category

from pkn_protocol.amounts import join_with_and
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, Published, PublishRequest
from pkn_protocol.control.references import split_version
from pkn_protocol.control.remarks import CommentRequest, Remark, ShareRequest, TagRequest
from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.control.verdicts import MARK_TEXTS
from pkn_protocol.naming import name_author
from pkn_protocol.pages.rules import initial_state
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records import limits
from pkn_protocol.records.authorship import OTHERS_FIELD, has_other_writers
from pkn_protocol.records.circles import circle_of_one, only_member
from pkn_protocol.records.hidden import KIND as HIDDEN
from pkn_protocol.records.hidden import Insertion, sent_from_fields
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.limits import REPLACES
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
from pknd.formats.capture.secrets.addresses import private_url_reason
from pknd.formats.capture.syntax.comments import MARKDOWN
from pknd.items.contents.hidden_comments import split_hidden_comments
from pknd.items.links.mentions import (
    comment_mentions,
    without_petnames,
)
from pknd.items.links.public_ids import with_public_ids
from pknd.items.links.targets import item_id_in_link
from pknd.items.links.warnings import comment_warnings
from pknd.items.publishing.bookmarks import is_feed_entry, read_bookmark_note
from pknd.items.publishing.consent import current_consent
from pknd.items.publishing.drafts import hidden_comments_notice
from pknd.items.publishing.mails import quote_mails
from pknd.items.publishing.preconditions import WriteConflict, not_ended_or_erased
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.version_drafts import SignedDraft
from pknd.items.publishing.web_pages import entry_as_web_page
from pknd.items.publishing.write_checks import UnsignedRecord, retraction_draft
from pknd.items.references import find_item, find_record, find_with_state
from pknd.items.remarks.answer_links import write_link
from pknd.items.remarks.conversation import warn_of_ended_mark
from pknd.items.remarks.note_warnings import warn_of_comment_on_note
from pknd.items.remarks.onward import onward_notices, read_other_side
from pknd.items.remarks.own_text import overtaken_edits, own_comment_text
from pknd.items.remarks.quotes import QuoteService
from pknd.items.remarks.resolving import first_of_thread, latest_mark_ids, thread_marks
from pknd.items.remarks.seen_readers import check_readers_unchanged
from pknd.items.remarks.telling import delivery_notice, owner_to_tell
from pknd.items.remarks.verdicts import choose_mark_base, verdicts_on
from pknd.items.sources.publish import UnchangedItem, prepare_publication
from pknd.items.versions.editors import is_own
from pknd.items.versions.item_text import load_versions, merged_text
from pknd.social.trust.audiences import audience_label, find_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.ties import describe_blocked_readers
from pknd.social.trust.view import CurrentView, PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.discussion.remarks import first_version_id, remarks_by_author
from pknd.storage.store.records.items.audience_changes import current_item_id
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.records.quotas.supplied import copy_of
from pknd.storage.store.sources.feeds import episode_key

VALID_RATINGS = range(1, 6)
_MAX_TITLE_CHARS = 60
_DUPLICATE_VERDICT_WINDOW_MS = 60_000
"""Time within which a repeated verdict, such as "Still true", counts as a double click and is ignored."""


@value_class
class SignedEnclosure:
    """A note that is attached to a comment and encrypted for one person. It is signed but not yet stored."""

    versions: Sequence[SignedDraft]
    """The signed records: first the note, then its pictures."""
    source: Cid | None = None
    """The user's note that the enclosure was made from."""
    introduces: bool = False
    """Whether the note has an invitation link to a private channel between two people (a "team of two")."""
    for_readers: bool = False
    """Whether the asker may republish the note for all readers of the question."""

    @property
    def note(self) -> Cid:
        return self.versions[0].record.id

    @property
    def records(self) -> list[SignedDraft | UnsignedRecord]:
        """The versions, and the private record that names the `source`."""
        if self.source is None:
            return [*self.versions]
        fields = sent_from_fields(self.note, self.source)
        return [*self.versions, UnsignedRecord(HIDDEN, PRIVATE, self.note, extra=fields, preconditions=())]


class RemarkService:
    """Service that writes the user's comments, ratings, tags and shares."""

    def __init__(
        self,
        env: Environment,
        people: CurrentView,
        publisher: Publisher,
        quotes: QuoteService,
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
        enclosure: SignedEnclosure | None = None,
        *,
        extra_records: Sequence[SignedDraft | UnsignedRecord] = (),
    ) -> Remark:
        """Post a comment or reply on the item `ref`.

        The comment can also resolve or reopen a thread, or give a verdict such as "out of date". If the
        comment gives a verdict, `extra_records` are stored in the same commit.
        """
        request = await quote_mails(self._publisher.media, request)
        if request.link is not None:
            request = await self._env.store.read(partial(self._with_link, ref=ref, request=request))
        text = request.text if request.mark is None else _prefix_with_mark(request.text, request.mark)
        state, target, about = await self._env.store.read(partial(self.find_target, ref=ref, request=request))
        text = validate_text(without_petnames(self._people.view, text, team=state.circle), "comment")
        if request.quote is not None and (request.mark is not None or about != target.record.id):
            raise DomainError(ErrorCode.BAD_REQUEST, "a reply or a mark has no quote", "leave the quote out")
        body = Comment(about, text)
        if request.tell_author:
            body = replace(body, tells=owner_to_tell(self._people.view, state, target.record))
        if request.onward:
            other_party = await self._env.store.read(
                partial(read_other_side, view=self._people.view, question=target.record, about=about)
            )
            if other_party is None:
                message = (
                    f"{_quoted_title(target)} was not passed on to you, and this is no reply "
                    "to a passed-on answer"
                )
                raise DomainError(ErrorCode.CONFLICT, message, "send an ordinary comment")
            body = replace(body, onward=other_party.crossing.accepts_onward)
        if enclosure:
            body = replace(
                body,
                encloses=enclosure.note,
                introduces=enclosure.introduces,
                for_readers=enclosure.for_readers,
            )
        if request.mark == CLOSED:
            if (
                target.record.kind != "question"
                or state.owner != self._env.keys.author
                or referral_in(target.record)
            ):
                raise DomainError(ErrorCode.NOT_YOURS, "only the person who asked can close a question")
            return await self._write(state, target, "comment", Comment(target.record.id, text, mark=CLOSED))
        if request.mark in THREAD_MARK_TEXTS:
            return await self._resolve_thread(state, target, Comment(about, text, mark=request.mark))
        if request.mark is None and request.quote is None:
            return await self._write(
                state, target, "comment", body, extra_records=enclosure.records if enclosure else ()
            )
        base = request.base
        store = self._env.store
        if not base and split_version(ref)[1] is None:
            item_text = await store.read(lambda db: merged_text(db, store.files, target))
            base = tuple(map(cid_text, item_text.ids)) if item_text else ()
        if request.mark is not None:
            return await self._post_verdict(state, target, body, request.mark, base, extra_records)
        quoted_versions = await store.read(lambda db: _quoted_version_ids(db, target, base))
        return await self._write(
            state,
            target,
            "comment",
            replace(body, quote=await self.quotes.build_quote(quoted_versions, request)),
        )

    def _with_link(self, db: sqlite3.Connection, ref: str, request: CommentRequest) -> CommentRequest:
        """Add the link that a request names to its text, as an answer to the question `ref`."""
        _, question, about = self.find_target(db, ref, replace(request, answer=True))
        if about != question.record.id:
            # A reply may be passed on to people whom the user does not know.
            raise DomainError(
                ErrorCode.BAD_REQUEST, "a link answers a question, not a comment", "name the question"
            )
        link = write_link(db, self._people.view, question.record, request.link or "")
        return replace(request, text=f"{request.text.strip()}\n\n{link}".lstrip())

    def find_target(
        self, db: sqlite3.Connection, ref: str, request: CommentRequest
    ) -> tuple[ItemState, StoredRecord, Cid]:
        """Find the item that a new comment belongs to, and what the comment responds to.

        Return the item's state, the item's version, and the id of the version or comment that the new comment
        responds to.
        """
        target = find_record(db, ref)
        reply_to = find_record(db, request.reply_to) if request.reply_to is not None else None
        if isinstance(target.record.body, Comment):
            reply_to = reply_to or target
            target = find_item(db, cid_text(target.record.item_id))
        elif not isinstance(target.record.body, Item):
            target = find_item(db, ref)
        if request.answer and target.record.kind != "question":
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{_quoted_title(target)} is a {target.record.kind}, not a question",
                NextStep(Step.COMMENT, {"item": ref}),
            )
        # A reply is written for the readers of the comment that it answers.
        is_reply_within_item = (
            reply_to is not None and current_item_id(db, reply_to.record.item_id) == target.record.item_id
        )
        self.check_readers(db, ref, reply_to if reply_to and is_reply_within_item else target, request.base)
        state = state_of(db, target.record.item_id)
        if reply_to is None:
            return state, target, target.record.id
        if not isinstance(reply_to.record.body, Comment) or reply_to.record.item != target.record.item_id:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{request.reply_to!r} is not a comment on {_quoted_title(target)}",
                NextStep(Step.SHOW_ITEM, {"item": ref}),
            )
        return state, target, first_version_id(reply_to.record)

    async def _resolve_thread(self, state: ItemState, target: StoredRecord, body: Comment) -> Remark:
        """Post the reply that resolves a thread, or reopens it."""
        view = self._people.view
        first_comment = await self._env.store.read(lambda db: first_of_thread(db, body.about))
        marks = await self._env.store.read(lambda db: thread_marks(db, first_comment, view))
        if is_resolved(marks) == (body.mark == RESOLVED) and body.text in THREAD_MARK_TEXTS.values():
            return self.build_reply(first_comment, target, unchanged=True)
        return await self._write(
            state,
            target,
            "comment",
            replace(body, about=first_version_id(first_comment), base=latest_mark_ids(marks)),
        )

    async def _post_verdict(
        self,
        state: ItemState,
        target: StoredRecord,
        body: Comment,
        mark: str,
        version_ids: Sequence[str],
        extra_records: Sequence[SignedDraft | UnsignedRecord],
    ) -> Remark:
        """Post a comment that gives a verdict on an item, such as "out of date"."""
        view = self._people.view
        now = self._env.now()

        def plan_verdict(db: sqlite3.Connection) -> tuple[Comment, StoredRecord | None]:
            base = choose_mark_base(db, target, body.about, mark, version_ids, view.me)
            last_verdict = next(iter(verdicts_on(db, target, view, base)), None)
            recent = (
                get_record(db, parse_cid(last_verdict.id))
                if last_verdict
                and last_verdict.own
                and now - last_verdict.time < _DUPLICATE_VERDICT_WINDOW_MS
                else None
            )
            return replace(body, mark=mark, base=base), recent

        verdict, recent = await self._env.store.read(plan_verdict)
        # Do not post the same verdict twice within a minute.
        if recent is not None and recent.shown and recent.record.body == verdict and not extra_records:
            return self.build_reply(recent.record, target, unchanged=True)
        return await self._write(state, target, "comment", verdict, extra_records=extra_records)

    async def edit(self, state: ItemState, comment: StoredRecord, request: EditRequest) -> Published:
        """Change the text of one of the user's comments."""
        record = comment.record
        body = comment.record.body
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
        text = request.text if body.mark not in MARK_TEXTS else _prefix_with_mark(request.text, body.mark)
        text = validate_text(
            without_petnames(self._people.view, text, old_text=text_without_quote(body), team=state.circle),
            "comment",
        )
        # The comment stays with the old item if that has got other readers.
        item = await self._env.store.read(
            lambda db: (
                current_version(db, record.item_id) or find_record(db, cid_text(record.item_id), follow=False)
            )
        )
        if text == await self._env.store.read(lambda db: own_comment_text(db, record)):
            reply = self.build_reply(record, item, unchanged=True)
        else:
            notes = await self._env.store.read(lambda db: warn_of_ended_mark(db, self._people.view, record))
            if body.encloses and cid_text(body.encloses) not in text:
                notes += ("its note stays with its readers until you delete this comment",)
            reply = await self._write(state, item, "comment", replace(body, text=text), previous=record)
            reply = replace(reply, warnings=(*notes, *reply.warnings))
        return Published(
            id=reply.id,
            kind=reply.kind,
            title=reply.title,
            time=reply.time,
            size=len(text.encode()),
            audience=reply.audience,
            item=cid_text(first_version_id(record)),
            readers=reply.readers,
            warnings=reply.warnings,
            unchanged=reply.unchanged,
        )

    async def rate(self, ref: str, value: int | None, shown_ids: Sequence[str] = ()) -> Remark:
        """Rate an item from 1 to 5. A value of None retracts the user's rating."""
        if value is not None and value not in VALID_RATINGS:
            raise DomainError(
                ErrorCode.BAD_REQUEST, f"a rating is 1, 2, 3, 4 or 5, and not {value}", "5 is the best"
            )
        state, target, existing = await self._env.store.read(
            lambda db: self._read_own_remarks(db, ref, "rating")
        )
        if value is None:
            return await self._retract_own_remarks(
                target, existing, f"you have not rated {_quoted_title(target)}"
            )
        await self._env.store.read(lambda db: self.check_readers(db, ref, target, shown_ids))
        current = _current_remark(existing)
        if current is not None and isinstance(current.body, Rating) and current.body.value == value:
            return self.build_reply(current, target, unchanged=True)
        return await self._write(state, target, "rating", Rating(target.record.id, value), previous=current)

    async def tag(self, ref: str, request: TagRequest) -> Remark:
        """Change the user's own tags on an item."""
        tags_to_add = clean_tags(request.add)
        tags_to_remove = clean_tags(request.remove)
        state, target, existing = await self._env.store.read(
            lambda db: self._read_own_remarks(db, ref, "tagging")
        )
        if tags_to_add:
            await self._env.store.read(lambda db: self.check_readers(db, ref, target, request.shown))
        current = _current_remark(existing)
        old_tags = current.body.tags if current is not None and isinstance(current.body, Tagging) else ()
        remaining_tags = {} if request.clear else {tag.casefold(): tag for tag in old_tags}
        for tag in tags_to_remove:
            if remaining_tags.pop(tag.casefold(), None) is None:
                raise DomainError(
                    ErrorCode.CONFLICT,
                    f"you have not tagged {_quoted_title(target)} with {tag!r}",
                    "only tags that you gave it yourself can be removed",
                )
        tags = tuple((remaining_tags | {tag.casefold(): tag for tag in tags_to_add}).values())
        if not tags:
            return await self._retract_own_remarks(
                target, existing, f"you have not tagged {_quoted_title(target)}"
            )
        if len(tags) > limits.TAGS:
            raise DomainError(
                ErrorCode.TOO_MANY, f"one person can give it at most {limits.TAGS} tags", "remove some first"
            )
        if current is not None and set(tags) == set(old_tags):
            return self.build_reply(current, target, unchanged=True)
        return await self._write(state, target, "tagging", Tagging(target.record.id, tags), previous=current)

    async def share(self, ref: str, request: ShareRequest) -> Remark:
        """Recommend another person's public item to an audience, with an optional note."""
        request = await quote_mails(self._publisher.media, request)
        audience = find_audience(self._people.view, request.audience)
        if audience == PRIVATE:
            raise DomainError(
                ErrorCode.BAD_REQUEST,
                f"it cannot be shared with {request.audience!r}",
                "use trusted, public, a team or a person",
            )
        note = validate_text(request.note, "note") if request.note else ""
        state, target, own_shares = await self._env.store.read(
            lambda db: self._read_own_remarks(db, ref, "share")
        )
        if isinstance(item := target.record.body, Item) and await self._env.store.read(
            lambda db: is_feed_entry(db, target)
        ):
            return await self._share_feed_entry(target, item, request.audience, note)
        if is_own(state, self._env.keys.author) and target.record.audience is not None:
            next_step = NextStep(Step.CHANGE_READERS, {"item": ref})
            raise DomainError(ErrorCode.CONFLICT, f"{_quoted_title(target)} is your own", next_step)
        # A share lets its readers fetch the item from anybody.
        if widens_audience(target.record.audience or PUBLIC, PUBLIC):
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{_quoted_title(target)} is only for its author's readers, so it cannot be shared",
                "ask its author to publish it",
            )
        if target.record.author == self._env.keys.author:
            raise DomainError(ErrorCode.CONFLICT, f"{_quoted_title(target)} is your own, and public already")
        body = Share(target.record.id, note)
        current = _current_remark(own_shares)
        if current is not None and current.body == body and (current.audience or PUBLIC) == audience:
            return self.build_reply(current, target, unchanged=True)
        return await self._write(state, target, "share", body, previous=current, audience=audience)

    async def _share_feed_entry(self, target: StoredRecord, item: Item, audience: str, note: str) -> Remark:
        """Share an RSS or Atom entry by publishing a bookmark of its URL. The text is not copied."""
        store = self._env.store
        if reason := "it has no web address" if item.url is None else private_url_reason(item.url):
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{_quoted_title(target)} is not shared: {reason}",
                "publish a bookmark or a note of your own",
            )
        web_page = await store.read(
            lambda db: entry_as_web_page(
                item.title, read_bookmark_note(db, store.files, item), episode_key(db, target.record)
            )
        )
        # The new bookmark takes nothing from an earlier one that was for other readers.
        request = PublishRequest(url=item.url, text=note or None, audience=audience, widen=True)
        prepared_publication = await asyncio.to_thread(
            prepare_publication, store, self._publisher, request, web_page, default_audience=audience
        )
        if isinstance(prepared_publication, UnchangedItem):
            return self.build_reply(prepared_publication.record, target, unchanged=True)
        await self._publisher.commit([signed_draft := prepared_publication[1]])
        return self.build_reply(signed_draft.record, target)

    def check_readers(
        self, db: sqlite3.Connection, ref: str, target: StoredRecord, shown_ids: Sequence[str]
    ) -> None:
        check_readers_unchanged(
            db, self._people.view, target.record.item_id, shown_ids, typed_ref=ref, now=self._env.now()
        )

    def _read_own_remarks(
        self, db: sqlite3.Connection, ref: str, kind: str
    ) -> tuple[ItemState, StoredRecord, list[StoredRecord]]:
        """Return an item's state, the version `ref`, and the user's remarks of this `kind` on the item."""
        target, state = find_with_state(db, ref)
        if not isinstance(target.record.body, Item):
            raise DomainError(ErrorCode.CONFLICT, f"{ref} is a {target.record.kind}", "name a page or file")
        return state, target, remarks_by_author(db, target.record.item_id, kind, self._env.keys.author)

    async def _write(
        self,
        state: ItemState,
        target: StoredRecord,
        kind: str,
        body: Body,
        *,
        previous: Record | None = None,
        audience: str | None = None,
        extra_records: Sequence[SignedDraft | UnsignedRecord] = (),
    ) -> Remark:
        """Check, sign and store a remark, and return the API reply with warnings for the user."""
        readers = audience
        if readers is None:
            view = self._people.view
            readers = await self._env.store.read(lambda db: audience_of_remark(db, target, view))
        if isinstance(body, Comment) and readers != PRIVATE and "[[" in body.text:
            me = self._people.view.me
            resolve_links = partial(
                with_public_ids, commented=target.record, text=body.text, writer=me, signer=me
            )
            body = replace(body, text=await self._env.store.read(resolve_links))
        hidden: Sequence[Insertion] = ()
        if isinstance(body, Comment | Share) and readers != PRIVATE:
            data, hidden = split_hidden_comments(
                (body.text if isinstance(body, Comment) else body.note).encode(), MARKDOWN
            )
            text = data.decode()
            if isinstance(body, Comment) and not text.strip():
                raise DomainError(
                    ErrorCode.BAD_REQUEST,
                    "all of the comment is hidden text",
                    "write something outside the marks",
                )
            body = replace(body, text=text) if isinstance(body, Comment) else replace(body, note=text)
        warnings = hidden_comments_notice(len(hidden))
        copy = (
            await self._env.store.read(lambda db: copy_of(db, target.record.item_id))
            if readers == PUBLIC
            else None
        )
        if isinstance(body, Comment) and body.tells:
            warnings += (f"this is public; {delivery_notice(self._people.view, body.tells)}",)
        elif copy and copy.author != copy.supplier:
            author, supplier_label = map(self._people.view.peer_label, (copy.author, copy.supplier))
            warnings += (f"this is public: {supplier_label} sees it, but {author} may never get it",)
        if isinstance(body, Comment):
            mentioned_people, mention_warnings = await self._env.store.read(
                partial(comment_mentions, view=self._people.view, item=target.record.item_id, text=body.text)
            )
            quote_lines = quote_prefix(body.quote)
            body = replace(body, mentions=mentioned_people, text=quote_lines + body.text)
            if body.quote is not None:
                _check_size(body.text, "comment with its quote")
                hidden = [(offset + len(quote_lines.encode()), data) for offset, data in hidden]
            warnings += mention_warnings
            if body.onward:
                _check_size(body.text, "answer", MAX_ANSWER_BYTES)
        # The first version's id identifies the remark. The current version is listed too, so that a clock
        # that was set back does not hide the change.
        replaces = () if previous is None else tuple(dict.fromkeys((first_version_id(previous), previous.id)))
        if previous is not None and kind == "comment":
            overtaken = await self._env.store.read(partial(overtaken_edits, comment=previous))
            replaces = (*replaces, *(edit.id for edit in overtaken if edit.id not in replaces))[:REPLACES]
        preconditions = [not_ended_or_erased(state, target.record.id)]
        draft = UnsignedRecord(
            kind, readers, state.item, replaces, body=body, hidden=hidden, preconditions=preconditions
        )
        if previous is not None and has_other_writers(previous):
            draft = replace(draft, extra={OTHERS_FIELD: True})
        try:
            *_, (record, _) = await self._publisher.commit([*extra_records, draft])
        except WriteConflict:
            if kind != "share":
                await self._env.store.read(
                    lambda db: self.check_readers(db, "", target, ())
                )  # names new readers
            raise
        warnings += current_consent().take_warnings()
        reply = self.build_reply(record, target)
        if isinstance(body, Comment):
            view, words = self._people.view, text_without_quote(body)
            # An enclosure is meant to have fewer readers than its comment.
            words = words.replace(f"(pkn:{cid_text(body.encloses)})", "") if body.encloses else words
            notes = await self._env.store.read(
                lambda db: (
                    onward_notices(db, view, target.record, record)
                    + warn_of_comment_on_note(db, target.record)
                    + comment_warnings(db, view, target.record, words)
                )
            )
            warnings = notes + warnings
        return replace(reply, warnings=(*reply.warnings, *warnings))

    async def _retract_own_remarks(
        self, target: StoredRecord, existing: Sequence[StoredRecord], error_message: str
    ) -> Remark:
        """Retract the user's remarks on an item. If there are none, fail with `error_message`."""
        if not existing:
            raise DomainError(ErrorCode.CONFLICT, error_message)
        audiences = {first_version_id(remark.record): remark.record.audience for remark in existing}
        *_, (record, _) = await self._publisher.commit(
            [retraction_draft(audiences[remark_id], remark_id) for remark_id in audiences]
        )
        await self._env.store.erase_traces()
        return self.build_reply(record, target)

    def build_reply(self, record: Record, target: StoredRecord, *, unchanged: bool = False) -> Remark:
        """Build the API reply for a remark on the item `target`, with warnings for the user."""
        audience = record.audience or PUBLIC
        warnings = [] if audience == PRIVATE or unchanged else [self._clock_warning()]
        view = self._people.view
        author = only_member(audience)
        is_relayed_by_author = (
            author is not None and author == target.record.author and target.record.audience is not None
        )
        is_relayed_by_author &= referral_in(target.record) is None
        if author is not None and is_relayed_by_author and record.kind != "retraction" and not unchanged:
            others = [
                str(name_author(reader))
                for reader in view.named_readers(target.record.audience)
                if not reader.own
            ]
            readers = join_with_and(others) if others else "the page's readers"
            text = f"{view.label(author)} gets it, and passes it on with your name to {readers}"
            if getattr(record.body, "encloses", None):
                text = f"{view.label(author)} shows your name and answer to {readers}, without the note"
            warnings.append(Notice(text, code=NoticeCode.PASSED_ON))
        if record.kind != "retraction" and not unchanged:
            read_as = target.record if is_relayed_by_author else record
            warnings += describe_blocked_readers(view, read_as.audience, read_as.author)
        return Remark(
            id=cid_text(record.id),
            kind=record.kind,
            item=cid_text(target.record.item_id),
            title=target.record.body.title if isinstance(target.record.body, Item) else "",
            time=record.time,
            audience=audience if is_relayed_by_author else audience_label(view, audience),
            readers=None if audience == PUBLIC else len(view.readers(audience)),
            warnings=tuple(warning for warning in warnings if warning is not None),
            unchanged=unchanged,
        )


def audience_of_remark(db: sqlite3.Connection, target: StoredRecord, view: PeopleView) -> str:
    """Choose the recipients of a comment or rating, so that the remark reaches all readers of the item."""
    state = state_of(db, target.record.item_id)
    if state.creator is None:
        state = initial_state(target.record)
    if state.audience is None:
        return PUBLIC
    if state.creator is None or state.creator == view.me or state.circle is not None:
        return state.audience
    # Only the author knows who their "trusted people" are, so the author forwards the remark.
    return circle_of_one(state.creator)


def _prefix_with_mark(text: str, mark: str) -> str:
    """Put the words for a verdict or other `mark`, such as "Out of date", before a comment's text.

    Many views show only the text, which must not be empty.
    """
    text_by_mark = MARK_TEXTS | THREAD_MARK_TEXTS | {CLOSED: CLOSED_TEXT}
    if (prefix := text_by_mark.get(mark)) is None:
        known_mark_names = ", ".join(text_by_mark)
        raise DomainError(ErrorCode.BAD_REQUEST, f"there is no mark {mark!r}", f"use {known_mark_names}")
    return f"{prefix} {text.removeprefix(prefix).strip()}"


def _quoted_version_ids(
    db: sqlite3.Connection, target: StoredRecord, version_ids: Sequence[str]
) -> list[str]:
    """Return the ids of the versions that the user was reading when quoting a passage.

    Return `version_ids` if each of them is a stored version of the item. If any is not, return only the id of
    `target`.
    """
    versions = load_versions(
        db, [cid for version_id in version_ids if (cid := item_id_in_link(f"pkn:{version_id}"))]
    )
    item_versions = [
        version
        for version in versions
        if version.record.is_item and version.record.item_id == target.record.item_id
    ]
    return [
        cid_text(version.record.id)
        for version in (
            item_versions if item_versions and len(item_versions) == len(version_ids) else [target]
        )
    ]


def _current_remark(existing: Sequence[StoredRecord]) -> Record | None:
    return existing[0].record if existing and existing[0].shown else None


def _quoted_title(target: StoredRecord) -> str:
    title = target.record.body.title if isinstance(target.record.body, Item) else ""
    return repr(title if len(title) <= _MAX_TITLE_CHARS else title[:_MAX_TITLE_CHARS] + "…")


def validate_text(text: str, kind: str) -> str:
    """Normalise and validate the text of a remark, and return the normalised text.

    Raises:
        DomainError: the text is empty, is too long, or has invalid characters.
    """
    text = text.replace("\r\n", "\n").strip()
    if all(category(char)[0] in "CZ" for char in text):
        raise DomainError(ErrorCode.BAD_REQUEST, f"the {kind} is empty", "write something")
    if control_char := next((char for char in text if category(char) == "Cc" and char not in "\n\t"), None):
        raise DomainError(
            ErrorCode.BAD_REQUEST,
            f"the {kind} has the control character U+{ord(control_char):04X}",
            "leave it out",
        )
    _check_size(text, kind)
    return text


def _check_size(text: str, kind: str, max_bytes: int = limits.TEXT_BYTES) -> None:
    try:
        size = len(text.encode("utf-8"))
    except UnicodeEncodeError:
        raise DomainError(
            ErrorCode.BAD_REQUEST, f"the {kind} is not valid Unicode text", "type it again"
        ) from None
    if size > max_bytes:
        raise DomainError(
            ErrorCode.TOO_LARGE,
            f"the {kind} has {size} bytes, and may have {max_bytes}",
            "publish a long text as a note of its own",
        )
