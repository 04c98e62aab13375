"""The widest audience that an imported file allowed, for the day when its folder gets more readers.

By then a draft may have lost its mark, and an upload's file is gone.
"""

import sqlite3
from collections.abc import Iterable
from typing import NamedTuple

from pkn_protocol.records.ids import Cid
from pknd.importing.held_back.unseen_content import is_unextracted
from pknd.importing.scan import ImportScan, ScannedFile
from pknd.items.contents.findings import Concern, describe_findings
from pknd.items.sources.planning import AudienceRules
from pknd.social.trust.audiences import AUDIENCES
from pknd.social.trust.own_circles import PRIVATE, PUBLIC
from pknd.storage.store.settings import ITEM_LIMIT


class ItemLimit(NamedTuple):
    """An audience that an item gets at most together with its folder, and the reason."""

    audience: str
    reason: str = ""


ATTACHMENT_LIMIT = ItemLimit(PRIVATE, "no note that gets the new readers shows it")
"""The limit of an uploaded file that gets other readers only together with a note."""


def limit_of(db: sqlite3.Connection, item: Cid) -> ItemLimit | None:
    value = ITEM_LIMIT.of(item).get(db)
    return None if value is None else ItemLimit(*value)


def put_limit(db: sqlite3.Connection, item: Cid, limit: ItemLimit) -> None:
    ITEM_LIMIT.of(item).put(db, limit)


def find_limits(scan: ImportScan, numbers: Iterable[int]) -> dict[int, ItemLimit]:
    """Return the limits of those files that an import publishes outside of teams. Blocking."""
    is_upload = scan.is_upload
    shown = {target for file in scan.files.values() for target in (*file.links, *file.shown)}
    limits = {}
    for number in numbers:
        verdict = scan.verdict(number)
        limit = _stated_limit(verdict.rules)
        if limit is None and is_upload:
            limit = _upload_limit(scan.files[number], number in shown or verdict.shown_by is not None)
            if limit.audience == PUBLIC and verdict.audience == PRIVATE and verdict.rules.unshown_reason:
                limit = ItemLimit(PRIVATE, verdict.rules.unshown_reason)
        if limit is not None and verdict.audience in AUDIENCES:
            limits[number] = limit
    return limits


def remember_limit(db: sqlite3.Connection, item: Cid, limit: ItemLimit) -> None:
    # A former draft keeps its limit.
    if limit.reason or limit_of(db, item) is None:
        put_limit(db, item, limit)


def _stated_limit(rules: AudienceRules) -> ItemLimit | None:
    stated = rules.stated_in_file
    if stated is None or stated == PUBLIC:
        return None
    return ItemLimit(stated, f"it was held back at its import: {rules.reason or f'its text says {stated}'}")


def _upload_limit(file: ScannedFile, is_shown: bool) -> ItemLimit:
    if credentials := [finding for finding in file.findings if finding.concern is Concern.CREDENTIAL]:
        return ItemLimit(PRIVATE, f"it holds {describe_findings(credentials)}")
    if file.rules.saved_from is not None:
        return ItemLimit(file.rules.saved_from, file.rules.saved_reason)
    if file.is_attachment and is_shown:
        return ATTACHMENT_LIMIT
    if unshown := list(filter(is_unextracted, file.findings)):
        return ItemLimit(PRIVATE, f"pkn cannot show all of it: {describe_findings(unshown)}")
    return ItemLimit(PUBLIC)
