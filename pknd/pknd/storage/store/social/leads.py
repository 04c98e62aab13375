"""Storage of leads, the second-degree contacts that peers name (SPEC, Leads).

The peers who name leads are called partners, and are friends or colleagues of the user. One list of leads is
stored for each device of a partner.

The hidden leads are stored too. Their items appear only in search results.
"""

import sqlite3
from collections.abc import Collection, Iterable

from pkn_protocol.chunks import split_bytes
from pkn_protocol.records.bodies import KEY_BYTES
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.trust.leads import LeadList
from pknd.storage.store.records.quotas.lead_texts import drop_texts_by
from pknd.storage.store.records.visibility import no_hidden_lead_sql

_MAX_LEAD_LISTS_PER_PERSON = 16
"""Limit on the lists of leads that are kept for one friend or colleague.

Each device sends one list, and a person can have this many devices at a time.
"""
_HAS_PUBLIC_ITEM_SQL = (
    "SELECT 1 FROM record INDEXED BY record_period"
    " WHERE wire AND scope = x'' AND author = ? AND period > 0 AND head AND shown LIMIT 1"
)


def people_with_public_items(db: sqlite3.Connection, people: Iterable[AuthorId]) -> tuple[AuthorId, ...]:
    """Pick the people who have a current public item, in ascending order."""
    return tuple(
        person for person in sorted(people) if db.execute(_HAS_PUBLIC_ITEM_SQL, (person,)).fetchone()
    )


def ids_outlasting_list(db: sqlite3.Connection, authors: Iterable[AuthorId]) -> list[Cid]:
    """List the current public versions and comments of `authors` that stay when no list names them."""
    query = (
        "SELECT id FROM record WHERE author = ? AND wire AND scope = x'' AND shown"  # noqa: S608
        f" AND (head OR kind = 'comment') AND (item IN (SELECT item FROM supplied) OR {no_hidden_lead_sql()})"
    )
    return [cid for author in authors for (cid,) in db.execute(query, (author,))]


def lead_lists(db: sqlite3.Connection) -> list[LeadList]:
    rows = db.execute("SELECT partner, device, heard, authors FROM lead_list")
    return [
        LeadList(partner, device, last_connected, tuple(map(AuthorId, split_bytes(keys, KEY_BYTES))))
        for partner, device, last_connected, keys in rows
    ]


def put_lead_list(db: sqlite3.Connection, lead_list: LeadList) -> None:
    """Store a device's list in place of its last one. An empty list leaves no row."""
    if not lead_list.authors:
        remove_lead_list(db, lead_list)
        return
    row = lead_list.device, lead_list.partner, lead_list.last_connected, b"".join(lead_list.authors)
    db.execute("REPLACE INTO lead_list (device, partner, heard, authors) VALUES (?, ?, ?, ?)", row)
    db.execute(
        "DELETE FROM lead_list WHERE device IN"
        " (SELECT device FROM lead_list WHERE partner = ? ORDER BY heard DESC LIMIT -1 OFFSET ?)",
        (lead_list.partner, _MAX_LEAD_LISTS_PER_PERSON),
    )


def remove_lead_list(db: sqlite3.Connection, lead_list: LeadList) -> None:
    db.execute("DELETE FROM lead_list WHERE device = ?", (lead_list.device,))


def hidden_leads(db: sqlite3.Connection) -> set[AuthorId]:
    """Return the authors whose items appear only in search results.

    They are leads (second-degree contacts), and former leads whose records may still be stored.
    """
    return {author for (author,) in db.execute("SELECT author FROM lead")}


def is_hidden_lead(db: sqlite3.Connection, author: AuthorId) -> bool:
    return db.execute("SELECT 1 FROM lead WHERE author = ?", (author,)).fetchone() is not None


def plan_lead_hiding(
    db: sqlite3.Connection, leads: Collection[AuthorId], known: Collection[AuthorId]
) -> tuple[set[AuthorId], set[AuthorId]]:
    """Return two sets: the `leads` to start hiding, and the hidden leads to stop hiding.

    A lead is not hidden any more if the lead is now in `known`, or has been in direct contact with this
    machine.
    """
    hidden = hidden_leads(db)
    if not (hidden or leads):
        return set(), set()
    direct_contacts = {author for (author,) in db.execute("SELECT author FROM peer WHERE last_seen NOT NULL")}
    return set(leads) - direct_contacts - hidden, hidden.intersection(direct_contacts.union(known))


def update_hidden_leads(
    db: sqlite3.Connection, leads: Collection[AuthorId], known: Collection[AuthorId]
) -> None:
    """Hide the new `leads`, so that their items appear only in search results.

    Stop hiding the leads who are now in `known`, or have been in direct contact with this machine.

    One who stays a stranger loses her texts, since other strangers could now fetch them.
    """
    leads_to_hide, leads_to_show = plan_lead_hiding(db, leads, known)
    db.executemany("INSERT INTO lead (author) VALUES (?)", [(author,) for author in leads_to_hide])
    drop_texts_by(db, leads_to_show.difference(known))
    unhide_leads(db, leads_to_show)


def unhide_leads(db: sqlite3.Connection, authors: Iterable[AuthorId]) -> None:
    db.executemany("DELETE FROM lead WHERE author = ?", [(author,) for author in authors])


def leads_left_out_by_quota(db: sqlite3.Connection) -> set[AuthorId]:
    return {author for (author,) in db.execute("SELECT author FROM lead_cut WHERE is_left_out")}
