"""Preparation of a request to publish a file, a text or a bookmark. Such requests are idempotent."""

from __future__ import annotations

import sqlite3
from dataclasses import field, replace
from functools import partial
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import MAX_COPIED_BYTES, PublishRequest
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.text.languages import guess_language
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.language import LANGUAGE_HINT, language_tag
from pknd.formats.capture.fields.tags import clean_tags
from pknd.formats.capture.files.reading import capture_file, shown
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.notes.titles import title_from
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent
from pknd.formats.capture.secrets.addresses import IN_PRIVATE_NETWORK, private_reason
from pknd.library.contents.hidden_comments import as_written
from pknd.library.contents.saved_files import SavedFiles
from pknd.library.contents.secret_check import check_secret
from pknd.library.links.targets import names_of
from pknd.library.publishing.attachments import attachments_of
from pknd.library.publishing.bookmarks import address_title, bookmark, carried_bookmark, note_of, own_bookmark
from pknd.library.publishing.publisher import Publisher, SignedDraft, UnsignedVersion
from pknd.library.publishing.revisions import draft_next
from pknd.library.publishing.stated_circles import with_circle
from pknd.library.publishing.typed_folders import given_folder
from pknd.library.publishing.web_pages import WebPage, is_much_shorter
from pknd.library.sources.erased_words import CHECK_FILE, ERASED
from pknd.library.sources.file_versions import with_source_hash
from pknd.library.sources.files import file_now, source_of
from pknd.library.sources.places import canonical
from pknd.library.sources.planning import LEAVES_TRASH, AudienceRules, next_version, plan_file
from pknd.library.sources.returned_items import ReturnedItems
from pknd.library.versions.editors import check_may_edit
from pknd.library.versions.successors import replaced_with
from pknd.social.trust.audiences import audience_label, audience_of, check_widening, widens
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import StoredRecord, get
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.source_files import Source, SourceFile, source_at
from pknd.storage.store.sources.web_pages import saved_page
from pknd.storage.store.store import Store


@value_class
class Given:
    """The file, text or URL of a publish request, read and parsed."""

    parsed: ParsedContent  # with the request's title, tags and other fields applied
    file: SourceFile | None = None
    alone: ParsedContent | None = None  # a file's content without the request's fields
    web_page: WebPage = field(default_factory=WebPage)


@value_class
class ToWrite:
    """Unsigned item or version that a publish request results in, with warnings for the user."""

    draft: UnsignedVersion
    notes: tuple[str, ...] = ()


@value_class
class Unchanged:
    """Outcome of a publish request that needs no new version, because `record` already matches it."""

    record: Record
    moved: tuple[Path, Path] | None = None  # the file's old and new path
    returned: tuple[Source, ...] = ()  # the existing item that the file was just matched to
    notes: tuple[str, ...] = ()


def capture_given(request: PublishRequest) -> Given:
    """Read the one file, text or URL in a request. Blocking. Raises DomainError if that fails."""
    given = [part for part in (request.path, request.text, request.url) if part is not None]
    if request.path is not None and len(given) == 1:
        path = canonical(Path(request.path))
        parsed = capture_file(path)
        if request.copy:
            return Given(with_fields(_copied(parsed), request))
        return Given(with_fields(parsed, request), file_now(path, parsed, names_of(parsed)), parsed)
    if request.url is not None and request.path is None:
        return Given(with_fields(bookmark(request.url, request.text, request.title), request))
    if request.text is not None and len(given) == 1:
        parsed = capture_markdown(request.text, fallback_title="")
        # Of what its author wrote no line is the title before the front matter is told from it.
        title = parsed.title or title_from(parsed.excerpt or parsed.text or "")
        titled = replace(parsed, title=title, is_title_given=bool(parsed.stated_title))
        return Given(with_fields(titled, request))
    raise DomainError(ErrorCode.BAD_REQUEST, "give either a path, a text or a url")


def _with_circles(given: Given, view: PeopleView, asked: str | None) -> Given:
    alone = None if given.alone is None else with_circle(given.alone, view, asked)
    return replace(given, parsed=with_circle(given.parsed, view, asked), alone=alone)


def _copied(parsed: ParsedContent) -> ParsedContent:
    """Load a file's bytes into memory, so that the item no longer depends on the file."""
    data = parsed.data
    if parsed.path is not None:
        if parsed.size > MAX_COPIED_BYTES:
            raise DomainError(
                ErrorCode.TOO_LARGE,
                f"{shown(parsed.path)} is too large to keep a copy of it",
                "publish it from where it lies",
            )
        data = parsed.path.read_bytes()
    return replace(parsed, data=data, path=None)


def prepare(
    store: Store,
    publisher: Publisher,
    request: PublishRequest,
    web_page: WebPage,
    *,
    default: str,
    is_attached: bool = False,
) -> Unchanged | tuple[ToWrite, SignedDraft]:
    """Turn a publish request into (draft, signed version), without storing anything. This call blocks.

    `default` is the default audience.
    """
    given = replace(
        _with_circles(capture_given(request), publisher.people, request.audience), web_page=web_page
    )
    lang = publisher.default_lang
    planned = store.read_now(
        lambda db: plan(
            db, store.files, given, request, people=publisher.people, default=default, default_lang=lang
        )
    )
    if isinstance(planned, Unchanged):
        return planned
    if (folder := given_folder(request.folder)) is not None:
        planned = replace(planned, draft=planned.draft.with_fields(path=folder))
    if is_attached:
        planned = replace(planned, draft=replace(planned.draft, is_attached=True))
    if request.onward or request.relays:
        if planned.draft.parsed.kind is not ItemKind.QUESTION:
            raise DomainError(
                ErrorCode.BAD_REQUEST, "only a question can be passed on", "leave out `onward` and `relays`"
            )
        planned = replace(planned, draft=planned.draft.with_fields(onward=True, relays=request.relays))
    planned = replace(planned, draft=with_source_hash(planned.draft))
    if not request.secret:
        check_secret(request.path, request.text, planned.draft.audience)
    [made] = publisher.make_all([planned.draft])
    return planned, made


def plan(
    db: sqlite3.Connection,
    files: BlockFiles,
    given: Given,
    request: PublishRequest,
    *,
    people: PeopleView,
    default: str,
    default_lang: str,
) -> ToWrite | Unchanged:
    """Decide whether a publish request makes a new item, a new version or no change."""
    me = people.me
    check = partial(
        check_widening,
        people,
        repr(given.parsed.title),
        confirmed=request.secret if request.widen is None else request.widen,
    )
    parsed, file, alone = given.parsed, given.file, given.alone
    if file is None or alone is None:
        if (url := request.url) is not None:
            again = own_bookmark(db, me, url, kind=parsed.kind, audience=request.audience)
            if again is not None:
                ready = _bookmark_again(db, files, given, request, again, people, default_lang=default_lang)
                if isinstance(ready, ToWrite):
                    check(again.record.audience or PUBLIC, ready.draft.audience)
                return ready
            return _new_bookmark(given, request, default, default_lang)
        audience = audience_of(request.audience, parsed.audience, default)
        if request.path is not None:
            check(SavedFiles(db).limit(db, parsed, None) or PUBLIC, audience)
        return ToWrite(UnsignedVersion(parsed, audience, traces=request.keep_metadata))
    source, returned = source_of(db, file), ReturnedItems(db, me)
    source = returned.take(db, file, alone) if source is None else returned.caught_up(db, source, file, alone)
    readers = AudienceRules(default, request.audience, parsed.audience, widen=True)
    planned = plan_file(
        db, files, file, readers, source, source_at(db, file.path), people, traces=request.keep_metadata
    )
    if planned.before is None:
        check(planned.left or SavedFiles(db).limit(db, alone, source) or PUBLIC, planned.audience)
    newest = None if planned.before is None else get(db, planned.before)
    cautions = () if planned.caution is None else (planned.caution,)
    if newest is not None and planned.is_same:
        if _says_all(db, newest.record, request):
            moved = None if planned.moved_from is None else (planned.moved_from, file.path)
            return Unchanged(newest.record, moved, tuple(returned.found), cautions)
        check_may_edit(state_of(db, newest.record.item_id), people)
        cautions = (LEAVES_TRASH,) if cautions else ()
    if planned.is_erased:
        raise DomainError(ErrorCode.CONFLICT, f"{shown(file.path)}: {ERASED}", CHECK_FILE)
    draft, note = next_version(db, files, planned, alone, people, default_lang=default_lang)
    notes = [*cautions] if note is None else [*cautions, note]
    if planned.left is not None and source is not None:
        attached = attachments_of(db, [source.item], people)
        shown_too = sum(one.now != one.audience for one in attached)
        if names := [
            repr(one.item.title) for one in attached if widens(one.audience, planned.audience, people)
        ]:
            notes.append(
                f"the new readers do not get {', '.join(names)}; import the note together with these files"
            )
        notes.append(_note_on_other(audience_label(people, planned.left), source.item, shown_too))
    draft = replace(
        draft,
        parsed=with_fields(draft.parsed, request),
        traces=request.keep_metadata,
    )
    return ToWrite(draft, tuple(notes))


def _new_bookmark(given: Given, request: PublishRequest, default: str, default_lang: str) -> ToWrite:
    parsed, web_page = given.parsed, given.web_page
    audience = audience_of(request.audience, parsed.audience, default)
    notes = [] if web_page.problem is None else [f"saved without the page's text: {web_page.problem}"]
    if audience != PRIVATE and (reason := _held_back(given, request)) is not None:
        audience = PRIVATE
        notes.append(Notice(f"it stays private: {reason}", NextStep(Step.CHOOSE_READERS)))
    said = with_fields(_named_by(web_page, parsed, default_lang), request)
    return ToWrite(UnsignedVersion(said, audience, web_page=web_page.saved), tuple(notes))


def _bookmark_again(
    db: sqlite3.Connection,
    files: BlockFiles,
    given: Given,
    request: PublishRequest,
    before: StoredRecord,
    people: PeopleView,
    *,
    default_lang: str,
) -> ToWrite | Unchanged:
    item, record, web_page = before.record.body, before.record, given.web_page
    was = record.audience or PUBLIC
    if audience_of(request.audience, given.parsed.audience, was) != was or not isinstance(item, Item):
        other = _new_bookmark(given, request, was, default_lang)
        behind = _left_behind(item, other.draft.parsed) if isinstance(item, Item) else ()
        stays = _note_on_other(audience_label(people, was), record.item_id)
        return replace(other, notes=(*other.notes, *behind, stays))
    notes = [] if web_page.problem is None else [f"the page was not read this time: {web_page.problem}"]
    if has_page(record) and not request.fetch:
        # The text of a shared entry does not replace an article.
        web_page = WebPage()
    elif not request.replace_page and is_much_shorter(web_page, record):
        web_page, facts = WebPage(), {"url": request.url or "", "audience": audience_label(people, was)}
        problem = "the page is much shorter now, as behind a paywall, so the saved text stays"
        notes.append(Notice(problem, NextStep(Step.REPLACE_PAGE, facts)))
    if web_page.text and was != PRIVATE and not has_page(record) and (reason := _held_back(given, request)):
        # The user has shared the address, and nothing of what is behind it.
        web_page = WebPage()
        notes.append(Notice(f"the page's words are left out: {reason}", NextStep(Step.CHOOSE_READERS)))
    note = as_written(db, record, note_of(db, files, item))
    is_new = request.text is not None and request.text != note
    if not is_new and _says_all(db, record, request) and web_page.saved in (None, saved_page(db, record)):
        return Unchanged(record, notes=tuple(notes))
    said = carried_bookmark(before, item, request.text or "" if is_new else note, is_new=is_new)
    parsed = with_fields(said if has_page(record) else _named_by(web_page, said, default_lang), request)
    state = state_of(db, record.item_id)
    replaces = replaced_with(db, [record.id, *state.text_merge.merged])
    draft = draft_next(state, record, parsed, replaces, has_new_text=is_new)
    return ToWrite(replace(draft, expires=None, web_page=web_page.saved), tuple(notes))


def _left_behind(before: Item, new: ParsedContent) -> tuple[str, ...]:
    """Warn the user if a republished bookmark lacks the note or the tags of the old bookmark."""
    lacks = []
    if before.payload is not None and not new.text:
        lacks.append("note")
    if before.tags and not new.tags:
        lacks.append("tags")
    if not lacks:
        return ()
    return (
        f"this new copy lacks the earlier {' and '.join(lacks)}; publish it again with what you want in it",
    )


def _named_by(web_page: WebPage, parsed: ParsedContent, default_lang: str) -> ParsedContent:
    """Give a bookmark the title and the language of its web page."""
    # A title that the user chose stays.
    if web_page.title and parsed.title == address_title(parsed.url or ""):
        parsed = replace(parsed, title=web_page.title)
    return replace(parsed, lang=guess_language(web_page.plain, default_lang)) if web_page.text else parsed


def _held_back(given: Given, request: PublishRequest) -> str | None:
    """Return why a bookmark's URL looks too private to share by default, or None if it may be shared."""
    if request.audience is not None or given.parsed.audience is not None:
        return None
    return IN_PRIVATE_NETWORK if given.web_page.is_private else private_reason(request.url or "")


def _note_on_other(audience: str, item: Cid, attachments: int = 0) -> str:
    attachment_phrase = (
        f", with its {'attachment' if attachments == 1 else 'attachments'}" if attachments else ""
    )
    return Notice(
        f'the earlier copy with the audience "{audience}" stays{attachment_phrase}',
        NextStep(Step.RETRACT_ITEM, {"item": cid_text(item)}),
    )


def _says_all(db: sqlite3.Connection, record: Record, request: PublishRequest) -> bool:
    """Tell whether a version already has the title, tags and other fields that a request gives."""
    item = record.body
    return (
        isinstance(item, Item)
        and (request.title is None or " ".join(request.title.split()) == item.title)
        and set(clean_tags(request.tags)) <= set(item.tags)
        and request.kind in (None, record.kind)
        and given_language(request.lang) in (None, item.lang)
        and given_folder(request.folder) in (None, state_of(db, record.item_id).path)
        and request.dated in (None, record.dated)
    )


def with_fields(parsed: ParsedContent, request: PublishRequest) -> ParsedContent:
    tags = tuple(dict.fromkeys((*parsed.tags, *clean_tags(request.tags))))
    return replace(
        parsed,
        title=request.title or parsed.title,
        is_title_given=True if request.title else parsed.is_title_given,
        tags=tags,
        kind=ItemKind(request.kind) if request.kind is not None else parsed.kind,
        lang=given_language(request.lang) or parsed.lang,
        dated=request.dated if request.dated is not None else parsed.dated,
    )


def given_language(given: str | None) -> str | None:
    if given is None:
        return None
    try:
        return language_tag(given)
    except ValueError as error:
        raise DomainError(ErrorCode.BAD_REQUEST, str(error), f"give {LANGUAGE_HINT}") from None
