"""Reader of saved mails (RFC 5322), with their attached texts and documents."""

from __future__ import annotations

import io
from email import message_from_bytes
from email.headerregistry import HeaderRegistry
from email.message import Message
from email.policy import default
from typing import BinaryIO

from pkn_protocol.file_formats import document_format
from pkn_protocol.text.encodings import decode_html
from pknd.formats.capture.fields.dates import parse_date
from pknd.formats.capture.syntax.html import body_with_rows
from pknd.formats.hidden_content import HiddenContent
from pknd.formats.media.documents.extraction import Extraction, read_whole_file
from pknd.formats.missing_text import ExtractionProblem
from pknd.formats.table_marks import without_table_marks

# All headers are read as free text: the parser of addresses fails on some that people send.
_MAIL_PARSING_POLICY = default.clone(header_factory=HeaderRegistry(use_default_map=False))
_SHOWN_HEADERS = ("From", "To", "Cc")
_ENCRYPTED_TYPES = ("multipart/encrypted", "application/pkcs7-mime", "application/x-pkcs7-mime")


def read_mail(file: BinaryIO, extraction: Extraction) -> None:
    mail = message_from_bytes(
        read_whole_file(file).removeprefix(b"\xef\xbb\xbf").lstrip(), policy=_MAIL_PARSING_POLICY
    )
    extraction.title = extraction.title or " ".join(mail.get("Subject", "").split())
    extraction.offer_date(parse_date(mail.get("Date", "")))
    _add_part(mail, extraction)


def _add_part(part: Message, extraction: Extraction) -> None:
    extraction.add_text("\n".join(f"{name}: {part[name]}" for name in _SHOWN_HEADERS if part[name]))
    if (subject := " ".join(part.get("Subject", "").split())) != extraction.title:
        extraction.add_text(subject)
    if part["Bcc"]:
        extraction.hidden.add(HiddenContent.BLIND_COPIES)
    content_type = part.get_content_type()
    name = part.get_filename("")
    extraction.add_text(name and f"Attachment: {name}")
    if content_type in _ENCRYPTED_TYPES:
        extraction.problem = ExtractionProblem.ENCRYPTED
    elif part.is_multipart():
        parts = [subpart for subpart in part.get_payload() if isinstance(subpart, Message)]
        if content_type == "multipart/alternative":
            _add_best_alternative(parts, extraction)
            return
        for subpart in parts:
            _add_part(subpart, extraction)
    elif isinstance(data := part.get_payload(decode=True), bytes):
        if (document := document_format(content_type, name)) is not None:
            extraction.read_document(document, io.BytesIO(data))
        elif content_type.startswith(("text/", "multipart/")):
            text = decode_html(data, part.get_content_charset())
            extraction.add_text(
                body_with_rows(text) if content_type == "text/html" else without_table_marks(text)
            )
        elif not content_type.startswith(("image/", "audio/", "video/")) and "signature" not in content_type:
            extraction.hidden.add(HiddenContent.ATTACHED_FILES)


def _add_best_alternative(alternatives: list[Message], extraction: Extraction) -> None:
    """Add the text of one part of a `multipart/alternative` mail: the last part that has any text.

    The first part is often just a notice that the mail must be viewed as HTML.
    """
    line_count = len(extraction.lines)
    for alternative in sorted(alternatives, key=lambda part: part.get_content_type() != "text/calendar")[
        ::-1
    ]:
        if len(extraction.lines) == line_count:
            _add_part(alternative, extraction)
