"""The first reading of each file of an import, which adds it to the scan.

A file is matched to its earlier item at once, since its content may not stay in memory.
"""

import sqlite3
from collections import deque
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.steps import Notice
from pkn_protocol.control.work import FailedFile, FileNote
from pkn_protocol.file_formats import document_format
from pkn_protocol.records.ids import Cid
from pknd.base.errors import DomainError
from pknd.formats.capture.exports.archive_privacy import is_kept_private
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.media_types import OCTET_STREAM
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.unreadable import find_read_error, unreadable_error
from pknd.formats.capture.notes.drawings import is_canvas, shown_files
from pknd.formats.capture.notes.titles import is_generic_title
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.media.pages.mails import is_mail_file
from pknd.importing.held_back.barred_items import check_barred_item
from pknd.importing.held_back.guessed_notes import GuessCheck, SettledGuess
from pknd.importing.held_back.merge_conflicts import find_merge_conflict
from pknd.importing.job import ImportJob
from pknd.importing.limits import AtMost, Cause, Skip, keep_as_shared
from pknd.importing.mails import SHARED_ALREADY, STAYS_FILE, MailCheck
from pknd.importing.matching.bookmark_merges import UNMERGED_BOOKMARK, prepare_merge
from pknd.importing.matching.source_matcher import SourceMatcher
from pknd.importing.round_trip.own_exports import DELETED_REASON, ListedFile, ReadFile, SeparateCopy
from pknd.importing.round_trip.unpacked_exports import (
    SHARED_EARLY_NOTICE,
    UnconvertedNotionFiles,
    find_parts_shared_early,
    match_converted_notion_file,
)
from pknd.importing.scan import ImportScan, ScannedFile, describe_failure
from pknd.items.contents.fingerprints import FingerprintIndex
from pknd.items.contents.saved_files import SavedFiles
from pknd.items.links.file_names import mention_keys
from pknd.items.links.targets import (
    aliases_of,
    hash_names,
    hrefs_of,
    private_hrefs,
)
from pknd.items.links.titles import name_in_link
from pknd.items.publishing.attachments import MARKUP_SUFFIXES
from pknd.items.publishing.drafts import content_warnings
from pknd.items.publishing.uploads import embedded_names, is_uploaded
from pknd.items.sources.file_matcher import MAY_BE_RENAMED
from pknd.items.sources.files import digest_of_file, snapshot_file
from pknd.items.sources.planning import AudienceRules, find_requested_copy
from pknd.social.trust.audiences import choose_audience, clamp_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.items.audience_changes import is_withdrawn
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import get_record
from pknd.storage.store.settings import OLD_RULES_UNTIL
from pknd.storage.store.sources.source_files import (
    Source,
    SourceFile,
    audience_of_source,
    has_sources,
    retracted_fingerprints,
    source_at,
    trashed_sources,
    was_any_retracted,
    was_retracted,
)
from pknd.storage.store.sources.standalone import is_standalone
from pknd.storage.store.sources.uploads import withdrawn_items_outside

RETRACTED = Skip(Cause.RETRACTED, DELETED_REASON)
_WITHDRAWN = Skip(
    Cause.WITHDRAWN,
    "a page with its name and title was moved to other readers; share that one to undo the move",
)
_NEW_MARKS_REASON = "it was shared with parts that pkn now holds back"


class FileScanner:
    """Reader of the files of one import. All methods block."""

    def __init__(self, db: sqlite3.Connection, job: ImportJob, scan: ImportScan) -> None:
        request = job.request
        self.matcher = SourceMatcher(db, job, scan)
        self.new_chars = 0
        """Length of all new or changed texts that were read."""
        self.new_texts: list[ParsedContent] = []
        """Those of these texts whose analysis has not begun."""
        self._job = job
        self._scan = scan
        self._guesses = GuessCheck(db, job, scan)
        self._saved_files = SavedFiles(db)
        self._mails = MailCheck(job)
        self._shared_mails: dict[Path, Cid] = {}
        """The mails whose readers have the same file already, with its item."""
        self._saved_mails: dict[Path, str | None] = {}
        """For each converted mail, the widest audience if pkn itself has saved its file."""
        self._unconverted_notion_files = UnconvertedNotionFiles(db, scan.converted)
        self._retracted: FingerprintIndex[bool] | None = None
        if not request.again and was_any_retracted(db):
            self._retracted = FingerprintIndex((text, True) for text in retracted_fingerprints(db))
        self._trashed_sources = {
            source.path: replace(source, gone=state_of(db, source.item).trash.time)
            for source in (trashed_sources(db) if request.again else ())
            if not source.gone
        }
        """The files that the user wants again. Their items leave the trash as those of returning files do."""
        self._withdrawn: Collection[tuple[str | None, str]] = ()
        """The (file name, title) of each item that an upload must not give back to its earlier readers."""
        if request.audience and request.audience != PRIVATE and scan.is_upload:
            self._withdrawn = withdrawn_items_outside(db, request.audience)
        self._may_have_conflicts = frozenset(job.selection.allowed if job.selection else ())
        """Files that the user has agreed to publish even with the marks of a merge conflict."""
        self._shared_early: set[Path] = set()
        """Files of exports that went out before their export was recognised."""
        self._interned_rules: dict[AudienceRules, AudienceRules] = {}
        """One shared instance of each distinct `AudienceRules`, since most files have equal rules."""

    @property
    def skips_retracted(self) -> bool:
        """Whether the user has retracted files, and does not want them imported again."""
        return self._retracted is not None

    def read(self, db: sqlite3.Connection, files: BlockFiles, paths: Iterable[Path]) -> None:
        """Read a batch of files, and add them to the scan."""
        self._read_files(db, files, paths, {})

    def read_parts_shared_early(
        self, db: sqlite3.Connection, files: BlockFiles, left_out: Iterable[FoundFile]
    ) -> None:
        """Add the unchanged files of a followed folder that now prove to be parts of an export.

        They become private, and pkn asks what becomes of their shared items.
        """
        left_out_paths = {file.path for file in left_out}
        for folder in self._scan.named_paths:
            self._shared_early.update(
                find_parts_shared_early(db, self._scan.converted, folder, left_out_paths)
            )
        if self._shared_early:
            self._shared_early.difference_update(map(Path, self._scan.name_index.paths))
            self.read(db, files, sorted(self._shared_early))

    def reread(self, db: sqlite3.Connection, files: BlockFiles, numbers: Iterable[int]) -> None:
        """Read files again, now that it is known where they have moved from."""
        number_by_path = {self._scan.path(number): number for number in numbers}
        for number in number_by_path.values():
            self._scan.postpone(number)
            self._scan.items.pop(number, None)
            self._scan.written_links.hidden.pop(number, None)
        self._read_files(db, files, number_by_path, number_by_path)

    def apply_new_choices(self, db: sqlite3.Connection) -> None:
        """Correct the files' audience rules, now that renamed folders have their choices."""
        for number, scanned in self._scan.files.items():
            if not scanned.is_own_export:
                requested, keeps_existing = self._request_for(db, scanned.source, self._scan.path(number))
                rules = replace(scanned.rules, requested=requested, keeps_existing=keeps_existing)
                self._scan.put(replace(scanned, rules=self._interned_rules.setdefault(rules, rules)))

    def _read_files(
        self, db: sqlite3.Connection, files: BlockFiles, paths: Iterable[Path], numbers: Mapping[Path, int]
    ) -> None:
        scan = self._scan
        has_any_source = has_sources(db)
        pending_paths = deque(paths)
        while pending_paths:
            path = pending_paths.popleft()
            if (
                scan.sites.is_unused_scaffolding(path)
                and source_at(db, scan.converted.stable_path(path)) is None
            ):
                scan.sites.unlinked_scaffolding.add(path)
                continue
            if path not in numbers and scan.sites.check_repeated_read(path):
                continue
            number = numbers[path] if path in numbers else scan.name_index.add(str(path))
            try:
                parsed = scan.parse_file(path)
                choose_audience(None, parsed.audience, scan.default_audience)
                stable_path = scan.converted.stable_path(path)
                file = snapshot_file(stable_path, parsed, aliases_of(parsed))
                hrefs = hrefs_of(parsed)
                file = replace(file, mentions=b"".join(hash_names(mention_keys(hrefs))))
                pending_paths += scan.sites.find_linked_extras(path, hrefs) if hrefs else ()
                read = ReadFile(path, file, parsed, source_at(db, stable_path) if has_any_source else None)
                exported = self._recognise_exported(db, files, read)
                if is_mail_file(parsed) and not isinstance(exported, ListedFile):
                    pending_paths += self._convert_mail(db, read)
                    read = replace(read, parsed=scan.parse_file(path))
                    hrefs = hrefs_of(read.parsed)
            except (DomainError, OSError) as error:
                problem = unreadable_error(path, error) if isinstance(error, OSError) else error
                scan.failed.append(describe_failure(path, problem))
                scan.written_links.record_read_error(path, find_read_error(error, path))
                continue
            scan.name_index.set_aliases(number, file.names)
            if conflict := self._find_conflict(db, files, read):
                scan.written_links.conflicted_notes.add(path)
                scan.failed.append(FailedFile(format_path(path), conflict))
            elif isinstance(exported, ListedFile):
                self._add_listed_file(number, read, exported)
            else:
                self._add_file(db, files, number, read, exported, has_any_source=has_any_source)
            if hrefs and number in scan.files:
                scan.written_links.visible[number] = hrefs
                if names := _embedded_documents(read.parsed.text or "", hrefs):
                    scan.written_links.embedded[number] = names

    def _convert_mail(self, db: sqlite3.Connection, read: ReadFile) -> list[Path]:
        """Convert a mail if it is to get readers. Return the paths of its attachments."""
        scan = self._scan
        if read.path in scan.team_files.reimported or scan.converted.conversions.has_tried(read.path):
            return []
        source = read.stored_source
        if source is None and not is_uploaded(read.file.path):
            source = self.matcher.find_source(db, read.file)
        rules = self._audience_rules_for(db, read.parsed, source, read.path)
        audience, _ = rules.decide(None if source is None else audience_of_source(db, source))
        if not self._mails.needs_page(db, read, source, audience):
            return []
        if source is None and (item := self._mails.find_shared_file(db, read.parsed, audience)):
            self._shared_mails[read.path] = item
            return []
        self._saved_mails[read.path] = rules.saved_from
        return scan.converted.conversions.convert_mail(
            self._job.env, self._job.publisher.media, read.path, read.file
        )

    def _add_file(
        self,
        db: sqlite3.Connection,
        files: BlockFiles,
        number: int,
        read: ReadFile,
        copy: SeparateCopy | None,
        *,
        has_any_source: bool,
    ) -> None:
        scan = self._scan
        source, export_match = self.matcher.match(db, files, read, has_any_source=has_any_source)
        source = source or self._trashed_sources.get(read.file.path)
        if copy is not None:
            # Its readers are limited, so the readers that the user names choose no other item for it.
            source = None if source is None or source.item == copy.protected_item else source
        elif source is not None and scan.requested_audience and read.file.path in scan.named_paths:
            source = self._choose_copy(db, read, source)
        if source is not None and is_mail_file(read.parsed):
            source = self._mails.keep_as_shared(db, read, source)
        guess = self._settle_guess(db, read, source)
        parsed = guess.parsed
        read = replace(read, parsed=parsed)
        rules = self._audience_rules_for(db, parsed, source, read.path)
        if source is not None and scan.converted.exports and read.path not in scan.team_files.by_path:
            source = prepare_merge(db, files, source, read.file, parsed, rules)
            if source is None:
                scan.converted.omissions.add(UNMERGED_BOOKMARK, parsed.title)
                return
        old_audience = None if source is None else audience_of_source(db, source)
        predates_rules = _predates_rules(db, read, source, old_audience)
        needs_link = (
            parsed.audience is None
            and read.path not in scan.named_paths
            and scan.converted.needs_link(read.path)
        )
        is_attachment = needs_link or self._may_be_attachment(read)
        if is_attachment and source is not None:
            is_attachment = not export_match and not is_standalone(db, source.item)
        notices = content_warnings(parsed)
        scanned = ScannedFile(
            number,
            read.file,
            parsed.size,
            rules if copy is None else _limit_to_copy(rules, copy),
            source,
            read.stored_source,
            old_audience,
            notices=notices,
            is_attachment=is_attachment,
            needs_link=needs_link,
            predates_rules=predates_rules,
            stays_file=parsed.kind == "file",
            is_drawing=parsed.is_drawing or is_canvas(read.path.name),
            has_omissions=bool(parsed.omissions),
            has_text=parsed.text is not None,
            is_blank=parsed.text is not None and not parsed.text.strip(),
            export_match=export_match,
            stated_audience=parsed.audience,
            is_private_in_doubt=parsed.is_private_in_doubt,
            open_guess=guess.open_guess,
            overruled_lines=parsed.overruled_lines,
            agreed_keys=guess.agreed_keys,
            is_separate_copy=copy is not None,
            is_document=_is_document(parsed),
            findings=scan.list_findings(read.path, parsed, is_exported=export_match is not None),
            asides=parsed.asides,
        )
        for kind, name in parsed.omissions:
            scan.converted.omissions.add(kind, name or read.path.name)
        if source is None:
            limit = self._check_maybe_renamed(read)
            old_audience = None if limit is None else limit.audience
        else:
            self.matcher.matched_paths.update(() if source.gone else [source.path])
            scan.items[number] = source.item
            scanned, limit = self._check_earlier_rules(db, scanned, read, source)
        scan.put(scanned)
        limits = (
            limit,
            guess.wait,
            self._check_retracted(db, scanned, read),
            self._check_return(db, scanned),
            check_barred_item(db, self._job, scan, scanned),
        )
        scan.add_limits((number, found) for found in limits if found)
        if source is None and read.path in self._shared_mails:
            scan.items[number] = self._shared_mails[read.path]
            scan.add_limits([(number, SHARED_ALREADY)])
        elif is_mail_file(parsed) and not parsed.stays_whole:
            scan.add_limits([(number, STAYS_FILE)])
        if shown_hrefs := shown_files(read.path, parsed.text or "", is_drawing=parsed.is_drawing):
            scan.written_links.shown[number] = shown_hrefs
        if hidden_hrefs := private_hrefs(parsed, old_audience):
            scan.written_links.hidden[number] = hidden_hrefs
        if scanned.is_changed:
            scan.content_cache.put(number, parsed)
        if scanned.is_changed and parsed.text:
            self.new_chars += len(parsed.text)
            self.new_texts.append(parsed)

    def _choose_copy(self, db: sqlite3.Connection, read: ReadFile, source: Source) -> Source:
        """Prefer the item that the requested readers have of a named file."""
        path = read.file.path
        if self._job.unmoved_paths is not None or path in self.matcher.assigned:
            return source
        copy = find_requested_copy(db, source, self._audience_rules_for(db, read.parsed, source, read.path))
        if copy is not None:
            self.matcher.resumed_paths.add(path)
        return copy or source

    def _settle_guess(self, db: sqlite3.Connection, read: ReadFile, source: Source | None) -> SettledGuess:
        if read.parsed.guess is None:
            return SettledGuess(read.parsed)
        rules = self._audience_rules_for(db, self._guesses.read_as_prose(read.parsed), source, read.path)
        old_audience = None if source is None else audience_of_source(db, source)
        return self._guesses.settle(db, read.file.path, read.parsed, source, old_audience, rules)

    def _check_retracted(self, db: sqlite3.Connection, scanned: ScannedFile, read: ReadFile) -> Skip | None:
        parsed = read.parsed
        if scanned.export_match:
            return RETRACTED if scanned.source is None else None
        is_namesake = (parsed.name, parsed.title) in self._withdrawn
        if self._withdrawn and is_generic_title(parsed.title):
            # Its item may have its folder's name.
            is_namesake = any(name == parsed.name for name, _ in self._withdrawn)
        if is_namesake and (is_uploaded(read.file.path) or read.path in self._scan.team_files.by_path):
            return _WITHDRAWN
        if scanned.source is not None or self._retracted is None:
            return None
        is_retracted = _was_retracted(db, read.file, parsed) or any(self._retracted.find_matches(parsed.text))
        return RETRACTED if is_retracted else None

    def _check_return(self, db: sqlite3.Connection, scanned: ScannedFile) -> AtMost | None:
        """Keep an item from the readers that its folder has lost while the item was in the trash."""
        source = scanned.source
        if source is None or not source.gone or not state_of(db, source.item).is_hidden_from_readers:
            return None
        for choice in filter(None, map(self._scan.find_choice, (source.path, scanned.file.path))):
            is_wider = widens_audience(choice.audience, scanned.old_audience or PRIVATE, self._scan.people)
            if is_wider and choice.time >= source.gone:
                return AtMost(Cause.HISTORY, "its folder has fewer readers than when it was deleted", PRIVATE)
        return None

    def _may_be_attachment(self, read: ReadFile) -> bool:
        parsed = read.parsed
        is_note = _is_markup(parsed) and not self._scan.converted.conversions.is_document(read.path)
        return (parsed.audience is None or is_kept_private(parsed)) and not is_note

    def _check_maybe_renamed(self, read: ReadFile) -> AtMost | None:
        if read.parsed.audience is None and read.file.path in self.matcher.lookalikes:
            return AtMost(Cause.HISTORY, MAY_BE_RENAMED, PRIVATE)
        return None

    def _check_earlier_rules(
        self, db: sqlite3.Connection, scanned: ScannedFile, read: ReadFile, source: Source
    ) -> tuple[ScannedFile, AtMost | None]:
        """Leave an unchanged file as it is if it was shared against today's rules. It is named once."""
        parsed = read.parsed
        audience = scanned.old_audience
        if read.path in self._shared_early:
            self._scan.notes.append(FileNote(format_path(read.path), SHARED_EARLY_NOTICE))
        elif audience and is_kept_private(parsed) and not scanned.is_changed:
            # The user may have shared this very archive. It keeps its readers, and gets no others.
            notice = None
            is_chosen = read.path not in self._scan.named_paths and is_standalone(db, source.item)
            if audience != PRIVATE and not is_chosen:
                notice = f"{scanned.rules.reason}; publish the file by itself to keep it shared"
            return scanned, AtMost(Cause.HISTORY, scanned.rules.reason, audience, notice)
        elif audience and scanned.predates_rules and parsed.has_new_marks:
            if parsed.audience is not None and widens_audience(parsed.audience, audience):
                return scanned, None  # The mark counts, and the user is asked about the shared item.
            # Only pkn has changed, and a new version would not take the old one back.
            source = replace(source, file=replace(source.file, digest=scanned.file.digest))
            return replace(scanned, source=source), keep_as_shared(
                scanned.rules, audience, Cause.HISTORY, _NEW_MARKS_REASON
            )
        return scanned, None

    def _recognise_exported(
        self, db: sqlite3.Connection, files: BlockFiles, read: ReadFile
    ) -> ListedFile | SeparateCopy | None:
        if self._scan.own_exports is None or read.path in self._scan.team_files.by_path:
            return None
        exported = self._scan.own_exports.recognise(db, files, read)
        if exported is not None or self._job.request.again:
            return exported
        if listed := self._unconverted_notion_files.match(db, read):
            return listed
        return match_converted_notion_file(db, self._scan.converted, read)

    def _add_listed_file(self, number: int, read: ReadFile, listed: ListedFile) -> None:
        """Add an exported file that stands for an item. The item keeps its readers, whatever is requested."""
        source = listed.match.source
        rules = AudienceRules(listed.audience, people=self._scan.people)
        self._scan.files[number] = ScannedFile(
            number,
            read.file,
            read.parsed.size,
            self._interned_rules.setdefault(rules, rules),
            source,
            read.stored_source,
            old_audience=None if source is None else listed.audience,
            notices=content_warnings(read.parsed),
            stays_file=read.parsed.kind == "file",
            export_match=listed.match,
            is_own_export=True,
            stated_audience=read.parsed.audience,
            findings=self._scan.list_findings(read.path, read.parsed, is_exported=True),
            is_document=_is_document(read.parsed),
        )
        if hidden_hrefs := private_hrefs(read.parsed, listed.audience):
            self._scan.written_links.hidden[number] = hidden_hrefs
        if listed.notice is not None:
            self._scan.notes.append(FileNote(format_path(read.file.path), listed.notice))
        if source is not None:
            self.matcher.matched_paths.add(source.path)
            self._scan.items[number] = source.item
        else:
            self._scan.add_limits([(number, RETRACTED)])

    def _find_conflict(self, db: sqlite3.Connection, files: BlockFiles, read: ReadFile) -> Notice | None:
        if not self._job.is_followed or read.path in self._may_have_conflicts:
            return None
        source = self.matcher.find_source(db, read.file)
        return find_merge_conflict(db, files, read.path, read.file, read.parsed, source, self._scan.people)

    def _audience_rules_for(
        self, db: sqlite3.Connection, parsed: ParsedContent, source: Source | None, path: Path
    ) -> AudienceRules:
        scan = self._scan
        requested, keeps_existing = self._request_for(db, source, path)
        if parsed.audience is not None and self._may_state_audience(db, parsed.audience, source, path):
            requested = None
        rules = AudienceRules(
            scan.default_audience,
            requested,
            parsed.audience,
            parsed.audience_reason,
            keeps_existing=keeps_existing,
            saved_from=None
            if path in self._scan.team_files.by_path
            else self._saved_mails.get(path) or self._saved_files.audience_limit(db, parsed, source),
            may_widen=self._scan.may_widen,
            people=self._scan.people,
        )
        return self._interned_rules.setdefault(rules, rules)

    def _may_state_audience(
        self, db: sqlite3.Connection, stated: str, source: Source | None, path: Path
    ) -> bool:
        """Tell whether the audience that a file states counts without a limit from its folder."""
        scan = self._scan
        if scan.requested_audience is not None:
            return False
        if source is not None and audience_of_source(db, source) == stated:
            return True
        if (choice := scan.find_choice(path)) is not None:
            return choice.is_default
        return source is not None or path in scan.named_paths

    def _request_for(
        self, db: sqlite3.Connection, source: Source | None, path: Path
    ) -> tuple[str | None, bool]:
        """Return the audience that the user asks for a file, and whether its item keeps its own audience."""
        scan = self._scan
        requested = scan.requested_audience
        if self._job.unmoved_paths is not None:
            return requested, path in self._job.unmoved_paths
        chosen = scan.chosen_audience(path)
        if source is None:
            return chosen or requested, scan.keeps_audience
        is_narrowed = path not in scan.named_paths and is_withdrawn(db, source.item)
        if chosen is None and not is_narrowed:
            return requested, scan.keeps_audience
        old_audience = audience_of_source(db, source) or PRIVATE
        # A choice is about new files. It takes no readers from an item that the user has shared by hand.
        if chosen is not None and not widens_audience(chosen, old_audience, scan.people):
            return chosen, True
        # The usual command for a whole folder must not undo a move to fewer readers.
        is_widened = widens_audience(old_audience, requested or PRIVATE, scan.people)
        return requested, scan.keeps_audience or is_widened


def _predates_rules(
    db: sqlite3.Connection, read: ReadFile, source: Source | None, audience: str | None
) -> bool:
    """Tell whether a release up to 0.9 shared this very file, although a later rule applies to it."""
    parsed = read.parsed
    if source is None or audience in (None, PRIVATE) or not (parsed.has_new_marks or parsed.credentials):
        return False
    is_unchanged = source.digest == read.file.digest
    if is_unchanged and is_kept_private(parsed):
        return False
    version = get_record(db, source.record)
    is_same_file = is_unchanged or (source.file.content == read.file.content is not None)
    return version is not None and is_same_file and version.record.time <= (OLD_RULES_UNTIL.get(db) or 0)


def _limit_to_copy(rules: AudienceRules, copy: SeparateCopy) -> AudienceRules:
    limit = clamp_audience(copy.audience, [rules.saved_from or copy.audience])
    return replace(rules, saved_from=limit, saved_reason=copy.reason)


def _is_document(parsed: ParsedContent) -> bool:
    return parsed.text is None and document_format(parsed.media_type, parsed.name) is not None


def _embedded_documents(text: str, hrefs: Iterable[str]) -> list[str]:
    """List the names that a text embeds, unless it links to no document, which saves the search."""
    may_embed = "![" in text and any(document_format(OCTET_STREAM, name_in_link(href)) for href in hrefs)
    return embedded_names(text) if may_embed else []


def _is_markup(parsed: ParsedContent) -> bool:
    """Tell whether a file is a note, which never becomes an attachment, even if another note links to it."""
    name = (parsed.name or "").lower()
    return not parsed.is_drawing and (parsed.media_type == "text/markdown" or name.endswith(MARKUP_SUFFIXES))


def _was_retracted(db: sqlite3.Connection, file: SourceFile, parsed: ParsedContent) -> bool:
    if was_retracted(db, file):
        return True
    if not parsed.media_type.startswith(("image/", "audio/")):
        return False
    # Earlier releases took a JPEG named .png for plain bytes, and the type is a part of the digest.
    try:
        digest = digest_of_file(file.path, replace(parsed, media_type=OCTET_STREAM))
    except OSError:
        return False  # The import reports a file that has gone.
    return was_retracted(db, replace(file, digest=digest))
