"""The choice of the uploaded documents that become pages. An upload has no earlier path that would tell."""

import sqlite3
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.paths import TOP, UNFIT, typed_path
from pkn_protocol.records.rosters import name_in
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.media.pages.converter import page_name
from pknd.importing.job import ImportJob
from pknd.items.contents.payloads import possible_sizes
from pknd.items.sources.circle_items import find_ended_files, match_files
from pknd.items.sources.converted_files import is_word_file
from pknd.items.sources.existing_items import has_content
from pknd.storage.store.records.items.links import linked_ids
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import get_record, stored_versions
from pknd.storage.store.sources.uploads import items_without_file


def choose_documents(db: sqlite3.Connection, job: ImportJob, paths: Sequence[Path]) -> dict[Path, bool]:
    """Say for each uploaded docx, odt and rtf file whether it is converted.

    The user chooses only for new ones. The others stay what they are, so that none is doubled.
    """
    request = job.request
    if request.documents is None or request.audience is None:
        return {}
    documents = dict(enumerate(filter(is_word_file, paths)))
    roots = set(job.roots)

    def find_folder(path: Path) -> str:
        root = next((folder for folder in path.parents if folder in roots), path.parent)
        names = (UNFIT.sub("-", name) for name in path.parent.relative_to(root).parts)
        return typed_path("/".join((request.folder or TOP, *names))) or TOP

    folders = {number: find_folder(path) for number, path in documents.items()}
    as_files = {number: (folders[number], path.name) for number, path in documents.items()}
    as_pages = {number: (folders[number], page_name(path)) for number, path in documents.items()}
    files = match_files(db, request.audience, as_files)
    pages = match_files(db, request.audience, as_pages)
    # As a file it is left out, since an admin has erased it or it was moved away.
    ended = find_ended_files(db, request.audience, as_files) if documents else set()
    # The next upload could not tell two pages of one name apart.
    page_paths = Counter(path.with_suffix("") for path in paths if is_word_file(path) or path.suffix == ".md")
    listed_files = _list_word_files(db, request.audience) if documents else []
    converts_new = request.documents and name_in(request.audience) is not None

    def is_converted(number: int, path: Path) -> bool:
        if page_paths[path.with_suffix("")] > 1 or (number in ended and number not in pages):
            return False
        if number in pages:
            return _has_linked_to(db, pages[number], path.name)
        return converts_new and number not in files and not _has_content_of(path, listed_files)

    return {path: is_converted(number, path) for number, path in documents.items()}


def _list_word_files(db: sqlite3.Connection, audience: str) -> list[Record]:
    """List the documents that earlier uploads have left as files in the tree."""
    items = (item for item, _, name in items_without_file(db, audience) if is_word_file(Path(name)))
    versions = (current_version(db, item) for item in items if not state_of(db, item).is_attached)
    return [version.record for version in versions if version]


def _has_content_of(path: Path, files: Sequence[Record]) -> bool:
    """Tell whether a document is one of these files under another path."""
    with suppress(DomainError, OSError):  # The import reports it.
        if files:
            parsed = capture_file(path)
            sizes = possible_sizes(parsed)
            payloads = ((file, body_of(file).payload) for file in files)
            return any(has_content(file, parsed) for file, each in payloads if each and each.size in sizes)
    return False


def _has_linked_to(db: sqlite3.Connection, page: Cid, name: str) -> bool:
    """Tell whether any version of a page has a file of this name attached, as a converted one does."""
    linked = {cid for version in stored_versions(db, page) for cid in linked_ids(db, version.record)}
    files = (get_record(db, cid) for cid in linked if state_of(db, cid).is_attached)
    return any(body_of(file.record).name == name for file in files if file)
