"""Conversion of a mail to a page with its files. The page has only what a mail program shows."""

import re
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import quote

from pkn_protocol.amounts import count
from pkn_protocol.control.kinds import Kind
from pkn_protocol.file_formats import MAIL_TYPES, NOTE_SUFFIXES, suffix_of
from pkn_protocol.mails import (
    UNKNOWN_SENDER,
    has_several_mails,
    has_source_in_text,
    mail_type,
    make_sender,
    name_in_mail,
)
from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.values import value_class
from pknd.formats.capture.exports.archive_privacy import is_archive_or_export
from pknd.formats.capture.files.reading import capture_stored, stem_of_name
from pknd.formats.capture.parsed_content import LARGE_FILE_BYTES, CaptureError, ParsedContent
from pknd.formats.capture.secrets.credentials import credentials_in_document
from pknd.formats.capture.secrets.files import find_secret_in_data
from pknd.formats.capture.syntax.html_documents import escape_inert_text, markdown_of_document
from pknd.formats.capture.syntax.html_markdown import CONTROL_CHARS, Element, parsed_html
from pknd.formats.capture.syntax.links import links_of
from pknd.formats.capture.traces.changes import reader_of
from pknd.formats.capture.traces.removal import may_reveal_location, strip_camera_metadata
from pknd.formats.hidden_content import HiddenContent
from pknd.formats.media.facts import MAX_MAIL_FILES, PICTURE_TYPES, Facts
from pknd.formats.media.pages.converter import name_ending
from pknd.formats.media.reader import MediaReader
from pknd.formats.missing_text import PASSING_PROBLEMS, ExtractionProblem

_MAX_MAIL_BYTES = 64 * 1024 * 1024
_MAX_ATTACHED_MAILS = 100
_MAX_DEPTH = 8
"""Limit on mails that are attached to each other."""
_MAX_STEM_BYTES = 120
_NO_SUBJECT = "Mail without a subject"
_KEPT_ATTRIBUTES = ("colspan", "rowspan", "start", "role")
_PLAIN_TAGS = ("input", "video", "audio", "embed", "source", "details", "summary")
"""Elements that would become tasks, callouts or links to other files."""
_SAFE_SCHEME = lazy_pattern(r"(?i)https?://|mailto:")
_BARE_ADDRESS = lazy_pattern(r"(?i)\bhttps?://(?>[^\s<>\"()]|\([^\s<>\"()]*+\))*+")
_STRAY_PERCENT = lazy_pattern(r"%(?![0-9a-fA-F]{2})")
_UNSAFE_NAME_CHARS = lazy_pattern(r"[^\w .,()+-]+")


@value_class
class MailPage:
    """A mail as a page. Its text links to the `files` by their quoted names."""

    parsed: ParsedContent
    files: dict[str, bytes]


class UnreadableMail(CaptureError):
    """Error for a mail that no computer can turn into a page, such as an encrypted one."""


def convert_mail(media: MediaReader, mail: ParsedContent, *, with_files: bool = True) -> MailPage:
    """Convert a mail's file to a page, which keeps the file's limit on readers. Blocking.

    Raises:
        UnreadableMail: the mail can only be shared as a file.
        CaptureError: the file has several mails, or this computer cannot read it now.
        OSError: the file cannot be read.
    """
    if HiddenContent.FURTHER_MAILS in mail.hidden:
        advice = "save the one that you mean by itself; --kind file shares all, with their headers"
        raise CaptureError("not-captured", f"{mail.name} holds several mails", advice)
    if mail.size > _MAX_MAIL_BYTES:
        raise _unreadable(ExtractionProblem.TOO_LARGE)
    data = mail.path.read_bytes() if mail.data is None and mail.path else mail.data or b""
    converter = _MailConverter(media, with_files=with_files)
    facts, root = converter.read(mail.media_type, data, depth=0)
    text = markdown_of_document(root, is_inert=True) + "\n"
    content = text.encode("utf-8", "replace")
    if len(content) > LARGE_FILE_BYTES:
        raise CaptureError(
            "not-captured",
            f"{mail.name} cannot become a page: its text is too long to be edited",
            "publish a part of it; --kind file shares it whole, with its headers",
        )
    # The converter leaves out some places, such as a picture within code.
    links = links_of(text)
    files = {name: file for name, file in converter.files.items() if quote(name) in links}
    page = ParsedContent(
        Kind.PAGE,
        facts.title or _NO_SUBJECT,
        "text/markdown",
        text,
        data=content,
        size=len(content),
        name=f"{stem_of_name(mail.name or 'mail')}.md",
        tags=mail.tags,
        audience=mail.audience,
        audience_reason=mail.audience_reason,
        circle=mail.circle,
        dated=facts.dated,
        links=links,
        is_title_given=True,
        warnings=converter.describe(files),
        credentials=credentials_in_document(text),
        hidden=(HiddenContent.MAIL_SOURCE,) if has_source_in_text(data) else (),
        is_from_mail=True,
        is_converted=with_files,
        sender=make_sender(*facts.sender) if len(facts.sender) == 2 else make_sender(UNKNOWN_SENDER, ""),
    )
    return MailPage(page, files)


def mail_as_section(media: MediaReader, mail: ParsedContent, level: int) -> ParsedContent:
    """Convert a mail to Markdown without files, below its subject as a heading of this level. Blocking."""
    page = convert_mail(media, mail, with_files=False).parsed
    return replace(page, text=f"{'#' * level} {escape_inert_text(page.title)}\n\n{page.text}")


def capture_attachment(name: str, data: bytes) -> ParsedContent:
    """Parse one of a page's `files`. If it is a text, its fields, tags and links do nothing. Blocking."""
    parsed = capture_stored(name, "", data)
    return ParsedContent(
        Kind.FILE,
        name_in_mail(name),
        parsed.media_type,
        parsed.text,
        data=parsed.data,
        size=len(parsed.data or b""),
        name=name,
        hidden=parsed.hidden,
        credentials=parsed.credentials,
        is_from_mail=True,
        is_inert=True,
    )


class _MailConverter:
    """Converter of one mail, and of the mails that are attached to it. It does not trust their HTML."""

    def __init__(self, media: MediaReader, *, with_files: bool) -> None:
        self.files: dict[str, bytes] = {}
        self._media = media
        self._with_files = with_files
        self._left_out: dict[str, None] = {}
        self._lost_pictures = 0
        self._mail_count = 0

    def read(self, media_type: str, data: bytes, depth: int) -> tuple[Facts, Element]:
        facts, files = self._media.read_mail(media_type, reader_of(data), len(data))
        if facts.problem in PASSING_PROBLEMS:
            reason = facts.library_failure or facts.problem
            raise CaptureError("not-captured", f"the mail cannot become a page now: {reason}", "try again")
        root = parsed_html(CONTROL_CHARS.sub(" ", facts.html))
        if facts.problem is not None or root is None:
            raise _unreadable(facts.problem or ExtractionProblem.DAMAGED)
        self._lost_pictures += facts.lost_pictures or 0
        self._left_out |= {
            f'"{name}" is not attached: a page cannot take it': None for name in facts.left_out
        }
        by_address = {
            f"cid:{number}": file for number, file in enumerate(zip(facts.pictures, files, strict=True))
        }
        for element in root.xpath(".//*"):
            address = element.get("href") or element.get("src") or element.get("data") or ""
            _clear_attributes(element)
            if address in by_address:
                self._place_file(element, *by_address[address], depth)
            elif element.tag == "a" and _SAFE_SCHEME.match(address):
                element.set("href", _quoted(address))
        _link_bare_addresses(root)
        return facts, root

    def describe(self, files: dict[str, bytes]) -> tuple[str, ...]:
        """Tell the publisher what the readers get, and what stays back."""
        notes = ["readers get the mail as a page, without the original"]
        if not self._with_files:
            notes = ["the mail's text is taken without its hidden headers"]
        if files:
            notes.append("they also get " + ", ".join(f'"{name_in_mail(name)}"' for name in files))
        if self._lost_pictures:
            notes.append(f"it lacks {count(self._lost_pictures, 'picture')} that may track the reader")
        return (*notes, *self._left_out)

    def _place_file(self, element: Element, name: str, data: bytes, depth: int) -> None:
        """Turn a picture, a link or an attachment's place into one that leads to the page's file."""
        name = CONTROL_CHARS.sub("", name)
        if (media_type := mail_type(data, name)) is not None:
            reason = self._place_mail(element, media_type, data, depth + 1)
        elif (reason := self._find_reason_to_stay(name, data)) is None:
            data = strip_camera_metadata(data)
            file_name = _unique_name(name, data)
            self.files[file_name] = data
            _link_to_file(element, name, quote(file_name))
        if reason is not None:
            self._left_out[f'"{name}" is not attached: {reason}'] = None
            if element.tag != "a":
                element.tag = "em"
                element.text = f"Not attached: {name}"

    def _place_mail(self, element: Element, media_type: str, data: bytes, depth: int) -> str | None:
        """Quote an attached mail in the page. Return the reason if it stays back."""
        self._mail_count += 1
        if depth > _MAX_DEPTH or self._mail_count > _MAX_ATTACHED_MAILS:
            return "the page has too many mails"
        if has_several_mails(data):
            return "it holds several mails"
        try:
            facts, root = self.read(media_type, data, depth)
        except UnreadableMail as error:
            return error.message
        element.tag = "blockquote"
        if facts.title:
            element.append(subject := element.makeelement("h3"))
            subject.text = CONTROL_CHARS.sub(" ", facts.title)
        element.append(root)
        return None

    def _find_reason_to_stay(self, name: str, data: bytes) -> str | None:
        if not self._with_files:
            return "only the mail's text goes along"
        if secret := find_secret_in_data(name, data):
            return f"it holds {secret}"
        if may_reveal_location(reader_of(data), len(data)):
            return "pkn cannot take the location out of its format"
        if len(self.files) >= MAX_MAIL_FILES:
            return "the page has too many files"
        with TemporaryDirectory(prefix="pkn-upload-") as folder:
            path = Path(folder, _unique_name(name, data))
            path.write_bytes(data)
            return "an archive may hold private files" if is_archive_or_export(path) else None


def is_mail_file(parsed: ParsedContent) -> bool:
    """Tell whether a content is a mail in its original form."""
    return parsed.media_type in MAIL_TYPES


def _unreadable(problem: ExtractionProblem) -> UnreadableMail:
    return UnreadableMail("not-captured", f"the mail cannot become a page, because {problem}")


def _clear_attributes(element: Element) -> None:
    for name in element.keys():  # noqa: SIM118 - an element iterates over its children
        if name not in _KEPT_ATTRIBUTES:
            del element.attrib[name]
    if element.tag in _PLAIN_TAGS:
        element.tag = "div" if element.tag in ("details", "summary") else "span"


def _link_to_file(element: Element, name: str, href: str) -> None:
    if element.tag == "a":
        element.set("href", href)
    elif suffix_of(name) in PICTURE_TYPES:
        element.tag = "img"
        # The mail's own description would reach readers unseen.
        element.attrib.update({"src": href, "alt": name.replace("|", " ")})
    else:
        element.tag = "a"
        element.set("href", href)
        element.text = name


def _link_bare_addresses(root: Element) -> None:
    """Make a link of each web address in the text, since escaping its signs would break it."""
    for text in root.xpath(
        "//text()[contains(., '://')][not(ancestor::a or ancestor::pre or ancestor::code)]"
    ):
        owner = text.getparent()
        links = []
        gaps = []
        end = 0
        for match in _BARE_ADDRESS.finditer(text):
            address = match[0].rstrip(".,;:!?'*]")
            links.append(owner.makeelement("a", href=_quoted(address)))
            links[-1].text = CONTROL_CHARS.sub("", address)
            gaps.append(CONTROL_CHARS.sub(" ", text[end : match.start()]))
            end = match.start() + len(address)
        gaps.append(CONTROL_CHARS.sub(" ", text[end:]))
        setattr(owner, "tail" if text.is_tail else "text", None)
        for link, gap in reversed(list(zip(links, gaps[1:], strict=True))):
            link.tail = gap
            if text.is_tail:
                owner.addnext(link)
            else:
                owner.insert(0, link)
        setattr(owner, "tail" if text.is_tail else "text", gaps[0])


def _quoted(address: str) -> str:
    """Encode all signs of an address that mean something in a page's text."""
    return quote(
        _STRAY_PERCENT.sub("%25", re.sub(r"[\r\n\t]", "", address)), safe="%/:?#@!&+,;=~", errors="replace"
    )


def _unique_name(name: str, data: bytes) -> str:
    """Name a file by its content too, since many mails have an "image001.png"."""
    suffix = suffix_of(name) if re.fullmatch(r"\.[a-z0-9]{1,10}", suffix_of(name)) else ""
    stem = _UNSAFE_NAME_CHARS.sub("-", name[: len(name) - len(suffix)]).strip(" .-") or "file"
    stem = stem.encode()[:_MAX_STEM_BYTES].decode(errors="ignore")
    if suffix in NOTE_SUFFIXES and suffix not in (".txt", ".html", ".htm"):
        suffix += ".txt"  # A note would not move or go with its page.
    return stem + name_ending(data, suffix)
