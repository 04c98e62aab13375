"""Files of a team's export that are imported into that team again. They continue its pages."""

from __future__ import annotations

import sqlite3
from codecs import BOM_UTF8
from dataclasses import replace
from hashlib import file_digest, sha256
from pathlib import Path

from pkn_protocol.pages.history import VersionHistory, body_of
from pkn_protocol.records.ids import cid_text
from pkn_protocol.text.merge import merge_cleanly
from pkn_protocol.values import value_class
from pknd.formats.capture.notes.export_notes import NotedFile
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.library.links.targets import item_id_in_link
from pknd.library.publishing.preconditions import Precondition, not_ended_or_erased
from pknd.library.sources.carry_over import parse_stored_text
from pknd.library.sources.circle_items import link_to_existing_item
from pknd.library.sources.erased_words import ENDED_NOTICE, ERASED_NOTICE
from pknd.library.sources.files import digest_of_content
from pknd.library.versions.editors import may_edit
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.records.lookup import stored_versions
from pknd.storage.store.records.states import state_of
from pknd.storage.store.sources.source_files import Source, SourceFile

_ABSENT = "its page was deleted or moved, or has not arrived here"
_NO_BASE = "the export lacks its file .pkn-export.json, which says what you changed"
_NEWER_TEAM_VERSION = "the team has a newer version, and two files cannot be merged"
_LOCKED = "you may not edit its page"


@value_class
class Return:
    """The item that a file continues, and the reason if the file is left out."""

    source: Source | None = None
    obstacle: str = ""
    checked: tuple[Precondition, ...] = ()
    """While these hold, the file has no words that were erased since its export."""


@value_class
class ReturningFile:
    """With `again` the user has checked the file, and wants it in spite of an obstacle."""

    path: Path
    team: str
    item: str
    origin: NotedFile | None
    again: bool

    def find(
        self,
        db: sqlite3.Connection,
        files: BlockFiles,
        file: SourceFile,
        parsed: ParsedContent,
        noted: Source | None,
        people: PeopleView,
    ) -> Return | None:
        """Find the version that the file is an edit of. None: it is, or becomes, an item of its own."""
        item = item_id_in_link(f"pkn:{self.item}")
        state = state_of(db, item) if item else None
        if state is None or state.circle != self.team or state.ended or not state.heads:
            is_own_item = self.again or (noted is not None and noted.item != item)
            return (
                None if is_own_item else Return(obstacle=ENDED_NOTICE if state and state.ended else _ABSENT)
            )
        noted = noted if noted and noted.item == item else None
        alike = link_to_existing_item(db, state, file, parsed)
        if is_untouched(self.path, self.origin, parsed) or (not self.origin and alike.digest):
            return Return(Source(file, state.item, state.heads[0]))
        if noted and noted.digest == file.digest:
            return Return(noted)
        if not may_edit(state, people):
            return Return(alike, _LOCKED)
        held = {cid_text(one.record.id): one.record for one in stored_versions(db, state.item) if one.shown}
        if (base := held.get((self.origin and self.origin.version) or "")) is None:
            obstacle = _NO_BASE if not self.origin else ERASED_NOTICE if state.max_level else _ABSENT
            return Return(alike, "" if self.again else obstacle)
        history = VersionHistory(held.values())
        if noted and base.id in (past := history.upto([noted.record])):
            # The user's earlier imports of this file are replaced. That must not cost an edit between them.
            since = [held.get(cid_text(cid)) for cid in set(past) - set(history.upto([base.id]))]
            if since and all(one and one.author == people.me and body_of(one).source for one in since):
                last = held[cid_text(noted.record)]
                texts = (parse_stored_text(db, files, base), parse_stored_text(db, files, last), parsed)
                base = last if _builds_on(*((one and one.text) or "" for one in texts)) else base
        text = parse_stored_text(db, files, base)
        before = replace(file, digest=b"", content=digest_of_content(text.data or b"") if text else b"")
        has_newer_version = parsed.text is None and base.id not in state.heads and not self.again
        return Return(
            Source(before, state.item, base.id),
            _NEWER_TEAM_VERSION * has_newer_version,
            (not_ended_or_erased(state, base.id),),
        )


def _builds_on(exported: str, imported: str, text: str) -> bool:
    """Tell a further edit of an imported file from another copy of the export, as by a second reviewer."""
    changed = set(exported.splitlines()) - set(imported.splitlines())
    merged = merge_cleanly(exported, imported, text)
    return changed.isdisjoint(text.splitlines()) if merged is None else merged.split() == text.split()


def is_untouched(path: Path, origin: NotedFile | None, parsed: ParsedContent) -> bool:
    if origin is None:
        return False
    with path.open("rb") as file:
        if file_digest(file, "sha256").hexdigest() == origin.digest:
            return True
    # Windows and git may have changed the ends of lines.
    plain = path.read_bytes().replace(b"\r\n", b"\n") if parsed.text and parsed.data else None
    return plain is not None and sha256(plain.removeprefix(BOM_UTF8)).hexdigest() == origin.digest
