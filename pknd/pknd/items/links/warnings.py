"""Warnings about links that will not work for the readers of a text."""

import sqlite3
from collections.abc import Iterable, Sequence
from dataclasses import replace
from posixpath import basename

from pkn_protocol.amounts import summarise_names
from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import name_in
from pkn_protocol.teams.sections import followed_team
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.items.links.tables import comment_targets, targets_in
from pknd.items.links.targets import hrefs_of
from pknd.items.links.titles import LinkOrigin, is_file_link, link_origin_of, name_in_link
from pknd.social.trust.audiences import describe_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.items.hidden_trash import is_hidden_trash
from pknd.storage.store.records.items.states import STATE_OF_FOUND_ITEMS, state_of
from pknd.storage.store.rows import select_from_values

_MAX_LISTED_NAMES = 5
_WEBSITE_LINK_PREFIXES = ("/", "www.")


def link_warnings(
    db: sqlite3.Connection,
    view: PeopleView,
    origin: LinkOrigin,
    targets: Iterable[Cid],
    missing: Sequence[str],
) -> tuple[str, ...]:
    """Return warnings about links to missing pages, and to items that some readers cannot open."""
    titles_by_readers: dict[str, list[str]] = {}
    trashed_titles = []
    linked = dict.fromkeys(targets)
    if name_in(origin.audience) is not None:
        # Most links stay within the circle, and an index page has hundreds.
        same_circle_query = f"SELECT column1 FROM {STATE_OF_FOUND_ITEMS} AND live AND audience = ?"  # noqa: S608
        for (cid,) in select_from_values(db, same_circle_query, [(cid,) for cid in linked], origin.audience):
            del linked[cid]
    for state in (state_of(db, cid) for cid in linked):
        if state.is_trashed:
            trashed_titles += [] if is_hidden_trash(db, state.item) else [state.text_merge.title]
        elif state.heads and (readers := _describe_narrower_readers(view, origin, state)):
            titles_by_readers.setdefault(readers, []).append(state.text_merge.title)
    warnings = [
        f"some readers may not be able to open {_quote_names(titles)}:"
        f" {'they are' if titles[1:] else 'it is'} for {readers}"
        for readers, titles in titles_by_readers.items()
    ]
    if trashed_titles:
        warnings.append(f"it links to {_quote_names(trashed_titles)} in the trash")
    if names := list(dict.fromkeys(map(name_in_link, missing))):
        warnings.append(
            f"no page is called {_quote_names(names)} yet; a link works as soon as its page exists"
        )
    return tuple(warnings)


def comment_warnings(
    db: sqlite3.Connection, view: PeopleView, commented: Record, text: str
) -> tuple[str, ...]:
    """Return warnings about links in the user's comment that will not work for its readers."""
    targets, missing_page_hrefs = comment_targets(db, commented, view.me, text)
    return link_warnings(
        db, view, replace(link_origin_of(db, commented), author=view.me), targets.values(), missing_page_hrefs
    )


def file_warnings(db: sqlite3.Connection, record: Record, parsed: ParsedContent) -> tuple[str, ...]:
    """Return a warning that names the linked pictures and files that were not published with a text."""
    hrefs = hrefs_of(parsed)
    resolved_targets = targets_in(db, record, parsed.text or "", lambda _: hrefs)
    # Org writes [[file:a.png]]. A saved web page has addresses of its own site.
    unresolved_hrefs = (
        href.replace("[[file:", "[[")
        for href in hrefs
        if href not in resolved_targets and not href.startswith(_WEBSITE_LINK_PREFIXES)
    )
    if names := list(
        dict.fromkeys(basename(name_in_link(href)) for href in unresolved_hrefs if is_file_link(href))
    ):
        text = f"it was published without {_quote_names(names)}; import the text together with its files"
        return (Notice(text, code=NoticeCode.FILES_LEFT_OUT),)
    return ()


def _describe_narrower_readers(view: PeopleView, origin: LinkOrigin, target: ItemState) -> str | None:
    """Describe the audience of the linked item `target`, for a warning that some readers cannot open it.

    Return None if every reader of the linking text can open `target`.
    """
    audience = target.audience or PUBLIC
    owner = target.creator
    writer = origin.owner or origin.author
    if audience == PUBLIC or origin.audience == PRIVATE or (audience, owner) == (origin.audience, writer):
        return None
    if audience == followed_team(view.circles.get(origin.audience)):
        return None
    # Each person has trusted people of their own, and only the user's are known here.
    are_readers_known = origin.audience != PUBLIC and (
        writer == view.me or name_in(origin.audience) is not None
    )
    if owner is not None and owner != view.me and name_in(audience) is None:
        if are_readers_known and view.readers(origin.audience) <= {owner}:
            return None
        name = view.label(owner)
        if view.reader_set(audience):
            return f"{name}, {describe_audience(view, audience)}"
        return f"people whom {name} trusts" if audience == TRUSTED else f"{name} and you"
    if are_readers_known and not widens_audience(audience, origin.audience, view):
        return None
    return "people whom you trust" if audience == TRUSTED else describe_audience(view, audience)


def _quote_names(names: Sequence[str]) -> str:
    return summarise_names([f'"{name}"' for name in names], _MAX_LISTED_NAMES)
