"""Resolution of an import's links, which gives each attachment the readers of the notes that embed it."""

import sqlite3
from collections.abc import Collection, Container, Iterable, Sequence
from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.work import FailedFile
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.unreadable import unreadable_error
from pknd.formats.capture.omissions import OmissionKind
from pknd.importing.limits import Cause, ShownBy, Verdict
from pknd.importing.other_programs.sites import SCAFFOLDING
from pknd.importing.scan import ImportScan, ScannedFile, describe_failure
from pknd.importing.structure.outside_notes import find_published_embeds, links_in_left_out_notes
from pknd.items.links.targets import (
    item_id_in_link,
)
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.sources.gone_files import gone_below, select_live
from pknd.storage.store.sources.source_files import (
    Source,
    imported_items_linking_to,
    sources_below,
)

_PLAIN_TEXT_SUFFIX = ".txt"
_UNLINKED_FILE_OMISSION = OmissionKind(
    "file of an export that no page links",
    "files of an export that no page links",
    "kept private",
    "you can share each by itself",
)


class LinkResolver:
    """Resolver of the links of one import. The public methods block, and are called in their order here."""

    def __init__(self, scan: ImportScan) -> None:
        self._scan = scan
        self._links = scan.written_links
        self._attachments_awaiting_merge: dict[int, Path] = {}
        """For each attachment that waits for a note with a merge conflict, the path of that note."""
        self._shown_files: set[int] = set()
        """The files that a canvas or drawing shows without a link."""
        self._ignored_paths: set[Path] = set()
        self._outside_embedder_audiences: dict[int, set[str]] = {}
        self._limits: dict[int, ShownBy] = {}

    def add_left_out(self, left_out: Sequence[FoundFile]) -> None:
        """Limit the audience of the attachments that a skipped or failed note embeds. Blocking.

        Each such note counts as a private note.
        """
        if not any(scanned.is_attachment for scanned in self._scan.files.values()):
            return
        self._ignored_paths = {file.path for file in left_out if file.remember_as and not file.is_held_back}
        for found_file in left_out:
            self._links.record_read_error(found_file.path, found_file.cause)
        for path, href in links_in_left_out_notes(
            left_out, [Path(file.path) for file in self._scan.failed], self._links.read_errors
        ):
            number = self._scan.name_index.find(href, str(path))
            if number in self._scan.files and self._scan.files[number].is_attachment:
                self._add_outside_audience(number, PRIVATE)
                if path in self._links.conflicted_notes:
                    self._attachments_awaiting_merge[number] = path

    def add_published(
        self,
        db: sqlite3.Connection,
        files: BlockFiles,
        matched_paths: Container[Path],
        missing: Sequence[Source],
    ) -> None:
        """Add the files that were published from the same folders before, but are not part of this import.

        The imported files may link to these earlier files, or be embedded in them. `matched_paths`
        has the stored paths of the files that are part of this import. No link leads to a `missing` or gone
        file, but such a note limits the readers of its pictures as long as its item is outside the trash.
        """
        has_attachments = any(scanned.is_attachment for scanned in self._scan.files.values())
        if not self._links.visible and not has_attachments:
            return
        missing_paths = {source.path for source in missing}
        published_sources = [
            root_source
            for root in self._scan.roots
            for root_source in sources_below(db, root)
            if root_source.path not in matched_paths and root_source.path not in missing_paths
        ]
        for source in published_sources:
            number = self._scan.name_index.add(str(source.path))
            self._scan.name_index.set_aliases(number, source.file.names)
            self._scan.items[number] = source.item
        if self._scan.own_exports is not None and self._scan.own_exports.manifests.top_folders:
            known_paths = set(self._scan.name_index.paths)
            for path, item in self._scan.own_exports.list_items(db):
                if str(path) not in known_paths:
                    self._scan.items[self._scan.name_index.add(str(path))] = item
        gone = (source for root in self._scan.roots if has_attachments for source in gone_below(db, root))
        imported_items = {file.source.item for file in self._scan.files.values() if file.source}
        gone_notes = [note for note in select_live(db, (*missing, *gone)) if note.item not in imported_items]
        published_sources += gone_notes
        if has_attachments:
            for number, audience, is_link in find_published_embeds(
                db,
                files,
                (source for source in published_sources if source.path not in self._scan.unread),
                self._scan.name_index,
                self._is_attachment_of,
                self._links.read_errors,
            ):
                self._add_outside_audience(number, audience)
                if not is_link:
                    self._shown_files.add(number)
        outside_items = {item for number, item in self._scan.items.items() if number not in self._scan.files}
        outside_items.update(note.item for note in gone_notes)
        has_drawings = any(scanned.is_drawing for scanned in self._scan.files.values())
        ignored_items = {
            source.item for source in published_sources if has_drawings and self._is_ignored(source)
        }
        for scanned in self._scan.files.values():
            if scanned.is_attachment and scanned.source is not None:
                for item, audience in imported_items_linking_to(db, scanned.source.item):
                    if item in outside_items and not (scanned.is_drawing and item in ignored_items):
                        self._add_outside_audience(scanned.number, audience)

    def _narrow_or_postpone_attachments(self) -> None:
        """Decide the attachments' audiences, allowing for notes that could not be read.

        An unreadable note is assumed to be private, and to embed every attachment. An attachment that would
        lose readers by this assumption is postponed, since the note may in fact be shared.
        """
        attachments = [
            file
            for file in self._scan.files.values()
            if file.is_attachment
            and (self._links.read_errors or file.number in self._attachments_awaiting_merge)
        ]
        for file in attachments:
            self._add_outside_audience(file.number, PRIVATE)
        self._narrow_attachments()
        for file in attachments:
            audience = self._scan.verdict(file.number).audience
            path = self._scan.path(file.number)
            if audience == self._verdict(file.number).audience:
                # The assumed note alone must not turn the file into an attachment.
                if file.number not in self._scan.linked:
                    self._limits.pop(file.number, None)
            elif audience == file.old_audience and not file.is_changed:
                self._limits.pop(file.number, None)
            elif self._links.read_errors:
                self._scan.failed.append(
                    describe_failure(path, unreadable_error(path, self._links.read_errors[0]))
                )
                self._scan.postpone(file.number)
            else:
                note = format_path(self._attachments_awaiting_merge[file.number])
                self._scan.failed.append(
                    FailedFile(format_path(path), f"it waits for the merge conflict in {note}")
                )
                self._scan.postpone(file.number)

    def _verdict(self, number: int) -> Verdict:
        """Return a file's verdict with the limit that its notes have put on it so far."""
        limit = self._limits.get(number)
        return self._scan.verdict(number) if limit is None else self._scan.verdict(number, limit)

    def _add_outside_audience(self, number: int, audience: str) -> None:
        """Record the audience of a note that embeds a file, but is not imported now."""
        self._outside_embedder_audiences.setdefault(number, set()).add(audience)

    def _is_attachment_of(self, number: int, note: Source) -> bool:
        """Tell whether a file that a note links to is a picture or an attachment of that note."""
        scanned = self._scan.files.get(number)
        if scanned is None or not scanned.is_attachment:
            return False
        if scanned.is_drawing and self._is_ignored(note):
            return False
        return not self._is_plain_note(number, [note.path])

    def _is_ignored(self, note: Source) -> bool:
        """Tell whether the file of a published note is ignored now.

        Such a note lends a drawing no readers. Making the note private would take only its pictures along.
        """
        return not self._ignored_paths.isdisjoint((note.path, *note.path.parents))

    def resolve_links(self) -> dict[int, ShownBy]:
        """Resolve all links, and return the limits that they put on pictures and attachments. Blocking."""
        for site_build_file in sorted(self._scan.sites.unlinked_scaffolding):
            self._scan.converted.omissions.add(SCAFFOLDING, site_build_file.name)
        for number, hrefs in self._links.visible.items():
            path = self._scan.name_index.paths[number]
            targets = [item_id_in_link(href) or self._scan.name_index.find(href, path) for href in hrefs]
            unique_targets = dict.fromkeys(
                target for target in targets if target is not None and target != number
            )
            target_by_href = tuple(zip(hrefs, targets, strict=True))
            self._scan.put(
                replace(self._scan.files[number], links=tuple(unique_targets), targets=target_by_href)
            )
            self._scan.linked.update(unique_targets, (number,))
        self._links.visible.clear()
        for number, names in self._links.embedded.items():
            path = self._scan.name_index.paths[number]
            self._scan.embedded.update(self._scan.name_index.find(name, path) for name in names)
        for number, hrefs in self._links.shown.items():
            found = (self._scan.name_index.find(href, self._scan.name_index.paths[number]) for href in hrefs)
            shown = tuple(file for file in found if file is not None and file != number)
            self._scan.put(replace(self._scan.files[number], shown=shown))
            self._shown_files.update(shown)
            self._scan.embedded.update(shown)
        for number, hrefs in self._links.hidden.items():
            # A hidden comment counts as a private note.
            for linked_number in {
                self._scan.name_index.find(href, self._scan.name_index.paths[number]) for href in hrefs
            }:
                if (
                    linked_number is not None
                    and linked_number in self._scan.files
                    and self._scan.files[linked_number].is_attachment
                ):
                    self._add_outside_audience(linked_number, PRIVATE)
        self._narrow_or_postpone_attachments()
        self._release_unrestricted_files()
        for scanned in self._scan.files.values():
            if scanned.old_audience and self._verdict(scanned.number).audience != scanned.old_audience:
                # Links to the file mean the item that it becomes now.
                del self._scan.items[scanned.number]
        return self._limits

    def _narrow_attachments(self) -> None:
        """Narrow each attachment's audience to the readers of the notes that embed it.

        An attachment may embed another one.
        """
        embedders_by_file: dict[int, list[int]] = {number: [] for number in self._outside_embedder_audiences}
        for scanned in self._scan.files.values():
            for target in (*scanned.links, *scanned.shown):
                if (
                    isinstance(target, int)
                    and target in self._scan.files
                    and self._scan.files[target].is_attachment
                ):
                    embedders_by_file.setdefault(target, []).append(scanned.number)
        for number in [
            number
            for number, embedders in embedders_by_file.items()
            if self._is_plain_note(number, map(self._scan.path, embedders))
        ]:
            del embedders_by_file[number]
        for number in self._unattached_documents(embedders_by_file):
            del embedders_by_file[number]
        for number in self._unattached_drawings(embedders_by_file):
            del embedders_by_file[number]
        for scanned in self._scan.files.values():
            if scanned.needs_link and scanned.is_attachment and scanned.number not in embedders_by_file:
                self._limits[scanned.number] = ShownBy(frozenset())
                self._scan.converted.omissions.add(
                    _UNLINKED_FILE_OMISSION, self._scan.path(scanned.number).name
                )
        for number in embedders_by_file:
            self._limits[number] = ShownBy(frozenset(self._outside_embedder_audiences.get(number, ())))
        has_audience_changed = True
        while has_audience_changed:
            has_audience_changed = False
            for number, embedders in embedders_by_file.items():
                scanned = self._scan.files[number]
                known = self._limits[number].audiences
                audiences = known.union(self._embedding_audience(note, scanned) for note in embedders)
                if audiences != known:
                    self._limits[number] = ShownBy(audiences)
                    has_audience_changed = True

    def _unattached_documents(self, embedded: Iterable[int]) -> list[int]:
        """Select the converted documents that are linked only by each other, like the pages of a website.

        These documents are not treated as attachments.
        """
        is_document = self._scan.converted.conversions.is_document
        if not (documents := [number for number in embedded if is_document(self._scan.path(number))]):
            return []
        reachable_files = self._reachable_from(
            scanned.number
            for scanned in self._scan.files.values()
            if not scanned.is_attachment or scanned.is_drawing
        )
        return [number for number in documents if number not in reachable_files]

    def _unattached_drawings(self, embedded: Collection[int]) -> list[int]:
        """Select the drawings that only show each other, or their own rendered pictures."""
        drawings = [
            number
            for number in embedded
            if number in self._scan.files and self._scan.files[number].is_drawing
        ]
        if not drawings:
            return []
        reachable_files = self._reachable_from(
            number
            for number, scanned in self._scan.files.items()
            if number not in embedded or self._embedding_audience(number, scanned) == PRIVATE
        )
        return [number for number in drawings if number not in reachable_files]

    def _reachable_from(self, numbers: Iterable[int]) -> set[int]:
        """Follow all links from these files, and from the notes outside the import."""
        reachable_files = {*self._outside_embedder_audiences, *numbers}
        pending = list(reachable_files)
        while pending:
            scanned = self._scan.files.get(pending.pop())
            for target in (*scanned.links, *scanned.shown) if scanned else ():
                if isinstance(target, int) and target not in reachable_files:
                    reachable_files.add(target)
                    pending.append(target)
        return reachable_files

    def _release_unrestricted_files(self) -> None:
        """Let drawings and the files on a canvas be items of their own, unless a note limits their readers.

        An attachment is listed with its note, and no note lists these files.
        """
        linked_files = {target for scanned in self._scan.files.values() for target in scanned.links}
        for number, scanned in self._scan.files.items():
            is_only_shown = number in self._shown_files and number not in linked_files
            is_markdown_drawing = scanned.is_drawing and not scanned.stays_file
            if (is_markdown_drawing or is_only_shown) and (limited := self._verdict(number)).shown_by:
                free = self._scan.verdict(number)
                if (free.audience, free.reason) == (limited.audience, limited.reason):
                    del self._limits[number]

    def _is_plain_note(self, number: int, embedders: Iterable[Path]) -> bool:
        """Tell whether a `.txt` file is a separate note rather than an attachment.

        That is so if another `.txt` file links to it.
        """
        return _is_plain_text(self._scan.path(number)) and any(map(_is_plain_text, embedders))

    def _embedding_audience(self, number: int, attachment: ScannedFile) -> str:
        """Return the audience that the file `number` allows for an attachment that it embeds."""
        verdict = self._verdict(number)
        if verdict.wait or (verdict.skip and verdict.skip.cause is Cause.DOUBTED):
            # The note may merely have changed, so its attachments keep their readers.
            return attachment.old_audience or PRIVATE
        return PRIVATE if verdict.skip else verdict.audience


def _is_plain_text(path: Path) -> bool:
    return path.suffix.lower() == _PLAIN_TEXT_SUFFIX
