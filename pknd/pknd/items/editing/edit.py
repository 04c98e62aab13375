"""Building of an item's new text, title and tags from an edit request and the previous version."""

import re
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, ItemDetail, TextState
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.records.ids import AuthorId, cid_text
from pkn_protocol.records.model import Item
from pkn_protocol.records.payload import BadChunk, BadManifest
from pkn_protocol.records.rosters import name_in
from pkn_protocol.search.believed import is_text
from pkn_protocol.text.merge import merge_tags
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.tags import clean_tags
from pknd.formats.capture.files.reading import capture_file, title_from_file_name
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.notes.texts import capture_html, capture_plain
from pknd.formats.capture.notes.titles import is_derived_title, normalise_title, update_derived_title
from pknd.formats.capture.notes.unsaved_fields import unsaved_field_warnings
from pknd.formats.capture.parsed_content import LARGE_FILE_BYTES, ParsedContent
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.hashtags import hashtags
from pknd.formats.capture.syntax.headings import replace_title_heading
from pknd.formats.capture.syntax.html import title_and_text
from pknd.formats.capture.syntax.links import links_of
from pknd.formats.capture.syntax.org import ORG, text_syntax
from pknd.items.contents.hidden_comments import restore_own_comments
from pknd.items.publishing.consent import remember_input
from pknd.items.publishing.guessed_lines import read_as_prose
from pknd.items.publishing.stated_circles import with_stated_audience
from pknd.items.sources.publish import parse_language
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.reading import read_payload
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.store import Store

_APPENDABLE_TYPES = ("text/markdown", "text/plain")
_LIST_OR_TABLE_ROW = re.compile(r"\s*(?:[-*+] |\d+[.)] |\|)")
"""The beginning of a list entry or a table row."""


def expand_append(item: ItemDetail, request: EditRequest) -> EditRequest:
    """Turn a request to append some text into an edit request that has the item's whole new text."""
    appended_text = (request.append or "").strip("\r\n")
    if not appended_text.strip() or request.path or request.text is not None or request.restore:
        raise DomainError(ErrorCode.BAD_REQUEST, "appending takes some words, and no other text or version")
    if item.size and (item.text_state is not TextState.WHOLE or item.media_type not in _APPENDABLE_TYPES):
        problem = f"{item.title!r} is no note whose whole text is here"
        raise DomainError(ErrorCode.CONFLICT, problem, "comment on it instead")
    full_text = append_text(item.text or "", appended_text)
    base = None if item.shown else item.id
    # A hashtag in the text would replace the tags.
    tags = (
        (*item.tags, *capture_markdown(appended_text, fallback_title="").tags)
        if request.tags is None
        else request.tags
    )
    return replace(request, append=None, text=full_text, tags=tags, base=base, shown=item.shown)


def append_text(text: str, addition: str) -> str:
    """Add to the end of a text, after a blank line unless the addition continues a list or a table."""
    text = text.rstrip("\r\n")
    addition = addition.strip("\r\n")
    newline = "\r\n" if "\r\n" in text else "\n"
    if not text:
        return f"{addition}{newline}"
    is_next_row = _LIST_OR_TABLE_ROW.match(addition) and _LIST_OR_TABLE_ROW.match(text.rpartition("\n")[2])
    gap = newline if is_next_row else 2 * newline
    return f"{text}{gap}{addition}{newline}"


def apply_edit(
    store: Store,
    version: StoredRecord,
    item: Item,
    request: EditRequest,
    view: PeopleView,
    old_text: str | None = None,
) -> ParsedContent:
    """Apply an edit request to `version`, and return the new text, title and tags. Blocking.

    `old_text` is the text before the edit. Passing it saves reading it from the store.
    Raises DomainError if the file cannot be read, or the edit would change the audience or the type.
    """
    has_new_content = request.path is not None or request.text is not None
    audience = version.record.audience or PUBLIC
    if has_new_content:
        parsed = _parse_new_content(item, request)
        remember_input(parsed, text=request.text, path=request.path)
        parsed = with_stated_audience(parsed, view, audience)
    else:
        parsed = _load_unchanged_content(store, version, item, view.me)
    # Outside circles a new title may be a suggestion, whose heading would conflict with the author's.
    is_team_page = version.record.kind == Kind.PAGE and name_in(audience) is not None
    if request.title and is_team_page and parsed.media_type == "text/markdown":
        # The old title would show as a heading below the new one.
        text = replace_title_heading(parsed.text or "", item.title, request.title)
        if parsed.data is not None and text != parsed.text:
            parsed = replace(parsed, text=text, data=text.encode(), size=len(text.encode()))
    if audience != PRIVATE:
        parsed = read_as_prose(parsed, view, audience)
    if parsed.audience not in (None, audience):
        reason = f", but {parsed.audience_reason}" if parsed.audience_reason else ""
        raise DomainError(
            ErrorCode.CONFLICT,
            f"an edit cannot change the audience{reason}",
            NextStep(Step.CHANGE_READERS, {"item": cid_text(version.record.item_id)}),
        )
    was_text_item = item.payload is None or is_text(item.payload)
    if was_text_item and parsed.text is None and request.kind is None:
        raise DomainError(
            ErrorCode.CONFLICT,
            f"{item.title!r} is a text, and {parsed.name or 'the file'} is {parsed.media_type}",
            Notice(
                "publish the file by itself",
                NextStep(Step.EDIT_AS_FILE, {"item": cid_text(version.record.item_id)}),
            ),
        )
    title, is_title_given = _choose_title(store, item, parsed, request, old_text)
    return replace(
        parsed,
        warnings=(*parsed.warnings, *_warn_of_ignored_fields(version, parsed, request)),
        title=title,
        is_title_given=is_title_given,
        name=_name_after_edit(item, parsed),
        tags=clean_tags(request.tags) if request.tags is not None else _choose_tags(item, parsed, old_text),
        lang=parse_language(request.lang) or parsed.lang or item.lang,
        url=parsed.url or item.url,
        dated=version.record.dated if parsed.dated is None else parsed.dated,
    )


def _choose_tags(item: Item, parsed: ParsedContent, old_text: str | None) -> tuple[str, ...]:
    """Choose the tags for a new text. Front matter states them all, but hashtags only add to the rest."""
    if not parsed.tags:
        return item.tags
    if old_text is None or not set(parsed.tags) <= set(hashtags(parsed.text or "")):
        return parsed.tags
    return merge_tags(hashtags(old_text), [item.tags, parsed.tags])


def _name_after_edit(item: Item, parsed: ParsedContent) -> str | None:
    """Keep an item's file name, since any local file may supply the next version and its name is private."""
    if parsed.syntax == ORG and text_syntax(parsed.media_type, item.name) != ORG:
        # Only the suffix keeps the hidden parts of an Org text from its readers.
        return f"{Path(item.name or 'note').stem}.org"
    return item.name


def _warn_of_ignored_fields(
    version: StoredRecord, parsed: ParsedContent, request: EditRequest
) -> tuple[str, ...]:
    """Warn about the front matter fields that an edit ignores.

    For example, `title:` is ignored if the request gives a different title.
    """
    if request.text is None or parsed.media_type == "text/html":
        return ()
    is_overridden_by_field = {
        "title": request.title not in (None, parsed.stated_title),
        "tags": request.tags is not None and not set(parsed.tags) <= set(clean_tags(request.tags)),
        "lang": request.lang not in (None, parsed.lang),
        "kind": parsed.kind != (request.kind or version.record.kind) and not parsed.url,
    }
    return unsaved_field_warnings(
        request.text,
        overridden=[name for name, is_different in is_overridden_by_field.items() if is_different],
    )


def _parse_new_content(item: Item, request: EditRequest) -> ParsedContent:
    if request.path is not None:
        return capture_file(Path(request.path))
    if item.payload is not None and item.payload.type == "text/html":
        return capture_html(request.text or "", name=item.name or item.title)
    if item.payload is not None and item.name and text_syntax(item.payload.type, item.name) == ORG:
        return capture_plain(request.text or "", name=item.name, stem=item.title)
    parsed = capture_markdown(request.text or "", fallback_title=item.title, name=item.name)
    if item.payload is not None and item.payload.type == "text/plain":
        # Plain text has no headings.
        return replace(parsed, media_type="text/plain", heading=None)
    return parsed


def _choose_title(
    store: Store, item: Item, parsed: ParsedContent, request: EditRequest, old_text: str | None
) -> tuple[str, bool | None]:
    """Choose an item's title after an edit. Return the title and a flag.

    The flag is True if a person chose the title, and False if pkn generated the title. None means that the
    item keeps its previous flag.
    """
    has_new_content = request.path is not None or request.text is not None
    # An editor sends the title that it showed. A suggestion sends the title that pkn generated for it.
    is_from_editor = has_new_content and bool(request.shown or request.base)
    if request.title and not (is_from_editor and request.title == item.title):
        is_title_generated = (
            is_from_editor and not item.own_title and request.title == _generated_title(item, parsed)
        )
        return request.title, not is_title_generated
    if parsed.stated_title and not request.title:
        return parsed.stated_title, True
    if not has_new_content or item.own_title or item.url or parsed.text is None:
        return item.title, None
    # Usually the title stays either way, and the earlier text need not be read.
    if (generated_title := _generated_title(item, parsed)) == item.title:
        return item.title, None
    text = _stored_text(store, item) if old_text is None else old_text
    if text is None or not item.title:
        return item.title, None
    if item.payload is not None and item.payload.type == "text/html":
        is_title_generated = normalise_title(title_and_text(text)[0] or "") == item.title
    else:
        is_title_generated = is_derived_title(item.title, text)
    return generated_title if is_title_generated else item.title, None


def _generated_title(item: Item, parsed: ParsedContent) -> str:
    if parsed.heading:
        return parsed.heading
    if item.name and title_from_file_name(Path(item.name)) == item.title:
        # Readers see the file's name anyway, and an import would take it too.
        return item.title
    return update_derived_title(item.title, parsed.excerpt or parsed.text or "")


def _stored_text(store: Store, item: Item) -> str | None:
    payload = item.payload
    files = store.files
    if payload is None or payload.size > LARGE_FILE_BYTES or not is_text(payload):
        return None
    try:
        return store.read_blocking(lambda db: read_payload(db, files, payload)).decode(
            "utf-8", errors="replace"
        )
    except LookupError, OriginalChanged, BadManifest, BadChunk:
        return None


def _load_unchanged_content(store: Store, version: StoredRecord, item: Item, me: AuthorId) -> ParsedContent:
    """Load the stored content of `version`, for an edit that changes only the title or tags."""
    payload = item.payload
    files = store.files
    if payload is not None and not is_text(payload):
        # It may be a large file, so do not read it. The next version reuses its blocks.
        return ParsedContent(
            Kind(version.record.kind), item.title, payload.type, size=payload.size, name=item.name
        )
    data = b"" if payload is None else store.read_blocking(lambda db: read_payload(db, files, payload))
    media_type = payload.type if payload is not None else "text/plain"
    published_text = data.decode("utf-8", errors="replace")
    text = store.read_blocking(lambda db: restore_own_comments(db, files, version, published_text, me))
    data = data if text == published_text else text.encode()
    return ParsedContent(
        kind=Kind(version.record.kind),
        title=item.title,
        media_type=media_type,
        text=text,
        data=data if payload is not None else None,
        size=len(data),
        name=item.name,
        links=links_of(without_comments(text, text_syntax(media_type, item.name))),
    )
