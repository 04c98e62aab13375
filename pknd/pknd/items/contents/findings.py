"""Findings: the credentials and hidden content that readers would get with a text or file."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from enum import Enum, auto
from pathlib import Path

from pkn_protocol.mails import has_bcc_line, mail_type
from pkn_protocol.values import value_class
from pknd.formats.capture.fields.audience import GuessedLine
from pknd.formats.capture.files.unreadable import unreadable_error
from pknd.formats.capture.notes.unrendered import has_unrendered_words
from pknd.formats.capture.parsed_content import Credential, ParsedContent, fingerprint_of
from pknd.formats.capture.secrets.credentials import credentials_in_document, find_credentials
from pknd.formats.capture.secrets.files import find_secret_in_data, find_secret_in_file
from pknd.formats.hidden_content import Aside, HiddenContent
from pknd.formats.missing_text import PASSING_PROBLEMS, ExtractionProblem

_MAX_NAMED_SECRETS = 3
_OPAQUE_KINDS = (HiddenContent.RAW_DATA, HiddenContent.UNKNOWN_FORMAT, HiddenContent.UNREAD_PARTS)


class Concern(Enum):
    """How sure pkn is that the user would not want to share something."""

    CREDENTIAL = auto()
    """A key or token of a known form. It stops scripts too."""
    LABELLED = auto()
    """A value that a label calls secret. A person is asked, and a script is warned."""
    HIDDEN = auto()
    """Content that the author does not see. A person is asked, and a script is warned."""
    OPAQUE = auto()
    """A file that pkn cannot show. That is no news to a user who has named, attached or linked it."""
    GUESS = auto()
    """A line of prose that looks like a mark for private notes. A yes to all secrets does not cover it."""


@value_class
class Finding:
    """One thing to ask the user about. `key` is the same in each version that holds it."""

    concern: Concern
    key: str
    words: str  # They complete "it holds".
    kind: HiddenContent | Aside | None = None  # None for a secret.

    @property
    def is_secret(self) -> bool:
        return self.kind is None


UNCHECKED = Finding(Concern.HIDDEN, "unchecked", HiddenContent.UNREAD_PARTS, HiddenContent.UNREAD_PARTS)
"""This computer could not read a document. It may hold anything, so no earlier yes covers it."""
MAYBE_RESTRICTED = Finding(
    Concern.HIDDEN, "maybe-restricted", HiddenContent.MAYBE_RESTRICTED, HiddenContent.MAYBE_RESTRICTED
)
"""An export's page. It may have been restricted since the last export, so each change needs a yes."""
UNCOVERED_PICTURES = Finding(
    Concern.HIDDEN, "uncovered-pictures", HiddenContent.COVERED_PICTURES, HiddenContent.COVERED_PICTURES
)
"""A converted page that lacks its document's shapes. Each change may uncover more, and needs a yes."""
UNCLEANED = Finding(Concern.HIDDEN, "uncleaned", HiddenContent.UNCLEANED, HiddenContent.UNCLEANED)
"""A picture or video that cannot be cleaned. It does not count if the user wants to keep metadata."""


def findings_of_file(parsed: ParsedContent) -> tuple[Finding, ...]:
    """List what the reader of a file has found. A document must have been read."""
    findings = list(map(_from_credential, parsed.credentials))
    is_cut_short = parsed.problem in PASSING_PROBLEMS or parsed.problem is ExtractionProblem.TOO_LARGE
    for kind in parsed.unshown:
        is_unchecked = kind is HiddenContent.UNCHECKED_PAGES or (
            kind is HiddenContent.UNREAD_PARTS and is_cut_short
        )
        findings.append(replace(UNCHECKED, words=kind, kind=kind) if is_unchecked else _from_hidden(kind))
    if HiddenContent.BLIND_COPIES not in parsed.unshown:
        findings += _find_bcc_line(parsed.text or "")
    if parsed.is_from_mail:
        # The user has named only the mail, and may never have opened its files.
        return tuple(
            replace(finding, concern=Concern.HIDDEN) if finding.concern is Concern.OPAQUE else finding
            for finding in findings
        )
    return tuple(findings)


def findings_of_asides(asides: Iterable[Aside]) -> list[Finding]:
    return [Finding(Concern.HIDDEN, f"aside-{aside.name}", aside, aside) for aside in asides]


def findings_of_lines(lines: Iterable[GuessedLine]) -> list[Finding]:
    return [Finding(Concern.GUESS, fingerprint_of(f"line {line.text}"), str(line)) for line in lines]


def findings_of_content(content: ParsedContent, path: Path | None = None) -> list[Finding]:
    """List all findings in an item's content, which was read from `path` or else typed. Blocking.

    The hidden comments must have been taken out.
    """
    text = content.text or ""
    try:
        secret = find_secret_in_file(str(path), path.name) if path and path.is_file() else _secret_text(text)
    except OSError as error:
        raise unreadable_error(path or Path(), error) from error
    in_text = map(_from_credential, find_credentials(text, content.name or ""))
    findings = [*findings_of_file(content), *in_text, *findings_of_fields(content)]
    return distinct([*whole_secret(secret, text or content.data or str(content.size)), *findings])


def findings_of_fields(content: ParsedContent) -> list[Finding]:
    """List the credentials in an item's title, tags and address."""
    # A title that pkn made of the text may end in the middle of a value.
    is_from_text = content.title.removesuffix("…") in (content.text or "")
    fields = ("" if is_from_text else content.title, content.url or "", *content.tags)
    return list(map(_from_credential, credentials_in_document("\n".join(fields)))) if any(fields) else []


def findings_of_text(text: str, name: str = "") -> list[Finding]:
    """List the findings in a typed text, or in one that was taken from the file `name`."""
    findings = [*whole_secret(_secret_text(text), text), *map(_from_credential, find_credentials(text, name))]
    # A mail program pipes all of a mail, also into a comment.
    if mail_type(text.encode(errors="replace")) is not None:
        findings.append(_from_hidden(HiddenContent.MAIL_SOURCE))
    return findings + _find_bcc_line(text)


def find_unrendered(text: str, syntax: str | None) -> list[Finding]:
    return [_from_hidden(HiddenContent.UNRENDERED_TEXT)] if has_unrendered_words(text, syntax) else []


def whole_secret(kind: str | None, content: str | bytes) -> list[Finding]:
    """Make the finding for a content that is a secret as a whole, such as a wallet, if `kind` says so."""
    return [] if kind is None else [Finding(Concern.CREDENTIAL, fingerprint_of(content), kind)]


def distinct(findings: Iterable[Finding]) -> list[Finding]:
    by_key: dict[str, Finding] = {}
    for finding in findings:
        by_key.setdefault(finding.key, finding)
    return list(by_key.values())


def describe_findings(findings: Sequence[Finding]) -> str:
    """Name all hidden content and the first few secrets, such as "a GitHub token in line 8"."""
    hidden = [finding.words for finding in findings if not finding.is_secret]
    secrets = list(dict.fromkeys(finding.words for finding in findings if finding.is_secret))
    names = ", ".join([*hidden, *secrets[:_MAX_NAMED_SECRETS]])
    return f"{names} and more" if len(secrets) > _MAX_NAMED_SECRETS else names


def consent_token(findings: Iterable[Finding], subject: str = "") -> str:
    """Make the word by which a client agrees to exactly these findings."""
    return fingerprint_of(" ".join([subject, *sorted({finding.key for finding in findings})]))


def _find_bcc_line(text: str) -> list[Finding]:
    return [_from_hidden(HiddenContent.BCC_LINE)] if has_bcc_line(text) else []


def _secret_text(text: str) -> str | None:
    return find_secret_in_data("text.md", text.encode("utf-8", "replace"))


def _from_credential(credential: Credential) -> Finding:
    concern = Concern.CREDENTIAL if credential.is_certain else Concern.LABELLED
    return Finding(concern, credential.fingerprint, str(credential))


def _from_hidden(kind: HiddenContent) -> Finding:
    return Finding(Concern.OPAQUE if kind in _OPAQUE_KINDS else Concern.HIDDEN, kind.name, kind, kind)
