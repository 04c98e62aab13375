"""Checks whether the user has seen an item's text, so that the command line never signs an unread text."""

from __future__ import annotations

from collections.abc import Collection

from pkn_protocol.control.references import split_version
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.model import Item
from pknd.library.reading.read_marks import read_texts
from pknd.library.sign_offs.ledger import Ledger
from pknd.library.versions.item_text import held_versions
from pknd.storage.store.records.overview import CommentList

_MAX_OWN_VERSIONS = 200


def known_texts(ledger: Ledger) -> list[tuple[Cid, ...]]:
    """List the texts of an item that the user last read on this machine, then the texts that the user signed.

    Each text is a tuple of version ids.
    """
    read = [tuple(map(parse_cid, one)) for one in read_texts(ledger.db, cid_text(ledger.state.item))]
    approved = [one for one in ledger.approvals if one.record.author == ledger.view.me]
    return read + [one.base for one in reversed(approved + ledger.own_reads)]


def knows_present(ledger: Ledger, now: int) -> bool:
    """Tell whether the user has read the item's current text, or wrote every change since last reading it."""
    known = known_texts(ledger)
    if any(ledger.text(one).is_current for one in known):
        return True
    # An own version may have the words of a suggestion that was taken without a question.
    if len(ledger.present) > 1 or CommentList(ledger.db, ledger.state.item, now=now).with_patches():
        return False
    base = ledger.present
    for _ in range(_MAX_OWN_VERSIONS):
        if not base or any(set(base) == set(one) for one in known):
            return True
        if len(base) > 1 or not (held := held_versions(ledger.db, base)):
            return False
        version = held[0].record
        if version.author != ledger.view.me or not isinstance(version.body, Item) or version.body.writers:
            return False
        # A version also names some of its parents' parents.
        earlier = {old for one in held_versions(ledger.db, version.replaces) for old in one.record.replaces}
        base = tuple(one for one in version.replaces if one not in earlier)
    return False


def names_text(ref: str, item: Cid, versions: Collection[Cid]) -> bool:
    """Tell whether the typed reference `ref` is the id, or id prefix, of the only version in `versions`.

    The item's own id does not count, because it can mean any version.
    """
    start = "bafyrei" + split_version(ref)[0].lower().removeprefix("pkn:").removeprefix("bafyrei")
    return len(versions) == 1 and all(one != item and cid_text(one).startswith(start) for one in versions)
