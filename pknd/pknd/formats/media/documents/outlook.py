"""Reader of Outlook's `.msg` files, which it turns into ordinary mails."""

from __future__ import annotations

import io
from base64 import b64encode, encodebytes
from contextlib import suppress
from email.message import Message
from email.utils import format_datetime
from typing import BinaryIO

from compressed_rtf import decompress
from olefile import OleFileIO
from oxmsg.domain import constants as ids
from oxmsg.domain.encodings import encoding_from_codepage
from oxmsg.domain.model import ATTACH_HDR_OFFSET, MSG_HDR_OFFSET, RECIP_HDR_OFFSET
from oxmsg.properties import Properties
from oxmsg.storage import Storage

from pkn_protocol.file_formats import MAIL
from pkn_protocol.text.encodings import decode_html
from pknd.formats.hidden_content import HiddenContent
from pknd.formats.media.documents.extraction import Extraction, UnreadableDocument, read_whole_file
from pknd.formats.media.documents.mail import add_mail
from pknd.formats.media.mails.parts import parse_mail
from pknd.formats.media.mails.rtf_bodies import html_in_rtf
from pknd.formats.missing_text import ExtractionProblem

_EMBEDDED_MAIL = "__substg1.0_3701000D"
_EMBEDDED_HDR_OFFSET = 24
_PID_SENT_REPRESENTING_SMTP_ADDRESS = 0x5D02
_FIELD_BY_RECIPIENT_TYPE = {1: "To", 2: "Cc", 3: "Bcc"}
_BOUNDARY = b"=_part"


def read_outlook_mail(file: BinaryIO, extraction: Extraction) -> None:
    extraction.hidden.add(HiddenContent.MAIL_SOURCE)
    add_mail(parse_outlook_mail(read_whole_file(file)), extraction)


def parse_outlook_mail(data: bytes) -> Message:
    with OleFileIO(io.BytesIO(data)) as container:
        storage = Storage.from_ole(container)
    return parse_mail(_as_mime(_Object(storage, MSG_HDR_OFFSET)))


class _Object:
    """A message, recipient or attachment. The library's own texts fail at a single bad character."""

    def __init__(self, storage: Storage, offset: int, charset: str | None = None) -> None:
        self.storage = storage
        self.properties = Properties(storage, offset)
        self.charset = charset or self.find_charset(ids.PID_MESSAGE_CODEPAGE)

    def find_charset(self, property_id: int) -> str | None:
        with suppress(Exception):  # The library has an error of its own for each unknown code page.
            return encoding_from_codepage(self.properties.int_prop_value(property_id) or 0)
        return None

    def data(self, property_id: int, property_type: int = ids.PTYP_BINARY) -> bytes:
        with suppress(KeyError):
            return self.storage.property_stream_bytes(property_id, property_type)
        return b""

    def text(self, *property_ids: int) -> str:
        """Return the first of these texts that is not empty."""
        for property_id in property_ids:
            text = self.data(property_id, ids.PTYP_STRING).decode("utf-16-le", "replace")
            text = text or decode_html(self.data(property_id, ids.PTYP_STRING8).rstrip(b"\0"), self.charset)
            if text := text.rstrip("\0"):
                return text
        return ""


def _as_mime(message: _Object) -> bytes:
    """Write the fields that a mail program shows, the text and the attachments."""
    sender = _person(
        message.text(ids.PID_SENT_REPRESENTING_NAME, ids.PID_SENDER_NAME),
        message.text(
            _PID_SENT_REPRESENTING_SMTP_ADDRESS, ids.PID_SENDER_SMTP_ADDRESS, ids.PID_SENDER_EMAIL_ADDRESS
        ),
    )
    fields = [f"Subject: {_encoded(message.text(ids.PID_SUBJECT))}"]
    if sender:
        fields.append(f"From: {sender}")
    date = message.properties.date_prop_value(ids.PID_CLIENT_SUBMIT_TIME)
    if date := date or message.properties.date_prop_value(ids.PID_MESSAGE_DELIVERY_TIME):
        fields.append(f"Date: {format_datetime(date)}")
    people: dict[str, list[str]] = {}
    for storage in message.storage.iter_recipient_storages():
        recipient = _Object(storage, RECIP_HDR_OFFSET, message.charset)
        # A recipient of an unknown type may be a blind one.
        name = _FIELD_BY_RECIPIENT_TYPE.get(
            recipient.properties.int_prop_value(ids.PID_RECIPIENT_TYPE) or 0, "Bcc"
        )
        address = recipient.text(ids.PID_SMTP_ADDRESS, ids.PID_EMAIL_ADDRESS)
        people.setdefault(name, []).append(_person(recipient.text(ids.PID_DISPLAY_NAME), address))
    fields += [f"{name}: {', '.join(entries)}" for name, entries in people.items()]
    attachments = [
        _Object(storage, ATTACH_HDR_OFFSET, message.charset)
        for storage in message.storage.iter_attachment_storages()
    ]
    head = "\n".join(fields).encode() + b"\n"
    if ".smime" in message.text(ids.PID_MESSAGE_CLASS).lower() and len(attachments) == 1:
        return head + _secured_content(attachments[0])
    parts = [_body(message), *map(_attachment, attachments)]
    body = b"".join(b"\n--" + _BOUNDARY + b"\n" + part for part in parts) + b"\n--" + _BOUNDARY + b"--\n"
    return head + b'Content-Type: multipart/mixed; boundary="' + _BOUNDARY + b'"\n' + body


def _secured_content(attachment: _Object) -> bytes:
    """Write the signed or encrypted content of a mail, which Outlook keeps as its only attachment."""
    data = attachment.data(ids.PID_ATTACH_DATA_BINARY)
    is_signed = attachment.text(ids.PID_ATTACH_MIME_TAG).lower().startswith("multipart/signed")
    return data if is_signed else _part("application/pkcs7-mime", data)


def _body(message: _Object) -> bytes:
    charset = message.find_charset(ids.PID_INTERNET_CODEPAGE)
    html = decode_html(message.data(ids.PID_HTML).rstrip(b"\0"), charset) or message.text(ids.PID_HTML)
    if not html and (rtf := message.data(ids.PID_RTF_COMPRESSED)):
        with suppress(Exception):  # The library raises this very class. The plain text remains.
            html = html_in_rtf(decompress(rtf))
    if html:
        return _part("text/html; charset=utf-8", html.encode(errors="replace"))
    text = message.text(ids.PID_BODY)
    if not text and message.data(ids.PID_RTF_COMPRESSED) and not message.data(ids.PID_BODY, ids.PTYP_STRING):
        raise UnreadableDocument(ExtractionProblem.FORMAT)
    return _part("text/plain; charset=utf-8", text.encode(errors="replace"))


def _attachment(attachment: _Object) -> bytes:
    name = attachment.text(ids.PID_ATTACH_LONG_FILENAME, ids.PID_ATTACH_FILENAME, ids.PID_DISPLAY_NAME)
    fields = f'Content-Disposition: attachment; filename="{_encoded(name)}"\n'
    for storage in attachment.storage.storages:
        if storage.name == _EMBEDDED_MAIL and any(s.name.startswith("__properties") for s in storage.streams):
            return _part(MAIL, _as_mime(_Object(storage, _EMBEDDED_HDR_OFFSET, attachment.charset)), fields)
    if content_id := "".join(attachment.text(ids.PID_ATTACH_CONTENT_ID).split()):
        fields += f"Content-ID: <{content_id}>\n"
    content_type = "".join(attachment.text(ids.PID_ATTACH_MIME_TAG).split())
    if not content_type or content_type.startswith("multipart/"):
        content_type = "application/octet-stream"
    return _part(content_type, attachment.data(ids.PID_ATTACH_DATA_BINARY), fields)


def _part(content_type: str, data: bytes, fields: str = "") -> bytes:
    head = f"{fields}Content-Type: {content_type}\nContent-Transfer-Encoding: base64\n\n"
    return head.encode(errors="replace") + encodebytes(data)


def _person(name: str, address: str) -> str:
    # Exchange names its own people by paths such as "/O=FIRM/CN=…".
    if "@" not in address:
        return _encoded(name)
    return f"{_encoded(name)} <{''.join(address.split())}>"


def _encoded(text: str) -> str:
    return f"=?utf-8?b?{b64encode(text[:700].encode(errors='replace')).decode()}?=" if text else ""
