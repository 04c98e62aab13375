"""Removal of a file from search results when the page converted from it is a hit too."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Sequence

from pkn_protocol.file_formats import WRITTEN
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pknd.finding.search.matching.local import LocalHit
from pknd.finding.search.matching.texts import TextOf
from pknd.storage.store.records.links import linked_ids

_MADE_FROM = re.compile(r"(?m)^[*_]Made from \[(.{1,600}?)\]\(")


def without_originals(db: sqlite3.Connection, hits: Sequence[LocalHit], text_of: TextOf) -> list[LocalHit]:
    """Drop each file whose converted page is also a hit. That page names the file in its last line."""
    files = {
        hit.held.record.item_id: name
        for hit in hits
        if (name := body_of(hit.held.record).name or "").lower().endswith((*WRITTEN, ".html", ".htm"))
    }
    originals: set[Cid] = set()
    for hit in hits if files else ():
        linked = files.keys() & linked_ids(db, hit.held.record)
        if linked and (line := _MADE_FROM.search(text_of(db, hit.held) or "")):
            originals.update(one for one in linked if files[one] == line[1].replace("\\", ""))
    return [hit for hit in hits if hit.held.record.item_id not in originals]
