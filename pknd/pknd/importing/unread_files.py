"""The files that an import need not read, since an earlier import has left nothing to do or say about them.

A file stays unread while two hashes are the same. Its stamp covers the file, its item, the request, the
people and the release. Its link stamp covers the items that its links lead to, and for an attachment the
notes that show it. All methods block.
"""

import sqlite3
from collections import defaultdict
from collections.abc import Callable, Collection, Container, Iterator, Mapping, Sequence
from functools import cache
from hashlib import blake2b
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.control.work import ImportSummary
from pkn_protocol.teams.team import readers_of
from pkn_system import system
from pknd.base.errors import DomainError
from pknd.base.version import VERSION
from pknd.formats.capture.files.folder import FoundFile
from pknd.formats.capture.files.reading import format_path
from pknd.importing.job import ImportJob
from pknd.importing.scan import ImportScan
from pknd.importing.structure.outside_notes import links_in_left_out_notes
from pknd.items.links.file_names import FileNameIndex
from pknd.items.publishing.uploads import is_uploaded
from pknd.items.sources.file_hashes import STAMP_BYTES, read_lasting_stamp
from pknd.items.sources.planning import FilePlan
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.settings import CHECKED_LINKS
from pknd.storage.store.sources.import_stamps import (
    ImportStamp,
    PublishedFile,
    published_files,
    put_import_stamps,
)
from pknd.storage.store.sources.source_files import sources_below

_MAX_ROUNDS = 8
"""Each round looks at all links. After so many, reading the rest is cheaper than following a long chain."""
_UNSETTLED = b"unsettled"
"""Stands for the item of a file that may get another one, or other readers."""


class _Targets(NamedTuple):
    """The files that links can lead to, by their numbers in a `FileNameIndex`."""

    find: Callable[[str, str], int | None]
    paths: Sequence[str]
    items: Mapping[int, bytes]


_NamedFiles = dict[str, tuple[Sequence[str], bytes]]
"""The aliases and the item of each file, by its path."""


class UnreadFiles:
    """Chooser of the files that one import leaves unread. It keeps them in `ImportScan.unread`."""

    def __init__(
        self, db: sqlite3.Connection, job: ImportJob, scan: ImportScan, paths: Sequence[Path]
    ) -> None:
        self._job = job
        self._scan = scan
        self._present = {str(path): path for path in paths}
        self._folders = _list_stamped_folders(job)
        self._context = _describe_context(job)
        self._file_stamps = {name: read_lasting_stamp(name) for name in self._present if self._folders}
        self._published = self._load_published(db)
        self._checked_links = CHECKED_LINKS.of(_hash(job.request.paths))
        """A hash of the folders' state in which all link stamps were right. It spares resolving the links."""
        self._round = 0
        self._index = FileNameIndex(scan.name_index.roots)
        self._find = cache(self._index.find)
        self._stamps: dict[str, ImportStamp] = {}
        for name, file in self._published.items():
            if file.stamp and file.stamp.stamp == self._compute_stamp(name, file) and not job.request.again:
                self._stamps[name] = file.stamp
                scan.unread[self._present[name]] = file.stamp.counts

    def take_dependents(self, db: sqlite3.Connection, left_out: Sequence[FoundFile]) -> list[Path]:
        """Return the files to read because of the other files. Call it again until it returns none."""
        scan = self._scan
        # A page of a site may have brought in one of them.
        for name in scan.name_index.paths if scan.unread else ():
            scan.unread.pop(Path(name), None)
        stamps = {name: stamp for name, stamp in self._stamps.items() if self._present[name] in scan.unread}
        hidden_files = [
            path
            for name, stamp in stamps.items()
            for path in scan.sites.find_linked_extras(self._present[name], stamp.hrefs)
        ]
        if hidden_files or not stamps:
            return hidden_files
        attachments = {name for name, stamp in stamps.items() if stamp.is_attachment}
        errors = list(scan.written_links.read_errors)
        hrefs = self._list_other_hrefs(left_out, errors) if attachments else {}
        files, outside = self._load_named_files(db)
        for number, file in scan.files.items():
            name = scan.name_index.paths[number]
            is_same = not file.is_changed and scan.verdict(number).audience == file.old_audience
            if name not in files or file.is_attachment or not is_same:
                files[name] = file.file.names, _UNSETTLED
        targets = self._index_files(files)
        is_checked = self._checked_links.get(db) == _hash(files, outside, sorted(stamps))
        if is_checked and not errors and attachments.isdisjoint(_find_linking_files(targets, hrefs)):
            return []
        hrefs |= {name: stamp.hrefs for name, stamp in stamps.items()}
        link_stamps = _compute_link_stamps(targets, hrefs, stamps, attachments, outside)
        self._round += 1
        dependents = [
            self._present[name]
            for name, stamp in stamps.items()
            if link_stamps[name] != stamp.link_stamp
            or (errors and stamp.is_attachment)
            or self._round > _MAX_ROUNDS
        ]
        for path in dependents:
            del scan.unread[path]
        return dependents

    def plan_saving(
        self, db: sqlite3.Connection, plans: Mapping[int, FilePlan], summary: ImportSummary
    ) -> Callable[[sqlite3.Connection], None] | None:
        """Return the step that stores new stamps. `plans` has the files whose items are up to date now."""
        scan = self._scan
        if not self._folders:
            return None
        unread = {name for name in self._stamps if self._present[name] in scan.unread}
        stamps: dict[int, ImportStamp | None] = {
            file.version: None for name, file in self._published.items() if file.stamp and name not in unread
        }
        files, outside = self._load_named_files(db)
        paths = scan.name_index.paths
        numbers = {paths[number]: number for number in self._select_settled(plans, summary)}
        hrefs = {paths[number]: self._list_hrefs(number) for number in scan.files}
        attachments = {name for name, number in numbers.items() if scan.files[number].is_attachment}
        targets = _Targets(cache(scan.name_index.find), paths, scan.items)
        link_stamps = _compute_link_stamps(targets, hrefs, hrefs, attachments, outside)
        for name, file in self._load_published(db).items() if numbers and not summary.unasked else ():
            if name in numbers and (stamp := self._compute_stamp(name, file)):
                counts = scan.link_counts.get(numbers[name])
                stamps[file.version] = ImportStamp(
                    stamp, link_stamps[name], name in attachments, hrefs[name], counts
                )
                unread.add(name)
        folder_state = _hash(files, outside, sorted(unread))

        def save(db: sqlite3.Connection) -> None:
            put_import_stamps(db, stamps)
            self._checked_links.put(db, folder_state)

        return save if stamps or (unread and folder_state != self._checked_links.get(db)) else None

    def _select_settled(self, plans: Mapping[int, FilePlan], summary: ImportSummary) -> Iterator[int]:
        """Select the files that the next import would neither change nor name."""
        scan = self._scan
        notes = [note for note in summary.notes if not note.names_dead_links]
        named = {note.path for note in (*notes, *summary.cautions)}
        named.update(file.path for file in summary.unshown)
        shown_by = defaultdict[object, set[str]](set)
        for number, plan in plans.items():
            for target in (*scan.files[number].links, *scan.files[number].shown):
                shown_by[target].update((plan.audience, PRIVATE))
        for number, plan in plans.items():
            file = scan.files[number]
            verdict = scan.verdict(number)
            is_open = plan.is_fixed or plan.left or verdict.notice or format_path(plan.file.path) in named
            needs_text = file.findings or file.open_guess or file.has_omissions or file.export_match
            is_shown_from_outside = verdict.shown_by and not verdict.shown_by <= shown_by[number]
            if not (is_open or needs_text or is_shown_from_outside):
                yield number

    def _load_published(self, db: sqlite3.Connection) -> dict[str, PublishedFile]:
        return {
            name: file
            for folder in self._folders
            for name, file in published_files(db, folder)
            if name in self._present
        }

    def _compute_stamp(self, name: str, file: PublishedFile) -> bytes | None:
        """Hash all that decides on a file, apart from links. Return None if the file must always be read."""
        scan = self._scan
        path = self._present[name]
        file_stamp = self._file_stamps[name]
        try:
            if file_stamp is None or scan.converted.needs_other_files(path) or scan.sites.needs_site(path):
                return None
        except DomainError, OSError:
            return None  # Reading the file reports it.
        return _hash(self._context, file_stamp, file.state, scan.usual_audience(path))

    def _load_named_files(self, db: sqlite3.Connection) -> tuple[_NamedFiles, bytes]:
        """Load the published files that links can lead to, and hash those that lie around the folders.

        A note among the latter may show an attachment too.
        """
        files: _NamedFiles = {}
        outside_versions = []
        for source in (source for root in self._scan.roots for source in sources_below(db, root)):
            name = str(source.path)
            if name not in self._present:
                if any(map(source.path.is_relative_to, self._folders)):
                    continue
                outside_versions.append(source.record)
            files[name] = source.file.names, source.item
        return files, _hash(outside_versions)

    def _list_other_hrefs(self, left_out: Sequence[FoundFile], errors: list[OSError]) -> dict[str, list[str]]:
        """List the links of the files that were read, have failed or are left out, by their paths."""
        scan = self._scan
        hrefs = {scan.name_index.paths[number]: self._list_hrefs(number) for number in scan.files}
        for path, href in links_in_left_out_notes(
            left_out, [Path(file.path) for file in scan.failed], errors
        ):
            hrefs.setdefault(str(path), []).append(href)
        return hrefs

    def _list_hrefs(self, number: int) -> list[str]:
        links = self._scan.written_links
        visible = links.visible.get(number) or [href for href, _ in self._scan.files[number].targets]
        return [*visible, *links.shown.get(number, ()), *links.hidden.get(number, ())]

    def _index_files(self, files: _NamedFiles) -> _Targets:
        """Index the files, unless an earlier round has. Only unchanged files are read between two rounds."""
        if self._index.paths != list(files):
            self._index = FileNameIndex(self._index.roots)
            self._find = cache(self._index.find)
            for name, (aliases, _) in files.items():
                self._index.set_aliases(self._index.add(name), aliases)
        return _Targets(self._find, self._index.paths, dict(enumerate(item for _, item in files.values())))


def _find_linking_files(targets: _Targets, hrefs: Mapping[str, Sequence[str]]) -> dict[str, set[str]]:
    """Map each file that `hrefs` lead to to the files that link to it."""
    linking_files = defaultdict[str, set[str]](set)
    for name, links in hrefs.items():
        for href in links:
            if (number := targets.find(href, name)) is not None:
                linking_files[targets.paths[number]].add(name)
    return linking_files


def _compute_link_stamps(
    targets: _Targets,
    hrefs: Mapping[str, Sequence[str]],
    settled: Container[str],
    attachments: Collection[str],
    outside: bytes,
) -> dict[str, bytes]:
    """Compute the link stamp of each file in `hrefs`. The files that are not `settled` may change."""
    linking_files = _find_linking_files(targets, hrefs) if attachments else {}
    link_stamps = {}
    for name, links in hrefs.items():
        numbers = (targets.find(href, name) for href in links)
        items = [None if number is None else targets.items.get(number, b"") for number in numbers]
        notes = [(note, note in settled) for note in sorted(linking_files.get(name, ()))]
        link_stamps[name] = _hash(items, (notes, outside) if name in attachments else ())
    return link_stamps


def _list_stamped_folders(job: ImportJob) -> list[Path]:
    """List the folders whose files get stamps here. A followed folder's scan has chosen its files already."""
    if job.is_followed or job.unmoved_paths is not None or job.converted.exports:
        return []
    # A network drive has a clock of its own, and may answer from a cache.
    folders = [root for root in job.roots if root.is_dir() and not is_uploaded(root / "-")]
    return [folder for folder in folders if system.remote_volume_type(folder) is None]


def _describe_context(job: ImportJob) -> bytes:
    """Hash what decides on all files alike."""
    request = job.request
    people = job.people
    circles = [
        (name, sorted(circle.members), sorted(circle.admins), sorted(readers_of(circle)))
        for name, circle in sorted(people.circles.items())
    ]
    return _hash(
        VERSION,
        (request.paths, request.audience, request.pages, request.everything, request.also),
        (request.folder, request.folder_names, request.former_addresses, request.keep_metadata),
        (job.default_audience, job.allows_secrets, job.reads_as_prose),
        sorted(people.opinions.items()),
        circles,
    )


def _hash(*values: object) -> bytes:
    return blake2b(ascii(values).encode(), digest_size=STAMP_BYTES).digest()
