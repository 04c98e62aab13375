"""Full description of an item: its fields, text, comments, links and versions."""

from __future__ import annotations

import sqlite3

from pkn_protocol.control.items import Contributor, ItemDetail, TextState
from pkn_protocol.control.references import item_link
from pkn_protocol.records import model
from pkn_protocol.records.ids import cid_text
from pkn_protocol.search.believed import is_text
from pkn_protocol.search.bookmarks import has_page
from pknd.library.deleting.plans import is_joint
from pknd.library.links.connections import Connections, origin_of
from pknd.library.reading.summaries import Holders, summary_of
from pknd.library.reading.trash import trasher
from pknd.library.reading.whereabouts import folder_of, parent_note
from pknd.library.remarks.comment_pages import comment_page
from pknd.library.remarks.views import comments_of, ratings_of, shares_of, tags_of
from pknd.library.versions.history import named, writer_of
from pknd.library.versions.item_text import held_versions
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import lost_original
from pknd.storage.store.contents.reading import SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.audience_changes import new_item_of
from pknd.storage.store.records.lookup import StoredRecord, notices_before
from pknd.storage.store.records.remarks import remarks_on
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.version_list import VersionIds, count_versions, writers_of
from pknd.storage.store.sources.feeds import enclosures_of
from pknd.storage.store.sources.web_pages import plain_text, saved_page


def detail_of(
    db: sqlite3.Connection,
    files: BlockFiles,
    held: StoredRecord,
    view: PeopleView,
    holders: Holders,
    connections: Connections,
    *,
    page: int,
    now: int,
) -> ItemDetail:
    """Describe an item from local data. `page` selects a page of comments and backlinks. `now` is Unix ms."""
    record, item = held.record, held.record.body
    if not isinstance(item, model.Item):
        raise TypeError(f"a {record.kind} is not a page or file")
    summary = summary_of(db, held, view, holders)
    item_state = state_of(db, record.item_id)
    missing = held_versions(db, [one for one in item_state.heads if one not in item_state.readable_versions])
    awaited = dict.fromkeys(one.record.author for one in missing)
    text = read_text(db, files, held, most=SHOWN_TEXT_BYTES)
    outgoing = connections.outgoing(db, record, text)
    incoming = connections.incoming(db, record.item_id, page or 1)
    said = remarks_on(db, record.item_id, now=now, comments=False)
    talk = comment_page(db, held, view, page, now=now)
    contributors = {author: named(view, author) for author in writers_of(db, record.item_id)}
    for suggestion in talk.accepted:
        contributors.setdefault(suggestion.author, writer_of(db, view, suggestion))
    if item.payload is None or not is_text(item.payload):
        state = TextState.NONE
    elif text is None:
        state = TextState.UNREACHABLE
    else:
        state = TextState.CUT if item.payload.size > SHOWN_TEXT_BYTES else TextState.WHOLE
    saved = saved_page(db, record)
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
        colleague=summary.colleague,
        through=summary.through,
        unconfirmed_since=summary.unconfirmed_since,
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
        links=outgoing.links,
        heads=tuple(map(cid_text, item_state.readable_versions)),
        in_circle=item_state.circle in view.circles,
        awaited=tuple(Contributor(*named(view, one), own=one == view.me) for one in awaited),
        trashed=item_state.trash.time if item_state.is_trashed else None,
        ended=item_state.ended,
        trashed_by=trasher(item_state, view),
        versions=count_versions(db, record.item_id) - (len(item_state.late_versions) if held.shown else 0),
        contributors=tuple(
            Contributor(*name, own=author == view.me) for author, name in contributors.items()
        ),
        comments=comments_of(db, talk.comments, view, versions=VersionIds(db, record.item_id), files=files),
        comment_count=talk.count,
        ratings=ratings_of(said, view),
        backlinks=incoming.backlinks,
        backlink_count=incoming.count,
        linked=outgoing.linked,
        targets=dict(outgoing.targets),
        missing_links=outgoing.missing,
        link=item_link(summary.item),
        text=text,
        text_state=state,
        page_text=plain_text(saved) if saved else None,
        page_markdown=saved.text if saved and saved.is_markdown else None,
        feed=summary.feed,
        has_page=has_page(record),
        from_feed=summary.feed is not None and record.kind != "file",
        enclosures=len(enclosures_of(db, record.item_id)),
        cuttings=incoming.cuttings,
        annexes=incoming.annexes,
        moved_to=cid_text(new) if (new := new_item_of(db, record.item_id)) else None,
        earlier=tuple(cid_text(one.record.id) for one in notices_before(db, record.item_id)),
        joint=item_state.owner == view.me and is_joint(db, view, item_state),
        cut_from=origin_of(db, item, view),
        lost_original=str(lost) if (lost := lost_original(db, held.rowid)) is not None else None,
        tags_by=tags_of(said.taggings, view),
        shares=shares_of(said.shares, view),
    )
