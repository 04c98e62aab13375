"""The shared items of earlier uploads, whose files have come again with a mark. No path leads to them."""

import sqlite3
from collections.abc import Iterator, Mapping
from contextlib import suppress

from pkn_protocol.records.paths import TOP
from pknd.base.errors import DomainError
from pknd.importing.job import ImportJob
from pknd.importing.scan import ImportScan
from pknd.importing.structure.folder_planning import FolderPlan
from pknd.items.sources.carry_over import published_text
from pknd.items.sources.circle_items import link_to_existing_item, match_files
from pknd.items.sources.files import find_source_path
from pknd.items.sources.similar_texts import ComparedText, is_edit
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PUBLIC, TRUSTED
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.sources.source_files import GoneCause, Source


def find_marked_uploads(
    db: sqlite3.Connection, job: ImportJob, scan: ImportScan, limits: Mapping[int, str], folders: FolderPlan
) -> Iterator[Source]:
    """Yield the items with these files' places and similar words, and readers beyond `limits`. Blocking."""
    item_name = scan.converted.conversions.item_name
    # Outside teams, an upload is private until the user chooses its readers again.
    for audience in {scan.requested_audience or TRUSTED, TRUSTED, PUBLIC}:
        places = {
            number: (folders.paths.get(number, TOP), item_name(scan.path(number)))
            for number, limit in limits.items()
            if widens_audience(limit, audience, job.people)
        }
        for number, item in match_files(db, audience, places).items() if places else ():
            if find_source_path(db, item) is not None:
                continue  # Its own file decides.
            with suppress(DomainError, OSError):  # Writing the file reports it.
                parsed = scan.parsed_content(number)
                source = link_to_existing_item(db, state_of(db, item), scan.files[number].file, parsed)
                old_text = ComparedText(published_text(db, job.env.store.files, source))
                if source.digest or is_edit(old_text, ComparedText(parsed.text or ""), ()):
                    yield Source(source.file, item, source.record, cause=GoneCause.MARKED)
