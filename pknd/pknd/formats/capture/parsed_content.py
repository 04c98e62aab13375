"""Result of parsing a file or text, from which an item is made."""

from dataclasses import field, replace
from hashlib import blake2b
from pathlib import Path
from sys import getsizeof

from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.steps import NoticeCode
from pkn_protocol.mails import Sender
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.audience import PRIVATE, Guess, GuessedLine
from pknd.formats.capture.fields.lines import FENCES
from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.syntax.org import text_syntax
from pknd.formats.hidden_content import Aside, HiddenContent, in_order
from pknd.formats.missing_text import PASSING_PROBLEMS, ExtractionProblem, describe_missing_text

# Text beyond this is stored whole but not read for the sketch: a sketch holds 1,024 stems at most, and the
# first 4 MiB are enough to fill it.
MAX_ANALYSED_BYTES = 4 * 1024 * 1024
# Finding its tags and hidden comments needs several copies of a note in memory.
MAX_NOTE_BYTES = 128 * 1024 * 1024
# A file above this size is not read into memory, but copied block by block when it is published.
LARGE_FILE_BYTES = 1024 * 1024
_FIELDS_BYTES = 2048
"""Estimated memory for the small fields of a parsed file, such as its title, tags and links."""
_UNREAD_PROBLEMS = PASSING_PROBLEMS | {
    ExtractionProblem.ENCRYPTED,
    ExtractionProblem.DAMAGED,
    ExtractionProblem.TOO_LARGE,
}


class CaptureError(DomainError):
    """Error for a file or text that cannot be read as an item."""


def fingerprint_of(value: str | bytes) -> str:
    data = value.encode("utf-8", "replace") if isinstance(value, str) else value
    return blake2b(data, digest_size=8).hexdigest()


@value_class
class Credential:
    """A key, token or password in a text. Its value is never kept, so that no message can quote it."""

    kind: str  # "a GitHub token"
    line: int | None = None  # From 1. A document such as a PDF has no lines.
    fingerprint: str = ""  # Tells whether another version has the same value.
    is_certain: bool = True  # It has a known form. Otherwise only a label says that it is secret.

    def __str__(self) -> str:
        return self.kind if self.line is None else f"{self.kind} in line {self.line}"


@value_class
class ParsedContent:
    """Parsed content and metadata of one file or text, ready to be published."""

    kind: Kind
    title: str
    media_type: str
    text: str | None = None  # The words to index for search.
    excerpt: str | None = None  # Source of the excerpt, if that is not `text`.
    data: bytes | None = None  # The content, unless it is in the file `path` or there is none.
    path: Path | None = None
    is_temporary: bool = False  # The file is known by its bytes, since its time means nothing.
    size: int = 0
    name: str | None = None
    tags: tuple[str, ...] = ()
    lang: str | None = None
    audience: str | None = None  # The widest audience that the text itself allows.
    dated: int | None = None
    """Date that the content states for itself, in ms since 1970."""
    duration_ms: int | None = None
    url: str | None = None
    links: tuple[str, ...] = ()  # As written in the text.
    front_matter: str = field(default="", compare=False)  # As written.
    properties: str = field(default="", compare=False)  # Its further fields, as YAML. No reader gets them.
    stated_title: str | None = None  # The title in the front matter.
    is_title_given: bool | None = None  # By a person. None: as in the version before.
    is_kind_given: bool = field(default=False, compare=False)  # By a person, so a note stays one in a team.
    heading: str | None = None
    exported_id: str | None = None  # The item's id in the front matter of a file that `pkn export` wrote.
    is_drawing: bool = False  # A drawing that is saved as Markdown. Notes embed it like a picture.
    aliases: tuple[str, ...] = ()  # Other names by which notes link to it.
    audience_reason: str = ""  # Explains `audience` to the user.
    guess: Guess | None = None  # Set if only lines of prose make `audience` private.
    overruled_lines: tuple[GuessedLine, ...] = ()
    """The lines of an overruled guess. Readers get the text only if the user has agreed to them."""
    warnings: tuple[str, ...] = field(default=())
    circle: str | None = None  # A circle or person named as audience. It is private until they are found.
    problem: ExtractionProblem | None = None  # Why a document's text could not be extracted, or only in part.
    hidden_links: tuple[str, ...] = ()
    """Link targets that occur only in hidden comments (`%%…%%` or `<!-- … -->`).

    The fields `text` and `data` still contain those comments.
    """
    omissions: tuple[tuple[OmissionKind, str], ...] = ()
    """Content that was skipped or could not be converted, for the import's final report.

    Each entry has the kind of omission and the name of what was lost. For an empty name, the report shows the
    file's name.
    """

    hidden: tuple[HiddenContent, ...] = ()
    """The content that the file's reader found and does not show."""
    asides: tuple[Aside, ...] = ()
    credentials: tuple[Credential, ...] = ()
    """The keys, tokens and passwords that readers of the file would get."""
    heading_lines: tuple[int, ...] = ()
    """The numbers of the lines of a document's `text` that are headings."""
    has_new_marks: bool = False
    """Whether the file holds something back by a mark that releases up to 0.9.0 did not know."""
    is_from_mail: bool = False
    """Whether it is a mail's page or one of its files, which the user may never have opened."""
    sender: Sender | None = None
    """For a mail's page, the sender whom the mail names."""
    is_inert: bool = False
    """Whether no link in its text leads to an item."""
    is_converted: bool = field(default=False, compare=False)
    """Whether the content was made from its file, whose bytes no attachment has either."""
    stays_whole: bool = False
    """Whether readers may get it in its original form although it is a mail or a mailbox."""
    file_digests: tuple[bytes, bytes | None] | None = None
    """For a mail's page, the digests of its file and of that file's content, by which the file is known."""

    def kept_private(self, reason: str) -> ParsedContent:
        """Return a copy that is private, whatever its text says and whatever the user overrules."""
        return replace(self, audience=PRIVATE, audience_reason=reason, circle=None, guess=None)

    def estimate_size(self) -> int:
        """Estimate the memory that the content takes, in bytes."""
        return _FIELDS_BYTES + sum(
            map(getsizeof, (self.text, self.excerpt, self.data, self.front_matter, self.properties))
        )

    @property
    def stays_private(self) -> bool:
        """Whether the text is private even after a circle or person that it names has been found."""
        return self.audience == PRIVATE and self.circle is None

    @property
    def is_private_in_doubt(self) -> bool:
        """Whether only a guess or an unreadable field makes the text private."""
        is_unreadable = NoticeCode.UNKNOWN_AUDIENCE.matches(self.audience_reason)
        return is_unreadable or self.guess is not None or self.circle is not None

    @property
    def syntax(self) -> str | None:
        return text_syntax(self.media_type, self.name)

    @property
    def unshown(self) -> tuple[HiddenContent, ...]:
        """All that readers would get with the file although pkn does not show it.

        For a document such as a PDF, this is complete only after its text has been extracted.
        """
        if self.problem in _UNREAD_PROBLEMS:
            return in_order({*self.hidden, HiddenContent.UNREAD_PARTS})
        return self.hidden

    @property
    def missing_text(self) -> str | None:
        """A message that says why a document's text could not be extracted in full, or None."""
        return describe_missing_text(self.problem, in_part=bool(self.text))


def first_line(text: str, *, strip: str = "") -> str:
    """Return a text's first line with content, or "". Blank lines and lines such as `---` are skipped.

    `strip` has characters to remove from both ends of the line, such as "#".
    """
    lines = (line.strip().strip(strip + " ") for line in text.splitlines())
    # Blank lines and the `---` around front matter are no content.
    return next((line for line in lines if line and line not in FENCES), "")
