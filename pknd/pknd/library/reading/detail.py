"""Full description of an item: its fields, text, comments, links and versions."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pkn_protocol.control.items import (
    Contributor,
    Cutting,
    ItemDetail,
    Reference,
    TextState,
)
from pkn_protocol.control.references import item_link
from pkn_protocol.records import model
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key
from pkn_protocol.records.model import Item
from pkn_protocol.search.believed import is_text
from pkn_protocol.search.bookmarks import has_page
from pknd.library.editing.erasing_plans import is_joint
from pknd.library.links.resolved import links_in
from pknd.library.links.tables import missing_in
from pknd.library.links.titles import linking_by_name
from pknd.library.publishing.bookmarks import is_feed_entry
from pknd.library.reading.summaries import Holders, summary_of
from pknd.library.reading.trash import trasher
from pknd.library.reading.whereabouts import folder_of, parent_note
from pknd.library.remarks.views import comments_of, ratings_of, shares_of, tags_of
from pknd.library.versions.history import named
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import lost_original
from pknd.storage.store.contents.reading import SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.audience_changes import new_item_of
from pknd.storage.store.records.links import linked_ids
from pknd.storage.store.records.lookup import Held, backlinks, get, notices_before, versions
from pknd.storage.store.records.remarks import remarks_on
from pknd.storage.store.records.states import current_version, state_of
from pknd.storage.store.sources.feeds import enclosures_of
from pknd.storage.store.sources.web_pages import web_page_text

_MOST_CUTTINGS = 50
_MOST_BACKLINKS = 50


def detail_of(
    db: sqlite3.Connection, files: BlockFiles, held: Held, view: PeopleView, holders: Holders, *, now: int
) -> ItemDetail:
    """Describe an item in full, without fetching anything. `now` is in ms since 1970."""
    record, item = held.record, held.record.body
    if not isinstance(item, model.Item):
        raise TypeError(f"a {record.kind} is not an item")
    summary = summary_of(db, held, view, holders)
    all_versions = versions(db, record.item_id)
    contributors = dict.fromkeys(one.record.author for one in reversed(all_versions) if one.shown)
    item_state = state_of(db, record.item_id)
    trash, missing = item_state.trash, set(item_state.heads).difference(item_state.readable)
    awaited = (one.record.author for one in all_versions if one.record.id in missing)
    cuttings = cuttings_of(db, all_versions, view)
    cut = {one.id for one in cuttings}
    text = read_text(db, files, held, most=SHOWN_TEXT_BYTES)
    linked, targets = links_in(db, record, text or "")
    linking = backlinks(db, record.item_id, most=_MOST_BACKLINKS)
    linking += linking_by_name(db, record.item_id, most=_MOST_BACKLINKS)
    said = remarks_on(db, record.item_id, now=now)
    if item.payload is None or not is_text(item.payload):
        state = TextState.NONE
    elif text is None:
        state = TextState.UNREACHABLE
    else:
        state = TextState.CUT if item.payload.size > SHOWN_TEXT_BYTES else TextState.WHOLE
    return ItemDetail(
        id=summary.id,
        item=summary.item,
        kind=summary.kind,
        title=item.title,
        author=summary.author,
        author_name=summary.author_name,
        author_claimed=summary.author_claimed,
        author_left=summary.author_left,
        begun_by=summary.begun_by,
        by=record.by.hex(),
        trust=summary.trust,
        distance=summary.distance,
        time=record.time,
        dated=record.dated,
        expires=record.expires,
        tags=item.tags,
        lang=item.lang,
        excerpt=summary.excerpt,
        audience=summary.audience,
        url=item.url,
        folder=folder_of(db, record.item_id),
        attached_to=parent_note(db, record.item_id),
        name=item.name,
        media_type=summary.media_type,
        size=summary.size,
        payload_cid=None if item.payload is None else cid_text(item.payload.cid),
        have_payload=summary.have_payload,
        sources=summary.sources,
        verified=True,
        replaces=tuple(map(cid_text, record.replaces)),
        derived_from=None if item.derived_from is None else cid_text(item.derived_from),
        links=tuple(map(cid_text, linked_ids(db, record))),
        heads=tuple(map(cid_text, item_state.readable)),
        in_circle=item_state.circle in view.circles,
        awaited=tuple(Contributor(*named(view, one), own=one == view.me) for one in dict.fromkeys(awaited)),
        trashed=trash.time if item_state.is_trashed else None,
        trashed_by=trasher(item_state, view),
        versions=len(all_versions),
        contributors=tuple(
            Contributor(*named(view, author), own=author == view.me) for author in contributors
        ),
        comments=comments_of(db, said.comments, view, versions={v.record.id for v in all_versions}),
        ratings=ratings_of(said, view),
        backlinks=tuple(
            Reference(
                cid_text(other.record.item_id),
                other.record.body.title,
                stranger=view.distance(other.record.author, other.record.audience) is None,
                author=did_key(other.record.author),
            )
            for other in {one.record.item_id: one for one in linking}.values()
            if isinstance(other.record.body, model.Item) and cid_text(other.record.item_id) not in cut
        ),
        linked=linked,
        targets=targets,
        missing_links=missing_in(db, record, text or "", targets),
        link=item_link(summary.item),
        text=text,
        text_state=state,
        page_text=web_page_text(db, record),
        has_page=has_page(record),
        from_feed=is_feed_entry(db, held),
        enclosures=len(enclosures_of(db, record.item_id)),
        cuttings=cuttings,
        moved_to=cid_text(new) if (new := new_item_of(db, record.item_id)) else None,
        earlier=tuple(cid_text(one.record.id) for one in notices_before(db, record.item_id)),
        joint=item_state.owner == view.me and is_joint(db, view, item_state),
        cut_from=origin_of(db, item, view),
        lost_original=str(lost) if (lost := lost_original(db, held.rowid)) is not None else None,
        tags_by=tags_of(said.taggings, view),
        shares=shares_of(said.shares, view),
    )


def cuttings_of(db: sqlite3.Connection, held: Sequence[Held], view: PeopleView) -> tuple[Cutting, ...]:
    """List the excerpts that people in the user's network have made from an item, newest first."""
    if not held:
        return ()
    item = held[0].record.item_id
    names = {item, *(cid for one in held for cid in (one.record.id, *one.record.replaces))}
    return tuple(
        _shape(other.record.item_id, other.record.body.title, other.record.author, view)
        for other in backlinks(db, item, most=_MOST_CUTTINGS)
        if isinstance(other.record.body, Item)
        and (other.record.body.derived_from in names or _is_first_link(other.record.body, item))
        and view.distance(other.record.author, other.record.audience) is not None
    )


def origin_of(db: sqlite3.Connection, item: Item, view: PeopleView) -> Cutting | None:
    """Describe the item from which an excerpt was taken. Return None if no such item is stored."""
    if item.derived_from is None:
        return None
    # The version that was cut may be missing; then another one names the item.
    held = get(db, item.derived_from) or current_version(db, (*item.links, item.derived_from)[0])
    if held is None or not isinstance(held.record.body, Item):
        return None
    return _shape(held.record.item_id, held.record.body.title, held.record.author, view)


def _is_first_link(item: Item, origin: Cid) -> bool:
    return item.derived_from is not None and item.links[:1] == (origin,)


def _shape(item: Cid, title: str, author: AuthorId, view: PeopleView) -> Cutting:
    name, claimed = view.name(author)
    return Cutting(cid_text(item), title, did_key(author), name, claimed, own=author == view.me)
