"""The limit on files that have lost a public mark, or lack the one that their own program asks for."""

import sqlite3
from collections.abc import Iterator

from pknd.importing.job import ImportJob
from pknd.importing.limits import AtMost, Cause, Limit, NoNewReaders
from pknd.importing.scan import ImportScan
from pknd.items.sources.public_marks import PublicMarks
from pknd.social.trust.own_circles import PRIVATE, PUBLIC


def limit_unmarked_files(
    db: sqlite3.Connection, job: ImportJob, scan: ImportScan
) -> Iterator[tuple[int, Limit]]:
    """Give no new readers to such files, unless the user names them or a shared note shows them. Blocking."""
    marks = PublicMarks(db, job.env.store.files)
    # When a folder gets more readers, pkn names the files, and not the user.
    named_paths = scan.named_paths if job.unmoved_paths is None else ()
    # A private upload may be shared later, when its file is gone.
    is_upload = scan.is_upload
    for number, scanned in scan.files.items():
        if scanned.stated_audience or scanned.export_match:
            continue
        path = scan.converted.conversions.path_on_disk(scan.path(number))
        if (source := scanned.source) and scanned.old_audience != PRIVATE:
            said_public = source.file.says_public
            usual = (
                scan.usual_audience(path) if said_public and not scan.lacks_yes_to_public(path) else PUBLIC
            )
            if reason := marks.find_loss(source, scanned.file, path, usual):
                yield number, AtMost(Cause.UNMARKED, reason, PRIVATE)
                continue
        stays_private = not is_upload and scan.verdict(number).audience == PRIVATE
        if not stays_private and path not in named_paths and (reason := marks.find_lack(path)):
            yield number, NoNewReaders(Cause.UNMARKED, reason)
