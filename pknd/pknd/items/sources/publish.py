"""Preparation of a request to publish a file, a text or a bookmark. Such requests are idempotent."""

import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import field, replace
from functools import partial
from pathlib import Path
from textwrap import shorten

from pkn_protocol.control.errors import Candidate, ErrorCode
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.model import Item, Record
from pkn_protocol.search.bookmarks import has_page
from pkn_protocol.text.languages import guess_language
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.language import LANGUAGE_HINT, normalise_language_tag
from pknd.formats.capture.fields.tags import clean_tags
from pknd.formats.capture.files.reading import capture_file, capture_stored, format_path
from pknd.formats.capture.files.unreadable import unreadable_error
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.notes.titles import derive_title
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.secrets.addresses import IN_PRIVATE_NETWORK, private_url_reason
from pknd.formats.media.pages.mails import UnreadableMail, convert_mail, is_mail_file
from pknd.items.contents.hidden_comments import restore_hidden_comments
from pknd.items.links.targets import aliases_of
from pknd.items.publishing.attachments import plan_attachments
from pknd.items.publishing.bookmarks import (
    bookmark_with_note,
    check_new_address,
    find_own_bookmarks,
    join_notes,
    make_bookmark,
    read_bookmark_note,
    title_from_url,
)
from pknd.items.publishing.consent import current_consent, remember_input
from pknd.items.publishing.guessed_lines import read_as_prose, settle_guess, warn_of_narrowing
from pknd.items.publishing.inputs import is_mail
from pknd.items.publishing.mails import check_may_stay_whole, is_stored_mail, with_mail_files
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.page_checks import reason_to_refuse_page
from pknd.items.publishing.publisher import Publisher
from pknd.items.publishing.revisions import draft_next_version
from pknd.items.publishing.stated_circles import with_stated_audience
from pknd.items.publishing.typed_folders import find_folder, shown_tree
from pknd.items.publishing.version_drafts import SignedDraft, UnsignedVersion
from pknd.items.publishing.web_pages import WebPage
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.items.references import parse_item_id
from pknd.items.sources.erased_words import CHECK_FILE_HINT, ERASED_NOTICE
from pknd.items.sources.existing_items import is_another_mail
from pknd.items.sources.file_matcher import MAY_BE_RENAMED
from pknd.items.sources.file_versions import with_source_hash
from pknd.items.sources.files import is_emptied, snapshot_file
from pknd.items.sources.folder_choices import FolderChoices
from pknd.items.sources.marks import MarkedFile, UnmarkedFile, find_marked, find_unmarked, list_marked_items
from pknd.items.sources.planning import (
    LEAVES_TRASH_WARNING,
    AudienceRules,
    FilePlan,
    draft_file_version,
    drafts_for_unchanged_file,
    find_requested_copy,
    plan_file,
)
from pknd.items.sources.public_marks import PublicMarks
from pknd.items.sources.single_files import SingleMatch, match_single_file
from pknd.items.versions.editors import check_may_edit, is_own
from pknd.items.versions.successors import find_replaced_ids
from pknd.social.trust.audiences import (
    audience_label,
    check_widening,
    choose_audience,
    describe_audience,
    loses_readers,
    widens_audience,
)
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.sources.canonical_paths import canonical_path
from pknd.storage.store.sources.source_files import Source, SourceFile, audience_of_source, source_at
from pknd.storage.store.sources.web_pages import saved_page
from pknd.storage.store.store import Store

Amendment = Callable[[UnsignedVersion], UnsignedVersion]
"""Function that gives a draft the facts for which a request has no fields."""

_MAX_QUOTED_NOTE_CHARS = 200


@value_class
class PublishInput:
    """The file, text or URL of a publish request, read and parsed."""

    parsed: ParsedContent  # with the request's title, tags and other fields applied
    file: SourceFile | None = None
    file_content: ParsedContent | None = None  # a file's content without the request's fields
    web_page: WebPage = field(default_factory=WebPage)


@value_class
class PlannedWrite:
    """Unsigned item or version that a publish request results in, with warnings for the user."""

    draft: UnsignedVersion
    warnings: tuple[str, ...] = ()
    marked: Sequence[Source] = ()  # the file's earlier items, whose readers it no longer allows
    unmarked: Sequence[UnmarkedFile] = ()  # the item that is to return instead, since its mark is gone


@value_class
class UnchangedItem:
    """Outcome of a publish request that needs no new version, because `record` already matches it."""

    record: Record
    moved_paths: tuple[Path, Path] | None = None  # the file's old and new path
    matched_sources: tuple[Source, ...] = ()  # the existing item that the file was just matched to
    warnings: tuple[str, ...] = ()
    properties: Sequence[UnsignedRecord] = ()  # the records of a file's properties that the item lacks
    marked: Sequence[Source] = ()  # as in `PlannedWrite`


def capture_input(request: PublishRequest) -> PublishInput:
    """Read and parse the file, text or URL that a publish request gives. This call blocks.

    Raise DomainError unless the request gives exactly one of the three, or if a file cannot be read. A URL
    may come with a text, which becomes the bookmark's note.
    """
    parts = [part for part in (request.path, request.text, request.url) if part is not None]
    if request.path is not None and len(parts) == 1:
        path = canonical_path(Path(request.path))
        parsed = capture_file(path)
        remember_input(parsed, path=request.path)
        if request.copy:
            return PublishInput(apply_request_fields(parsed, request))
        return PublishInput(
            apply_request_fields(parsed, request), snapshot_file(path, parsed, aliases_of(parsed)), parsed
        )
    if request.url is not None and request.path is None:
        check_new_address(request.url)
        return PublishInput(
            apply_request_fields(make_bookmark(request.url, request.text, request.title), request)
        )
    if request.text is not None and is_piped_mail(request):
        mail = capture_stored("", "", request.text.encode(errors="replace"))
        return PublishInput(apply_request_fields(mail, request))
    if request.text is not None and len(parts) == 1:
        parsed = capture_markdown(request.text, fallback_title="")
        remember_input(parsed, text=request.text)
        # Take the title from the text only after the front matter has been split off.
        title = parsed.title or derive_title(parsed.excerpt or parsed.text or "")
        parsed_with_title = replace(parsed, title=title, is_title_given=bool(parsed.stated_title))
        return PublishInput(apply_request_fields(parsed_with_title, request))
    raise DomainError(ErrorCode.BAD_REQUEST, "give either a path, a text or a url")


def is_piped_mail(request: PublishRequest) -> bool:
    """Tell whether the text of a request is a whole mail, as a mail program pipes it."""
    is_text = request.path is None and request.url is None and request.kind is not Kind.QUESTION
    return is_text and is_mail(request.text or "")


def _resolve_stated_audience(
    publish_input: PublishInput, view: PeopleView, requested_audience: str | None
) -> PublishInput:
    """Resolve the audience that the input's own text states, against the user's circles."""
    file_content = (
        None
        if publish_input.file_content is None
        else with_stated_audience(publish_input.file_content, view, requested_audience)
    )
    return replace(
        publish_input,
        parsed=with_stated_audience(publish_input.parsed, view, requested_audience),
        file_content=file_content,
    )


def prepare_publication(
    store: Store,
    publisher: Publisher,
    request: PublishRequest,
    web_page: WebPage,
    *,
    default_audience: str,
    is_attached: bool = False,
    origin: ContentOrigin = ContentOrigin.TYPED,
    amend: Amendment | None = None,
) -> UnchangedItem | tuple[PlannedWrite, SignedDraft]:
    """Turn a publish request into (planned write, signed version), without storing anything.

    Return `UnchangedItem` instead if no new version is needed. This call blocks.
    """
    publish_input = replace(
        _resolve_stated_audience(capture_input(request), publisher.people, request.audience),
        web_page=web_page,
    )

    def plan(content: PublishInput) -> PlannedWrite | UnchangedItem:
        return store.read_blocking(
            lambda db: plan_publication(db, store.files, publisher, content, request, default_audience)
        )

    planned = plan(publish_input)
    if isinstance(planned, PlannedWrite) and is_attached:
        planned = replace(planned, draft=replace(planned.draft, is_attached=True))
    if isinstance(planned, PlannedWrite) and is_mail_file(publish_input.parsed):
        planned = _plan_mail(store, publisher, publish_input, request, planned, plan)
    if isinstance(planned, UnchangedItem):
        return planned
    if request.folder is not None:
        find = partial(publisher.find_destination, audience=planned.draft.audience, typed=request.folder)
        folder = store.read_blocking(find)
        planned = replace(planned, draft=planned.draft.with_fields(path=folder))
    if request.copied_from is not None:
        planned = replace(
            planned, draft=replace(planned.draft, copied_from=(parse_item_id(request.copied_from),))
        )
    if request.onward or request.relays:
        if planned.draft.parsed.kind is not Kind.QUESTION:
            raise DomainError(
                ErrorCode.BAD_REQUEST, "only a question can be passed on", "leave out `onward` and `relays`"
            )
        planned = replace(planned, draft=planned.draft.with_fields(onward=True, relays=request.relays))
    planned = replace(planned, draft=with_source_hash(planned.draft.with_usual_kind()))
    read_from = None if request.path is None else Path(request.path)
    draft = replace(planned.draft, read_from=read_from, origin=origin, may_widen=bool(request.widen))
    [signed_draft] = publisher.sign_all([amend(draft) if amend else draft])
    return planned, signed_draft


def _plan_mail(
    store: Store,
    publisher: Publisher,
    mail: PublishInput,
    request: PublishRequest,
    planned: PlannedWrite,
    plan: Callable[[PublishInput], PlannedWrite | UnchangedItem],
) -> PlannedWrite | UnchangedItem:
    """Plan again with a mail's page if the mail gets readers. `planned` is the plan for its file."""
    draft = planned.draft
    as_file = replace(draft, parsed=replace(draft.parsed, kind=Kind.FILE, stays_whole=True))
    if not store.read_blocking(lambda db: _needs_page(db, store.files, draft, request)):
        return replace(planned, draft=as_file)
    try:
        page = convert_mail(publisher.media, mail.file_content or mail.parsed)
    except UnreadableMail as error:
        if draft.audience != PRIVATE:
            check_may_stay_whole(error)
        return PlannedWrite(as_file, (error.message, *planned.warnings))
    except OSError as error:
        raise unreadable_error(Path(request.path or ""), error) from error
    file_content = None if mail.file is None else page.parsed
    outcome = plan(PublishInput(apply_request_fields(page.parsed, request), mail.file, file_content))
    if isinstance(outcome, UnchangedItem):
        return outcome
    draft = with_mail_files(outcome.draft, page)
    if draft.parsed.kind is Kind.FILE:  # It has inherited the kind of a mail that the item was before.
        draft = replace(draft, parsed=replace(draft.parsed, kind=Kind.PAGE))
    return replace(outcome, draft=draft)


def _needs_page(
    db: sqlite3.Connection, files: BlockFiles, draft: UnsignedVersion, request: PublishRequest
) -> bool:
    if request.kind is not None:
        return request.kind is not Kind.FILE
    if draft.item is None:
        return draft.audience != PRIVATE
    version = current_version(db, draft.item)
    if not is_stored_mail(db, files, version):
        return True
    return draft.audience != PRIVATE and is_another_mail(version, draft.parsed)


def plan_publication(
    db: sqlite3.Connection,
    files: BlockFiles,
    publisher: Publisher,
    publish_input: PublishInput,
    request: PublishRequest,
    default_audience: str,
) -> PlannedWrite | UnchangedItem:
    """Decide whether a publish request makes a new item, a new version or no change."""
    people = publisher.people
    default_lang = publisher.default_lang
    check_audience = partial(
        check_widening,
        people,
        repr(publish_input.parsed.title),
        confirmed=bool(request.widen),
        as_copy=current_consent().can_ask,
    )
    parsed = publish_input.parsed
    file = publish_input.file
    file_content = publish_input.file_content
    if file is None or file_content is None:
        item = _find_guessed_bookmark(db, publish_input, request, people, default_audience)
        parsed = settle_guess(db, files, parsed, item, people, request.audience)
        publish_input = replace(publish_input, parsed=parsed)
        if request.url is not None:
            existing = _choose_bookmark(db, publish_input, request, people, default_audience)
            if existing is not None:
                outcome = _update_bookmark(
                    db, files, publish_input, request, existing, people, default_lang=default_lang
                )
                if isinstance(outcome, PlannedWrite):
                    check_audience(existing.record.audience or PUBLIC, outcome.draft.audience)
                return outcome
            return _new_bookmark(publish_input, request, people, default_audience, default_lang)
        audience = choose_audience(request.audience, parsed.audience, default_audience)
        return PlannedWrite(
            UnsignedVersion(parsed, audience, keep_metadata=request.keep_metadata),
            warn_of_narrowing(parsed, request.audience or default_audience, audience, people),
        )
    match = match_single_file(
        db,
        files,
        people,
        file,
        file_content,
        usual_audience=default_audience,
        extract=publisher.with_media_details,
    )
    source = match.source
    item = None if source is None else source.item
    if item is not None and is_emptied(db, file.path):
        problem = f"{format_path(file.path)} is empty now, so its item keeps its content"
        raise DomainError(ErrorCode.CONFLICT, problem, NextStep(Step.TRASH_ITEM, {"item": cid_text(item)}))
    file_content = settle_guess(db, files, file_content, item, people, request.audience)
    if source is not None and file_content.audience is None:
        file_content = _limit_by_lost_mark(db, files, source, file, file_content, request, default_audience)
    stays_private = match.is_lookalike and not (request.audience or file_content.audience)
    requested = PRIVATE if stays_private else request.audience
    rules = AudienceRules(default_audience, requested, file_content.audience, may_widen=True)
    if source is not None and (copy := find_requested_copy(db, source, rules)):
        source = copy
        match = SingleMatch(copy, (replace(copy, file=file),))
    file_plan = plan_file(
        db, files, file, rules, source, source_at(db, file.path), people, keep_metadata=request.keep_metadata
    )
    if source is not None and source.gone:
        # Another file may have its old path by now.
        file_plan = replace(file_plan, is_relocated=True)
    limit = None if file_content.is_private_in_doubt else file_content.audience
    marked = find_marked(db, people, [MarkedFile(file_plan, limit)] if limit and source else [])
    unmarked = find_unmarked(db, list_marked_items(db), [file_plan]) if file_plan.left else []
    if file_plan.current_id is None:
        check_audience(
            file_plan.left or PUBLIC,
            file_plan.audience,
            candidates=() if unmarked else _list_movable_item(db, file_plan, file_content, people),
            as_copy=current_consent().can_ask and not unmarked,
        )
    newest = None if file_plan.current_id is None else get_record(db, file_plan.current_id)
    cautions: tuple[str, ...] = () if file_plan.caution is None else (file_plan.caution,)
    old_audience = None if source is None else audience_of_source(db, source)
    if stays_private:
        cautions += (Notice(f"it stays private: {MAY_BE_RENAMED}", NextStep(Step.CHOOSE_READERS)),)
    chosen_audience = requested or old_audience or default_audience
    narrowing = warn_of_narrowing(file_content, chosen_audience, file_plan.audience, people)
    if newest is not None and file_plan.is_same:
        if _matches_request(db, newest.record, request, people):
            moved = None if file_plan.moved_from is None else (file_plan.moved_from, file.path)
            rows = match.discovered
            if source is not None and source.file.says_public != file.says_public:
                rows += (replace(source, file=file_plan.file),)
            return UnchangedItem(
                newest.record,
                moved,
                rows,
                (*narrowing, *cautions),
                drafts_for_unchanged_file(db, file_plan),
                marked,
            )
        check_may_edit(state_of(db, newest.record.item_id), people)
        cautions = (LEAVES_TRASH_WARNING,) if cautions else ()
    has_stated_readers = bool(request.audience or file_content.audience or request.widen)
    if (
        match.is_doubtful
        and file_plan.current_id is not None
        and not (file_plan.is_same or has_stated_readers)
    ):
        readers = describe_audience(people, file_plan.audience)
        problem = f"{format_path(file.path)} may be another file than the one that was shared"
        raise DomainError(
            ErrorCode.WIDENS, f"{problem}, and would go to {readers}", NextStep(Step.CONFIRM_READERS)
        )
    if file_plan.is_erased:
        raise DomainError(ErrorCode.CONFLICT, f"{format_path(file.path)}: {ERASED_NOTICE}", CHECK_FILE_HINT)
    draft, warning = draft_file_version(db, files, file_plan, file_content, people, default_lang=default_lang)
    warnings = [*narrowing, *cautions, *filter(None, [warning])]
    if file_plan.left is not None and source is not None and source.item not in {old.item for old in marked}:
        attached = plan_attachments(db, [source.item], people)
        attachment_count = sum(attachment.new_audience != attachment.audience for attachment in attached)
        if names := [
            repr(attachment.item.title)
            for attachment in attached
            if widens_audience(attachment.audience, file_plan.audience, people)
        ]:
            warnings.append(
                f"the new readers do not get {', '.join(names)}; import the note together with these files"
            )
        warnings.append(
            _old_copy_notice(audience_label(people, file_plan.left), source.item, attachment_count)
        )
    draft = replace(
        draft,
        parsed=apply_request_fields(draft.parsed, request),
        keep_metadata=request.keep_metadata,
    )
    return PlannedWrite(draft, tuple(warnings), marked, unmarked)


def _limit_by_lost_mark(
    db: sqlite3.Connection,
    files: BlockFiles,
    source: Source,
    file: SourceFile,
    parsed: ParsedContent,
    request: PublishRequest,
    default_audience: str,
) -> ParsedContent:
    """Make a shared note private if its public mark has been deleted."""
    choice = FolderChoices(db).find(file.path.parent) if source.file.says_public else None
    usual_audience = request.audience or (choice.audience if choice else default_audience)
    reason = PublicMarks(db, files).find_loss(source, file, file.path, usual_audience)
    return parsed if reason is None else replace(parsed, audience=PRIVATE, audience_reason=reason)


def _list_movable_item(
    db: sqlite3.Connection, plan: FilePlan, parsed: ParsedContent, people: PeopleView
) -> tuple[Candidate, ...]:
    """Name a file's item to a user who can be asked, if an audience change would only add readers to it."""
    if (
        not current_consent().can_ask
        or plan.left is None
        or plan.source is None
        or parsed.audience is not None
    ):
        return ()
    state = state_of(db, plan.source.item)
    if state.is_trashed or not is_own(state, people.me) or loses_readers(plan.left, plan.audience, people):
        return ()
    return (Candidate(cid_text(state.item), state.text_merge.title),)


def _choose_bookmark(
    db: sqlite3.Connection,
    publish_input: PublishInput,
    request: PublishRequest,
    people: PeopleView,
    default_audience: str,
) -> StoredRecord | None:
    """Find the user's bookmark that a request updates, or else one of the same URL for other readers."""
    url = request.url or ""
    parsed = publish_input.parsed
    bookmarks = find_own_bookmarks(db, people.me, url, kind=parsed.kind, web_page=publish_input.web_page)
    has_secret = private_url_reason(url) not in (None, IN_PRIVATE_NETWORK)
    has_own_words = bool(request.text or request.tags or request.title)
    usual_audience = choose_audience(request.audience, parsed.audience, default_audience)
    if _reason_to_stay_private(publish_input, request):
        usual_audience = PRIVATE
    for bookmark in bookmarks:
        audience = bookmark.record.audience or PUBLIC
        if choose_audience(request.audience, parsed.audience, audience) != audience:
            continue
        if body_of(bookmark.record).url == url or audience == PRIVATE:
            return bookmark
        # The user may not know that this is a page which they have shared more widely.
        if not has_secret and not (has_own_words and widens_audience(usual_audience, audience, people)):
            return bookmark
    return next((bookmark for bookmark in bookmarks if body_of(bookmark.record).url == url), None)


def _find_guessed_bookmark(
    db: sqlite3.Connection,
    publish_input: PublishInput,
    request: PublishRequest,
    people: PeopleView,
    default_audience: str,
) -> Cid | None:
    """Find the bookmark that a request would update if the guess about its note were overruled."""
    if request.url is None or publish_input.parsed.guess is None:
        return None
    prose_input = replace(publish_input, parsed=read_as_prose(publish_input.parsed, people, request.audience))
    bookmark = _choose_bookmark(db, prose_input, request, people, default_audience)
    return None if bookmark is None else bookmark.record.item_id


def _new_bookmark(
    publish_input: PublishInput,
    request: PublishRequest,
    people: PeopleView,
    default_audience: str,
    default_lang: str,
) -> PlannedWrite:
    parsed = publish_input.parsed
    web_page = publish_input.web_page
    audience = choose_audience(request.audience, parsed.audience, default_audience)
    if not request.replace_page and (refusal := reason_to_refuse_page(web_page, None)):
        web_page = WebPage(problem=refusal)
    warnings = [] if web_page.problem is None else [f"saved without the page's text: {web_page.problem}"]
    warnings += warn_of_narrowing(parsed, request.audience or default_audience, audience, people)
    if audience != PRIVATE and (reason := _reason_to_stay_private(publish_input, request)) is not None:
        audience = PRIVATE
        warnings.append(Notice(f"it stays private: {reason}", NextStep(Step.CHOOSE_READERS)))
    bookmark_content = apply_request_fields(_with_page_metadata(web_page, parsed, default_lang), request)
    draft = UnsignedVersion(bookmark_content, audience, web_page=web_page.saved_page)
    return PlannedWrite(draft.with_fields(episode=web_page.episode), tuple(warnings))


def _update_bookmark(
    db: sqlite3.Connection,
    files: BlockFiles,
    publish_input: PublishInput,
    request: PublishRequest,
    existing: StoredRecord,
    people: PeopleView,
    *,
    default_lang: str,
) -> PlannedWrite | UnchangedItem:
    item = existing.record.body
    record = existing.record
    web_page = publish_input.web_page
    old_audience = record.audience or PUBLIC
    if choose_audience(
        request.audience, publish_input.parsed.audience, old_audience
    ) != old_audience or not isinstance(item, Item):
        new_bookmark = _new_bookmark(publish_input, request, people, old_audience, default_lang)
        missing_fields = (
            _warn_of_missing_fields(item, new_bookmark.draft.parsed) if isinstance(item, Item) else ()
        )
        old_copy_notice = _old_copy_notice(audience_label(people, old_audience), record.item_id)
        return replace(new_bookmark, warnings=(*new_bookmark.warnings, *missing_fields, old_copy_notice))
    warnings = [] if web_page.problem is None else [f"the page was not read this time: {web_page.problem}"]
    if has_page(record) and not request.fetch:
        # The text of a shared entry does not replace an article.
        web_page = WebPage()
    elif not request.replace_page and (refusal := reason_to_refuse_page(web_page, record)):
        web_page = WebPage()
        next_step_arguments = {"url": request.url or "", "audience": audience_label(people, old_audience)}
        problem = f"{refusal}, so {'the saved text stays' if has_page(record) else 'no text is saved'}"
        warnings.append(Notice(problem, NextStep(Step.REPLACE_PAGE, next_step_arguments)))
    if (
        web_page.text
        and old_audience != PRIVATE
        and not has_page(record)
        and (reason := _reason_to_stay_private(publish_input, request))
    ):
        # The user has shared only the URL, and not the text of its web page.
        web_page = WebPage()
        warnings.append(Notice(f"the page's words are left out: {reason}", NextStep(Step.CHOOSE_READERS)))
    note = restore_hidden_comments(db, record, read_bookmark_note(db, files, item))
    new_note = note if request.text is None else request.text
    if item.url != request.url:
        # Under another spelling the user may not know of the earlier note.
        new_note = join_notes(note, new_note)
    elif note.strip() not in new_note:
        replaced = f"this replaces your earlier note on it: {shorten(note, _MAX_QUOTED_NOTE_CHARS)}"
        warnings.append(Notice(replaced, NextStep(Step.SHOW_HISTORY, {"item": cid_text(record.item_id)})))
    has_new_text = new_note != note
    if (
        not has_new_text
        and _matches_request(db, record, request, people)
        and web_page.saved_page in (None, saved_page(db, record))
    ):
        return UnchangedItem(record, warnings=tuple(warnings))
    bookmark_content = bookmark_with_note(existing, item, new_note, is_note_changed=has_new_text)
    bookmark_content = replace(bookmark_content, overruled_lines=publish_input.parsed.overruled_lines)
    parsed = apply_request_fields(
        bookmark_content
        if has_page(record)
        else _with_page_metadata(web_page, bookmark_content, default_lang),
        request,
    )
    state = state_of(db, record.item_id)
    replaced_ids = find_replaced_ids(db, [record.id, *state.text_merge.merged])
    draft = draft_next_version(state, record, parsed, replaced_ids, has_new_text=has_new_text)
    return PlannedWrite(replace(draft, expires=None, web_page=web_page.saved_page), tuple(warnings))


def _warn_of_missing_fields(old: Item, new: ParsedContent) -> tuple[str, ...]:
    """Warn the user if a republished bookmark lacks the note or the tags of the old bookmark."""
    missing = []
    if old.payload is not None and not new.text:
        missing.append("note")
    if old.tags and not new.tags:
        missing.append("tags")
    if not missing:
        return ()
    return (
        f"this new copy lacks the earlier {' and '.join(missing)}; publish it again with what you want in it",
    )


def _with_page_metadata(web_page: WebPage, parsed: ParsedContent, default_lang: str) -> ParsedContent:
    """Give a bookmark the title and the language of its web page."""
    # A title that the user chose stays.
    if web_page.title and parsed.title == title_from_url(parsed.url or ""):
        parsed = replace(parsed, title=web_page.title)
    return (
        replace(parsed, lang=guess_language(web_page.plain_text, default_lang)) if web_page.text else parsed
    )


def _reason_to_stay_private(publish_input: PublishInput, request: PublishRequest) -> str | None:
    """Return why a bookmark's URL looks too private to share by default, or None if it may be shared."""
    if request.audience is not None or publish_input.parsed.audience is not None:
        return None
    return IN_PRIVATE_NETWORK if publish_input.web_page.is_private else private_url_reason(request.url or "")


def _old_copy_notice(audience: str, item: Cid, attachments: int = 0) -> str:
    attachment_phrase = (
        f", with its {'attachment' if attachments == 1 else 'attachments'}" if attachments else ""
    )
    return Notice(
        f'the earlier copy with the audience "{audience}" is still there{attachment_phrase}',
        NextStep(Step.RETRACT_ITEM, {"item": cid_text(item)}),
    )


def _matches_request(
    db: sqlite3.Connection, record: Record, request: PublishRequest, people: PeopleView
) -> bool:
    """Tell whether a version already has the title, tags and other fields that a request gives."""
    item = record.body
    tree = shown_tree(db, people, record.audience)
    return (
        isinstance(item, Item)
        and (request.title is None or " ".join(request.title.split()) == item.title)
        and set(clean_tags(request.tags)) <= set(item.tags)
        and request.kind in (None, record.kind)
        and parse_language(request.lang) in (None, item.lang)
        and (request.folder is None or find_folder(tree, request.folder) == state_of(db, record.item_id).path)
        and request.dated in (None, record.dated)
    )


def apply_request_fields(parsed: ParsedContent, request: PublishRequest) -> ParsedContent:
    """Return parsed content with the title, tags, kind, language and date that a request sets."""
    tags = tuple(dict.fromkeys((*parsed.tags, *clean_tags(request.tags))))
    return replace(
        parsed,
        title=request.title or parsed.title,
        is_title_given=True if request.title else parsed.is_title_given,
        tags=tags,
        kind=request.kind or parsed.kind,
        is_kind_given=request.kind is not None or parsed.is_kind_given,
        lang=parse_language(request.lang) or parsed.lang,
        dated=request.dated if request.dated is not None else parsed.dated,
    )


def parse_language(text: str | None) -> str | None:
    """Convert a language that the user typed into its tag. Raise DomainError if it is invalid."""
    if text is None:
        return None
    try:
        return normalise_language_tag(text)
    except ValueError as error:
        raise DomainError(ErrorCode.BAD_REQUEST, str(error), f"give {LANGUAGE_HINT}") from None
