"""SQL conditions that decide which records the user sees.

Each function takes the alias that a query gives to the table `record`. The conditions use the aliases
`share`, `sharing`, `own`, `note`, `change` and `answer` for their subqueries, so a caller must pass none of
these.
"""

# ruff: noqa: S608 (the arguments are aliases from the source, never data)

from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.reconciliation.sums import MAX_AHEAD_MS
from pknd.storage.store.settings import OWNER_SQL

REMOTE_COPIES = "supplied WHERE supplied.author NOT IN (SELECT author FROM near)"
"""SQL for the rows of table `supplied`, which describe cached copies of strangers' items.

A peer in between supplied each copy. An item stops counting as a copy once its author is within the user's
trust horizon.
"""
_OPENED_ITEMS = "SELECT item FROM supplied WHERE opened"
_SUPPLIED_BY_NEIGHBOUR = "(supplier IN near OR supplier IN (SELECT person FROM circle_member WHERE present))"


def by_near_sql(alias: str = "record") -> str:
    """Select the records by the user and by people within the horizon."""
    return f"({alias}.author IN (SELECT author FROM near) OR {alias}.author = {OWNER_SQL})"


def in_circle_sql(alias: str = "record") -> str:
    """Select the records in a named circle, whose members count at any trust distance."""
    return f"coalesce(instr({alias}.audience, '/'), 0) > 0"


def by_known_sql(alias: str = "record") -> str:
    """Select the records by the user, by people within the horizon, and by anybody in a named circle."""
    return f"({by_near_sql(alias)} OR {in_circle_sql(alias)})"


def by_colleague_sql(alias: str = "record") -> str:
    """Select the records by the present members of the user's circles."""
    return (
        f"{alias}.author IN (SELECT person FROM circle_member WHERE present AND circle IN"
        f" (SELECT circle FROM circle_member WHERE present AND person = {OWNER_SQL}))"
    )


def not_blocked_sql(alias: str = "record") -> str:
    return f"{alias}.author NOT IN (SELECT author FROM person WHERE trust = 'blocked')"


def not_hidden_by_block_sql(alias: str = "record") -> str:
    """Exclude a blocked person's versions, except in teams, whose members must all read the same text."""
    return f"({not_blocked_sql(alias)} OR {in_circle_sql(alias)})"


def private_items_sql(private_items: PrivateItems, alias: str = "record") -> str:
    """Exclude the private records that a request may not see."""
    if private_items is PrivateItems.ALL:
        return "1"
    is_shared = f"{alias}.audience IS NOT 'private'"
    if private_items is PrivateItems.NONE:
        return is_shared
    return f"({is_shared} OR {assistant_note_sql(alias)})"


def assistant_note_sql(alias: str = "record") -> str:
    """Select the versions of the notes that all assistants may see.

    Any other record of the item hides it, since a comment or a folder's name is private too.
    """
    return (
        f"({alias}.is_open_to_assistants AND NOT EXISTS (SELECT 1 FROM record AS change"
        f" WHERE change.item = {alias}.item AND NOT change.is_open_to_assistants))"
    )


def known_shares_sql(item: str = "record.item", *, in_public: bool = False) -> str:
    """Return the query for known people's shares of an item. `item` is a column or a parameter."""
    query = (
        f"SELECT 1 FROM record AS share INDEXED BY record_item WHERE share.item = {item}"
        f" AND share.kind = 'share' AND +share.shown AND {by_known_sql('share')}"
    )
    return f"{query} AND +share.scope = x''" if in_public else query


def _is_shared_sql(alias: str) -> str:
    return f"EXISTS ({known_shares_sql(f'{alias}.item')})"


_SHARED_ITEMS = (
    f"SELECT item FROM record AS sharing WHERE kind = 'share' AND shown AND {by_known_sql('sharing')}"
)
OPENED_OR_SHARED = f"{_OPENED_ITEMS} UNION {_SHARED_ITEMS}"
"""Query for the items that the user has opened as copies, or that a known person has shared."""


IS_RESERVED_COPY = (
    "(reserved_for NOT NULL AND supplied.author NOT IN lead"
    f" AND NOT EXISTS ({known_shares_sql('supplied.item', in_public=True)}))"
)
"""Condition on a row of `supplied`: only a search that keeps looking has brought it, so no peer gets it.

Peers get a lead's item and a shared one anyway, and would notice if they did not.
"""


def copy_row_sql(alias: str = "record") -> str:
    """Return the table and condition for the row of `supplied` that describes a record's cached copy."""
    return (
        f"{REMOTE_COPIES} AND supplied.item = {alias}.item"
        f" AND (supplied.author = {alias}.author OR instr(supplied.records, {alias}.id))"
    )


def not_carried_copy_sql(alias: str = "record") -> str:
    """Exclude the cached copies that are stored only to pass on to other people.

    These are the copies that the user has not opened and that no known person has shared.
    """
    return f"NOT EXISTS (SELECT 1 FROM {copy_row_sql(alias)} AND NOT opened AND NOT {_is_shared_sql(alias)})"


def introduced_sql(alias: str = "record") -> str:
    """Select the records in a named circle, and those of items that a known person supplied or shared."""
    return (
        f"({in_circle_sql(alias)} OR {_is_shared_sql(alias)}"
        f" OR EXISTS (SELECT 1 FROM {copy_row_sql(alias)} AND {_SUPPLIED_BY_NEIGHBOUR}))"
    )


def no_hidden_lead_sql(alias: str = "record", *, for_few_rows: bool = False) -> str:
    """Exclude the public records of hidden leads (friends' friends whom the user never met).

    The records of an item are not excluded if the user has opened the item, or a known person has shared it.
    A share of the user's own item uncovers nothing.

    By default SQLite first lists all opened and shared items, which suits a query through many records.
    With `for_few_rows`, it looks up each record's item instead.
    """
    is_opened = f"+{alias}.item IN ({_OPENED_ITEMS})"
    is_shared = f"+{alias}.item IN ({_SHARED_ITEMS})"
    if for_few_rows:
        is_opened = f"EXISTS ({_OPENED_ITEMS} AND supplied.item = {alias}.item)"
        is_shared = _is_shared_sql(alias)
    return (
        f"(+{alias}.author NOT IN lead OR {alias}.audience NOT NULL"
        f" OR ({is_opened} AND EXISTS (SELECT 1 FROM {copy_row_sql(alias)}))"
        f" OR ({is_shared} AND NOT {_on_own_item_sql(alias)}))"
    )


def no_hidden_comment_sql(alias: str = "record") -> str:
    """Like `no_hidden_lead_sql`, but keep the comments on the user's items that tell the user."""
    return f"({no_hidden_lead_sql(alias)} OR ({tells_user_sql(alias)} AND {_on_own_item_sql(alias)}))"


def tells_user_sql(alias: str = "record") -> str:
    """Select the comments whose writers have asked to be named to the user."""
    return f"coalesce(+{alias}.tells = {OWNER_SQL}, 0)"


def _on_own_item_sql(alias: str) -> str:
    return (
        f"EXISTS (SELECT 1 FROM item_state AS own WHERE own.item = {alias}.item AND +own.owner = {OWNER_SQL})"
    )


def shown_head_sql(alias: str = "record") -> str:
    """Select the current versions that count for their items, also those of hidden leads."""
    return f"{alias}.head AND {alias}.shown AND {not_hidden_by_block_sql(alias)}"


def visible_sql(alias: str = "record", *, for_few_rows: bool = False) -> str:
    """Select the current versions that the user may see. `listed_clauses` adds the rules of lists."""
    return f"{shown_head_sql(alias)} AND {no_hidden_lead_sql(alias, for_few_rows=for_few_rows)}"


def listed_clauses(alias: str, now: int, *, leads: bool) -> tuple[list[str], list[object]]:
    """Return the conditions that all lists and searches put on a version, and their parameters.

    With `leads`, the items of hidden leads pass too.
    """
    is_visible = visible_sql(alias)
    is_for_user = not_carried_copy_sql(alias)
    if leads:
        is_visible = shown_head_sql(alias)
        is_for_user = f"(+{alias}.author IN lead OR {is_for_user})"
    clauses = [
        is_visible,
        f"({alias}.expires IS NULL OR {alias}.expires > ?)",
        f"({alias}.time <= ? OR {_may_be_future_dated_sql(alias)})",
        is_for_user,
        no_feed_duplicate_sql(alias),
    ]
    return clauses, [now, now + MAX_AHEAD_MS]


MAYBE_UNLISTED = (
    "SELECT record.rowid AS row FROM author_total CROSS JOIN record INDEXED BY record_expires USING (author)"
    " WHERE expires <= ?"
    " UNION SELECT rowid FROM record INDEXED BY record_listed WHERE head AND shown AND time > ?"
    " UNION SELECT rowid FROM record INDEXED BY record_kind WHERE kind = 'question' AND speaker NOT NULL"
    " UNION SELECT record FROM item_state WHERE item IN (SELECT item FROM supplied"
    "  UNION ALL SELECT twin FROM feed_twin UNION ALL SELECT target FROM record INDEXED BY record_derived"
    "  CROSS JOIN link ON link.record = record.rowid WHERE (is_enclosure OR is_derived) AND is_enclosure)"
    " UNION SELECT rowid FROM record INDEXED BY record_derived"
    "  WHERE (is_enclosure OR is_derived) AND is_enclosure"
)
"""Query for the few rows that a list may leave out whoever wrote them. It takes the present time twice.

Running totals count all rows, so their readers judge these one by one. A new rule of lists needs a line here.
"""


def _may_be_future_dated_sql(alias: str) -> str:
    """Select the current versions that are shown even if they are dated in the future.

    A wrong clock may delay the appearance of a new item, but must not hide an item that was already shown.
    """
    return (
        f"{alias}.id <> {alias}.item OR {alias}.time <= {alias}.received + {MAX_AHEAD_MS}"
        f" OR {alias}.author = {OWNER_SQL} OR EXISTS (SELECT 1 FROM moved WHERE moved.record = {alias}.rowid)"
    )


def not_in_transit_sql(alias: str = "record") -> str:
    """Exclude the notes attached to comments, unless they are meant for the user to read.

    This excludes the notes that the user sent, the notes that the user only forwards, and invitations. The
    pictures of such notes are excluded too.
    """
    is_in_transit = (
        f"note.is_enclosure AND (note.author = {OWNER_SQL} OR NOT EXISTS (SELECT 1 FROM record AS answer"
        " WHERE answer.brings = note.item AND +answer.author = note.author))"
    )
    return (
        f"({alias}.audience IS NULL OR {alias}.audience NOT GLOB 'did:*' OR instr({alias}.audience, '/')"
        f" OR NOT EXISTS (SELECT 1 FROM record AS note WHERE note.rowid IN (SELECT {alias}.rowid UNION ALL"
        f" SELECT link.record FROM link WHERE target = {alias}.item AND {alias}.kind = 'file')"
        f" AND {is_in_transit}))"
    )


def not_own_referral_sql(alias: str = "record") -> str:
    """Exclude the copies of other people's questions that the user wrote in order to pass them on."""
    return (
        f"({alias}.kind <> 'question' OR {alias}.speaker IS NULL OR NOT EXISTS (SELECT 1 FROM item_state"
        f" WHERE item_state.item = {alias}.item AND item_state.owner = {OWNER_SQL}))"
    )


def no_attachment_sql(alias: str = "record") -> str:
    """Exclude the current versions of pictures and files that are attached to a note."""
    return f"NOT EXISTS (SELECT 1 FROM item_state WHERE item_state.record = {alias}.rowid AND attached)"


def no_feed_entry_sql(alias: str = "record") -> str:
    """Exclude feed entries.

    Entries that earlier releases wrote are recognised by their field `feed`, or by being private bookmarks
    that expire.
    """
    return (
        f"NOT {alias}.has_feed AND {alias}.item NOT IN (SELECT item FROM feed_entry)"
        f" AND NOT ({alias}.kind = 'bookmark' AND {alias}.audience IS 'private'"
        f" AND {alias}.expires IS NOT NULL)"
    )


def no_feed_duplicate_sql(alias: str = "record") -> str:
    """Exclude the expiring feed entries that table `feed_twin` lists as duplicates."""
    return f"({alias}.expires IS NULL OR {alias}.item NOT IN (SELECT twin FROM feed_twin))"
