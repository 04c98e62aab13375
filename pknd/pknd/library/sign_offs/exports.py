"""Exports of an item's sign-offs: a CSV table, and a file of signatures that non-members can verify."""

from __future__ import annotations

import csv
import io
import re
from datetime import UTC, datetime, timedelta
from functools import cache
from unicodedata import category

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.sign_offs import (
    FILE_REVEALS,
    READ,
    SHUT_OUT,
    TABLE_REVEALS,
    Exported,
    Signature,
    SignedText,
    SignOffRecord,
    tally,
)
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.sign_offs.marks import sign_off_sort_key
from pkn_protocol.sign_offs.proof import PROOF_SUFFIX
from pknd.base.errors import DomainError
from pknd.library.remarks.signature_files import check_size, file_name, signature_file
from pknd.library.sign_offs.ledger import Ledger
from pknd.library.versions.item_text import held_versions, wording_for
from pknd.storage.environment import Environment
from pknd.storage.store.records.lookup import StoredRecord

_COLUMNS = (
    *("Name", "State", "Signed (UTC, as the signer claims)", "Reached this machine (UTC)", "Version"),
    *("Page", "Team", "Asked by", "Due", "Key", "Version id", "Signature id"),
)


def table_of(record: SignOffRecord, ledger: Ledger) -> Exported:
    """Build a CSV table with a row for each person and each approval. A BOM makes Excel read it as UTF-8."""
    request, names = record.request, {one.person.author: one.name for one in record.signers}
    people = [*(one.record.author for one in ledger.approvals), *(one.first.asker for one in ledger.requests)]
    names |= {ledger.person(one).author: ledger.public_name(one) for one in people}
    asked = ("", "") if request is None else (_as_text(names[request.asker.author]), request.due or "")
    about = (_as_text(record.circle), *asked)

    @cache
    def title(text: SignedText) -> str:
        """Return the title that the signed versions had, because any writer can rename the page later."""
        held = held_versions(ledger.db, list(map(parse_cid, text.versions))) if text.numbers else []
        return _as_text(wording_for(ledger.db, held).title)

    def row(key: str, state: str, signed: Signature | None) -> tuple[str, ...]:
        name = _as_text(names[key])
        if signed is None:
            return (name, state, "", "", "", _as_text(record.title), *about, key, "", "")
        times = _utc(signed.time), _utc(signed.received)
        return (
            name,
            state,
            *times,
            signed.text.words,
            title(signed.text),
            *about,
            key,
            " ".join(signed.text.versions),
            signed.id,
        )

    written = io.StringIO()
    table = csv.writer(written, quoting=csv.QUOTE_ALL)
    table.writerow(_COLUMNS)
    for one in record.signers:
        state = "signed" if one.signature else "cannot open it" if one.state == SHUT_OUT else "not signed"
        table.writerow(row(one.person.author, state + " (has left)" * one.has_left, one.signature))
    table.writerows(row(one.by.author, "approved", one) for one in record.approvals)
    signatures = sum(one.signature is not None for one in record.signers)
    name = file_name(record.title, "read by.csv")
    return Exported(
        name, "\ufeff" + written.getvalue(), TABLE_REVEALS, signatures, approvals=len(record.approvals)
    )


def _as_text(name: str) -> str:
    """Keep a spreadsheet from reading a name as a formula, a number or a date."""
    name = "".join(" " if category(char) in ("Cc", "Zl", "Zp") else char for char in name).strip()
    # A spreadsheet that parts cells at semicolons begins a new one after each.
    name = re.sub(r";(?=[\s\"]*[=+@-])", ";'", name)
    # A word before numbers may be a month, in any language.
    is_text = not name or (
        name[0].isalpha() and not re.fullmatch(r"(?i)true|false|[^\W\d]+\W*\d[\W\d]*", name)
    )
    return name if is_text else f"'{name}"


def _utc(time_ms: int) -> str:
    return f"{datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=time_ms):%Y-%m-%d %H:%M:%S}"


def signed_versions(ledger: Ledger, named: set[str]) -> list[StoredRecord]:
    """Choose which signed text of an item to export, and return the versions that it is merged from.

    These must include the version ids in `named`. If `named` is empty, choose the latest signed text.
    """
    ledger.check_may_see()
    bases = [
        set(one.base)
        for one in sorted(ledger.marks(READ) + ledger.approvals, key=sign_off_sort_key, reverse=True)
    ]
    fitting = [one for one in bases if named <= set(map(cid_text, one))]
    if not fitting:
        raise DomainError(ErrorCode.CONFLICT, f"nobody has signed {'this version' if named else 'it yet'}")
    latest = max(fitting, key=lambda one: max(ledger.text(one).numbers, default=0))
    base = min(fitting, key=len) if named else latest
    held = [one for one in held_versions(ledger.db, sorted(base)) if one.record.item_id == ledger.state.item]
    if len(held) < len(base) or not all(one.record.is_item for one in held):
        raise DomainError(
            ErrorCode.NO_SUCH_ITEM,
            "the signed version was erased, or is not on this machine",
            "export the table",
        )
    check_size(one.record for one in held)
    return held


def proof_of(env: Environment, ledger: Ledger, versions: list[StoredRecord]) -> Exported:
    """Build the verifiable file of sign-offs on `versions`. Their contents must be on this machine."""
    base = {one.record.id for one in versions}
    every = ledger.marks(READ) + ledger.approvals
    signatures = [one for one in every if set(one.base) == base]
    firsts = [
        one.first for one in ledger.requests if one.first.starts_request and set(one.first.base) == base
    ]
    data = signature_file(ledger.db, env, ledger.view, [one.record for one in versions], signatures + firsts)
    text = ledger.text(base)
    others: set[frozenset[Cid]] = {frozenset(one.base) for one in every} - {frozenset(base)}
    left_out = ", ".join(sorted({ledger.text(one).words for one in others}))
    approvals = sum(set(one.base) == base for one in ledger.approvals)
    reads, elsewhere = len(signatures) - approvals, len(ledger.approvals) - approvals
    missing = tally(len(every) - len(signatures) - elsewhere, elsewhere)
    warning = f"{missing} on other texts, not in this file: {left_out}"
    title = getattr(versions[0].record.body, "title", "")
    file = file_name(title, f"signatures on {text.words}{PROOF_SUFFIX}")
    return Exported(file, data.decode(), FILE_REVEALS, reads, text, (warning,) if others else (), approvals)
