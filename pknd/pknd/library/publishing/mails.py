"""The rule that a mail gets readers only as a page. The publisher applies it to all that it signs."""

from __future__ import annotations

import sqlite3
from dataclasses import replace
from urllib.parse import quote

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.file_formats import MAIL_TYPES
from pkn_protocol.mails import mail_type
from pkn_protocol.pages.history import body_of
from pkn_protocol.search.believed import document_of
from pknd.base.errors import DomainError
from pknd.formats.capture.files.media_types import HEAD_BYTES
from pknd.formats.capture.files.reading import capture_stored
from pknd.formats.media.pages.mails import MailPage, capture_attachment, is_mail_file, mail_as_section
from pknd.formats.media.reader import MediaReader
from pknd.library.publishing.origins import ContentOrigin
from pknd.library.publishing.version_drafts import UnsignedVersion
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.items.other_writers import OtherWriters
from pknd.storage.store.records.items.states import current_version
from pknd.storage.store.records.lookup import StoredRecord
from pknd.storage.store.store import Store

_KNOWN_ORIGINS = (ContentOrigin.MERGED, ContentOrigin.REPEATED, ContentOrigin.ERASED)
"""The readers have had these words."""


def refuse_mail_file(store: Store, draft: UnsignedVersion) -> None:
    """Raise DomainError if a version would give readers a mail in its original form. Blocking."""
    parsed = draft.parsed
    if draft.audience == PRIVATE or draft.origin in _KNOWN_ORIGINS or draft.same_content_as:
        return
    if parsed.stays_whole or not (is_mail_file(parsed) or mail_type(parsed.data or b"", parsed.name or "")):
        return
    item = draft.item
    if item and store.read_blocking(lambda db: is_stored_mail(db, store.files, current_version(db, item))):
        return
    raise DomainError(
        ErrorCode.CONFLICT,
        "this is the source of a mail, with headers and parts that its readers are not meant to get",
        "publish the mail by itself, which makes a page of it, or copy only its text",
    )


def is_stored_mail(db: sqlite3.Connection, files: BlockFiles, version: StoredRecord | None) -> bool:
    """Tell whether a version is a mail in its original form. Earlier releases took many for notes."""
    if version is None:
        return False
    if (document := document_of(version.record)) is not None:
        return document.media_type in MAIL_TYPES
    head = read_text(db, files, version, max_bytes=HEAD_BYTES) or ""
    return mail_type(head.encode(errors="replace"), body_of(version.record).name or "") is not None


def convert_addition(media: MediaReader, text: str) -> tuple[str, tuple[str, ...]]:
    """Convert a text that is added to a shared note, if it is a mail. Also return any warnings. Blocking."""
    data = text.encode(errors="replace")
    if mail_type(data) is None:
        return text, ()
    section = mail_as_section(media, capture_stored("", "", data), level=2)
    return section.text or "", section.warnings


def with_mail_files(draft: UnsignedVersion, page: MailPage) -> UnsignedVersion:
    """Give the draft of a mail's page its files, which are signed and stored with it. Blocking."""
    files = {quote(name): capture_attachment(name, data) for name, data in page.files.items()}
    # A page is never deleted with a note that links to it, so it has to be listed.
    return replace(draft, files=files, is_attached=False, other_writers=OtherWriters(has_unknown=True))
