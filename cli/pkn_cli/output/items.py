"""Items in lists and after publishing, and verdicts on them."""

from __future__ import annotations

from collections.abc import Sequence

from pkn_cli.output.amounts import age, ago, date, size
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.references import after_first_writer, author_name, item_ref, name_of
from pkn_cli.output.referrals import through
from pkn_cli.output.tables import print_table
from pkn_protocol.control.kinds import Kind, Trust
from pkn_protocol.control.summaries import ItemSummary
from pkn_protocol.control.verdicts import Verdict


def author_of(item: ItemSummary) -> str:
    return sanitized(item.feed or "") or through(item.speaker, signer_of(item))


def signer_of(item: ItemSummary) -> str:
    return author_name(
        item.author, item.author_name, claimed=item.author_claimed, own=item.trust is Trust.SELF
    )


def age_of(item: ItemSummary) -> str:
    """Give the date that an item states, or else its age."""
    return age(item.time) if item.dated is None else date(item.dated)


def writers_of(item: ItemSummary) -> str:
    """Name the first writer, and then the last editor if that is another person."""
    return after_first_writer(item.begun_by, author_of(item))


def ref_of(item: ItemSummary) -> str:
    """Return the reference of an item, which edits do not change. A page may have two current versions."""
    return item_ref(id_of(item))


def id_of(item: ItemSummary) -> str:
    """Return the whole id behind `ref_of`."""
    return item.id if item.kind == Kind.PAGE else item.item


def title_of(title: str) -> str:
    return sanitized(title) or "(no title)"


def print_items(items: Sequence[ItemSummary], *, numbered: bool) -> None:
    """Print a table of items; `numbered` begins each line with its number."""
    print_table(
        ["item", "kind", "title", "author", "age", "size", "to", "tags"],
        [
            [
                ref_of(item),
                item.kind,
                "".join(f"[{sanitized(one.mark)}] " for one in item.verdicts[:1]) + title_of(item.title),
                writers_of(item),
                age_of(item),
                size(item.size) if item.size else "",
                item.audience,
                ", ".join(item.tags),
            ]
            for item in items
        ],
        flexible=2,
        soft=(7, 3),
        spare=(7, 5, 6),
        numbered=numbered,
    )


def verdict_words(verdict: Verdict) -> str:
    """Name the mark, its author and its age."""
    mark = sanitized(verdict.mark.replace("-", " "))
    return f"{mark}: {name_of(verdict, own=verdict.own)}, {ago(verdict.time)}"
