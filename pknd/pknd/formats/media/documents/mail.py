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
from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.capture.syntax.html import body_text
from pknd.formats.media.documents.extraction import Extraction, whole
from pknd.formats.missing_text import Problem

# All headers are read as free text: the parser of addresses fails on some that people send.
_POLICY = default.clone(header_factory=HeaderRegistry(use_default_map=False))
_SHOWN_HEADERS = ("From", "To", "Cc")
_ENCRYPTED = ("multipart/encrypted", "application/pkcs7-mime", "application/x-pkcs7-mime")


def read_mail(file: BinaryIO, found: Extraction) -> None:
    mail = message_from_bytes(whole(file).removeprefix(b"\xef\xbb\xbf").lstrip(), policy=_POLICY)
    found.title = found.title or " ".join(mail.get("Subject", "").split())
    found.offer_date(moment_of(mail.get("Date", "")))
    _add_part(mail, found)


def _add_part(part: Message, found: Extraction) -> None:
    found.add("\n".join(f"{name}: {part[name]}" for name in _SHOWN_HEADERS if part[name]))
    if (subject := " ".join(part.get("Subject", "").split())) != found.title:
        found.add(subject)
    kind, name = part.get_content_type(), part.get_filename("")
    found.add(name and f"Attachment: {name}")
    if kind in _ENCRYPTED:
        found.problem = Problem.ENCRYPTED
    elif part.is_multipart():
        parts = [one for one in part.get_payload() if isinstance(one, Message)]
        if kind == "multipart/alternative":
            _add_richest(parts, found)
            return
        for one in parts:
            _add_part(one, found)
    elif isinstance(data := part.get_payload(decode=True), bytes):
        if (document := document_format(kind, name)) is not None:
            found.read(document, io.BytesIO(data))
        elif kind.startswith(("text/", "multipart/")):
            text = decode_html(data, part.get_content_charset())
            found.add(body_text(text) if kind == "text/html" else text)


def _add_richest(alternatives: list[Message], found: Extraction) -> None:
    """Add the last alternative that has text. The first may only say that the mail needs HTML."""
    before = len(found.lines)
    for one in sorted(alternatives, key=lambda one: one.get_content_type() != "text/calendar")[::-1]:
        if len(found.lines) == before:
            _add_part(one, found)
