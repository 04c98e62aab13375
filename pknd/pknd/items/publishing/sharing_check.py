"""The check that the publisher runs on all that other people get: the rules on inputs, then the findings."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import NoReturn

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Comment, Share
from pkn_protocol.records.suggestions import unpack_patch
from pkn_system import presence
from pknd.base.errors import DomainError
from pknd.formats.capture.fields.audience import describe_guess
from pknd.formats.capture.files.reading import capture_file, format_path
from pknd.formats.capture.parsed_content import ParsedContent, fingerprint_of
from pknd.formats.hidden_content import describe_asides
from pknd.formats.media.reader import MediaReader
from pknd.items.contents.findings import (
    UNCLEANED,
    Concern,
    Finding,
    consent_token,
    describe_findings,
    distinct,
    find_unrendered,
    findings_of_content,
    findings_of_fields,
    findings_of_lines,
    findings_of_text,
)
from pknd.items.contents.hidden_comments import strip_hidden_comments
from pknd.items.contents.media_texts import add_media_metadata
from pknd.items.contents.payloads import retains_location
from pknd.items.contents.saved_files import SavedFilesCache
from pknd.items.contents.stored_findings import (
    agreed_keys,
    agreed_lines,
    asides_of_version,
    findings_of_version,
    words_of_remark,
)
from pknd.items.publishing.consent import ConsentMissing, current_consent
from pknd.items.publishing.input_rules import RULES, Outgoing, check_mail
from pknd.items.publishing.inputs import WHOLE_TEXT_FIELD, Input
from pknd.items.publishing.origins import ContentOrigin
from pknd.items.publishing.uploads import is_uploaded
from pknd.items.publishing.version_drafts import UnsignedVersion
from pknd.items.publishing.write_checks import UnsignedRecord
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.sources.source_files import source_at

_TEXT = "the text"
_SECRET_ADVICE = "take that out, or replace most of an example with xxxx"  # noqa: S105
_KNOWN_ORIGINS = (ContentOrigin.MERGED, ContentOrigin.REPEATED, ContentOrigin.ERASED)
"""The readers have had these words."""


def has_own_words(draft: UnsignedRecord) -> bool:
    """Tell whether a record has words of the user, rather than relayed or recognised ones."""
    body = draft.body
    is_relayed = isinstance(body, Comment) and (body.speaker is not None or body.status is not None)
    is_exempt = is_relayed or draft.readers_of is not None
    return draft.origin is ContentOrigin.TYPED and not is_exempt and bool(words_of_remark(body))


def gives_new_words(versions: Iterable[UnsignedVersion], others: Iterable[UnsignedRecord]) -> bool:
    """Tell whether a commit gives other people anything. Taking something from them does not count."""
    return any(
        draft.audience != PRIVATE and draft.origin not in _KNOWN_ORIGINS and not draft.is_move_notice
        for draft in versions
    ) or any(
        draft.audience != PRIVATE and (has_own_words(draft) or isinstance(draft.body, Share))
        for draft in others
    )


class SharingCheck:
    """Check of content against the request's consent. Its methods block, and raise `ConsentMissing`."""

    def __init__(
        self,
        env: Environment,
        reader: MediaReader,
        people: Callable[[], PeopleView],
        keeps_metadata: Callable[[], bool],
    ) -> None:
        self._keeps_metadata = keeps_metadata
        self._env = env
        self._people = people
        self._make_outgoing = partial(Outgoing, env.store, SavedFilesCache())
        self._reader = reader

    def check_version(self, draft: UnsignedVersion, content: ParsedContent) -> None:
        """Check a new item or version. `content` is what its readers get, with a document's text."""
        outgoing = self._make_outgoing(
            self._people(),
            draft.audience,
            content.text or "",
            draft.item,
            draft,
            keeps_metadata=not draft.cleans_photos,
        )
        if draft.is_typed:
            self._apply_rules(outgoing, draft.read_from)
        elif draft.origin not in _KNOWN_ORIGINS:
            check_mail(Input(WHOLE_TEXT_FIELD), outgoing)
        if draft.origin not in (ContentOrigin.TYPED, ContentOrigin.PREPARED) or draft.audience == PRIVATE:
            return
        path = draft.read_from
        subject = _TEXT
        if path is not None:
            subject = f'"{content.name}"' if draft.is_attached or is_uploaded(path) else format_path(path)
        elif content.is_from_mail:
            subject = f'{"the attachment" if draft.is_attached else "the mail"} "{content.title}"'
        findings = self.find_new_guesses(content, draft.item)
        if not current_consent().covers_all:
            findings += self._find_new_in_draft(draft, content)
        self.require_consent(subject, findings, draft.audience)
        for line in describe_asides([(subject, content.asides)]):
            current_consent().warnings.append(line)

    def _apply_rules(self, outgoing: Outgoing, own_file: Path | None = None) -> None:
        """Hold each input of the request, and the record's own file, against each rule."""
        consent = current_consent()
        inputs = [given for given in consent.inputs if given.path is None or presence.is_file(given.path)]
        if own_file is not None and all(given.path != own_file for given in inputs):
            inputs.append(Input(WHOLE_TEXT_FIELD, path=own_file))
        # A private record gets no readers, but a mail's source would still tag it and attach files.
        rules = (check_mail,) if outgoing.audience == PRIVATE else RULES
        for given in inputs or [Input(WHOLE_TEXT_FIELD)]:
            for objection in filter(None, (rule(given, outgoing) for rule in rules)):
                readers = self._env.store.read_blocking(outgoing.describe_readers)
                message = f"{objection.problem}, and it would go to {readers}"
                token = fingerprint_of(f"{message} {given.text}")
                if not consent.covers_all and token not in consent.tokens:
                    consent.refusal = ConsentMissing(message, token, advice=objection.advice)
                    raise consent.refusal

    def find_new_guesses(self, content: ParsedContent, item: Cid | None) -> list[Finding]:
        """List the overruled lines of a text that the readers of its item do not have yet."""
        if not content.overruled_lines:
            return []
        store = self._env.store
        agreed = store.read_blocking(lambda db: agreed_lines(db, store.files, item))
        return findings_of_lines(line for line in content.overruled_lines if line not in agreed)

    def _find_new_in_draft(self, draft: UnsignedVersion, content: ParsedContent) -> list[Finding]:
        path = draft.read_from
        findings = (
            findings_of_fields(content) if draft.same_content_as else findings_of_content(content, path)
        )
        if path is None and draft.link_base_path is not None:
            # An edit that attaches pictures has turned its file into a text.
            findings = distinct([*findings, *find_unrendered(content.text or "", content.syntax)])
        if not (draft.keep_metadata or self._keeps_metadata()) and retains_location(content):
            findings.append(UNCLEANED)
        earlier = [*draft.replaces, *([draft.base.id] if draft.base and draft.item else [])]
        return self.select_new(findings, draft.item, earlier)

    def check_remark(self, draft: UnsignedRecord) -> None:
        """Check a comment, tags or a share's note. A comment may quote what its page holds."""
        body = draft.body
        audience = draft.audience or PUBLIC
        item = draft.item if isinstance(body, Comment) else None
        words = words_of_remark(body)
        patch = unpack_patch(body.patch) if isinstance(body, Comment) and body.patch else None
        added_lines = [line[1:] for line in patch.diff.split("\n") if line.startswith("+")] if patch else []
        all_words = "\n".join([words, *added_lines])
        self._apply_rules(
            self._make_outgoing(
                self._people(), audience, all_words, item, keeps_metadata=self._keeps_metadata()
            )
        )
        if audience != PRIVATE and not current_consent().covers_all:
            findings = self.select_new(findings_of_text(words), item, draft.replaces)
            self.require_consent(_TEXT, findings, audience)

    def check_text(self, text: str, audience: str) -> None:
        """Check the user's own part of a write that is otherwise exempt."""
        self._apply_rules(self._make_outgoing(self._people(), audience, text))
        self.require_consent(_TEXT, findings_of_text(text), audience)

    def find_in_version(self, version: StoredRecord) -> list[Finding]:
        store = self._env.store
        findings = store.read_blocking(lambda db: findings_of_version(db, store.files, self._reader, version))
        return [finding for finding in findings if finding != UNCLEANED or not self._keeps_metadata()]

    def foresee_findings(self, findings: Iterable[Finding], path: Path) -> list[Finding]:
        """Turn an item's findings into those that it will have when its file is published again."""
        content, _ = strip_hidden_comments(add_media_metadata(capture_file(path), self._reader))
        in_file = findings_of_content(content, path) + find_unrendered(content.text or "", content.syntax)
        if not self._keeps_metadata() and retains_location(content):
            in_file.append(UNCLEANED)
        last_version = self._env.store.read_blocking(
            lambda db: get_record(db, source.record) if (source := source_at(db, path)) else None
        )
        outdated = {finding.key for finding in self.find_in_version(last_version)} if last_version else ()
        return in_file + [finding for finding in findings if finding.key not in outdated]

    def describe_stored_asides(self, versions: Iterable[StoredRecord]) -> tuple[str, ...]:
        """Say in one line which stored documents have speaker's notes or comments, if any has."""
        store = self._env.store
        return store.read_blocking(
            lambda db: describe_asides(
                [
                    (
                        f'"{body_of(version.record).title}"',
                        asides_of_version(db, store.files, self._reader, version),
                    )
                    for version in versions
                ]
            )
        )

    def select_new(
        self, findings: Sequence[Finding], item: Cid | None, earlier: Iterable[Cid] = ()
    ) -> list[Finding]:
        """Leave out the findings that an item's readers have already, in it or in the `earlier` records."""
        findings = [finding for finding in findings if finding.concern is not Concern.OPAQUE]
        if not findings or not (item or earlier):
            return findings
        store = self._env.store
        agreed = store.read_blocking(lambda db: agreed_keys(db, store.files, self._reader, item, earlier))
        return [finding for finding in findings if finding.key not in agreed]

    def require_consent(
        self, subject: str, findings: Sequence[Finding], audience: str, item: Cid | None = None
    ) -> None:
        """Refuse findings that lack a yes. With `item`, the yes outlasts a change of the subject's name."""
        consent = current_consent()
        findings = [finding for finding in findings if _needs_consent(finding)]
        token = consent_token(findings, f"{item.hex() if item else subject} {audience}")
        if not findings or audience == PRIVATE or token in consent.tokens:
            return
        quotes = [finding.words for finding in findings if finding.concern is Concern.GUESS]
        words = describe_findings([finding for finding in findings if finding.concern is not Concern.GUESS])
        readers = {PUBLIC: "everybody", TRUSTED: "the people you trust"}.get(audience, "other people")
        if quotes:
            opening = f"{subject} holds {words}, and {readers} could read it;" if words else f"{subject}:"
            _refuse_guess(f"{opening} {describe_guess(quotes)}", token)
        message = f"{subject} holds {words}, and {readers} could read it"
        consent.refusal = ConsentMissing(message, token, advice=_SECRET_ADVICE)
        raise consent.refusal


def _needs_consent(finding: Finding) -> bool:
    consent = current_consent()
    if finding.concern is Concern.GUESS:
        return not consent.reads_as_prose
    return finding.concern is not Concern.OPAQUE and not consent.covers_all


def _refuse_guess(message: str, token: str) -> NoReturn:
    consent = current_consent()
    if not consent.can_ask:
        raise DomainError(ErrorCode.CONFLICT, message, NextStep(Step.READ_AS_PROSE))
    consent.refusal = ConsentMissing(message, token, Step.READ_AS_PROSE)
    raise consent.refusal
