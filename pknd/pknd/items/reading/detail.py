"""Full description of an item: its fields, text, comments, links and versions."""

import sqlite3

from pkn_protocol.control.items import Contributor, ItemDetail, TextState
from pkn_protocol.control.references import item_link
from pkn_protocol.pages.history import mergeable_type
from pkn_protocol.records import model
from pkn_protocol.records.ids import cid_text
from pkn_protocol.search.believed import is_text
from pkn_protocol.search.bookmarks import has_page
from pknd.formats.capture.files.reading import format_path
from pknd.items.deleting.plans import has_other_authors
from pknd.items.links.link_cache import LinkCache, describe_origin
from pknd.items.reading.item_location import folder_of, parent_note
from pknd.items.reading.summaries import SourceDevices, summary_of
from pknd.items.reading.trash import who_trashed
from pknd.items.reading.trash_days import expiry_of
from pknd.items.remarks.comment_pages import read_comment_page
from pknd.items.remarks.telling import describe_telling
from pknd.items.remarks.views import describe_comments, describe_shares, describe_tags, summarise_ratings
from pknd.items.sources.files import find_source_path
from pknd.items.versions.history import identify_commenter, identify_person
from pknd.items.versions.item_text import load_versions
from pknd.items.versions.missed_moves import find_missed_move
from pknd.social.trust.view import PeopleView
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import lost_original_error
from pknd.storage.store.contents.reading import MAX_SHOWN_TEXT_BYTES, read_text
from pknd.storage.store.records.discussion.comment_lists import CommentList
from pknd.storage.store.records.discussion.remarks import remarks_on
from pknd.storage.store.records.items.audience_changes import current_item_id, replacement_of
from pknd.storage.store.records.items.own_trash import items_before_trash
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.version_list import VersionIds, count_versions, writers_of
from pknd.storage.store.records.lookup import StoredRecord, earlier_notices
from pknd.storage.store.records.quotas.supplied import last_readable_version
from pknd.storage.store.sources.feeds import enclosures_of
from pknd.storage.store.sources.web_pages import plain_text, saved_page


def detail_of(
    db: sqlite3.Connection,
    files: BlockFiles,
    stored: StoredRecord,
    view: PeopleView,
    holders: SourceDevices,
    connections: LinkCache,
    *,
    page: int,
    now: int,
) -> ItemDetail:
    """Describe an item from local data. `page` selects a page of comments and backlinks. `now` is Unix ms."""
    record = stored.record
    item = stored.record.body
    if not isinstance(item, model.Item):
        raise TypeError(f"a {record.kind} is not a page or file")
    summary = summary_of(db, stored, view, holders)
    item_state = state_of(db, record.item_id)
    present_state = item_state if item_state.heads else state_of(db, current_item_id(db, record.item_id))
    unreadable_heads = load_versions(
        db, [head for head in item_state.heads if head not in item_state.readable_versions]
    )
    awaited_authors = dict.fromkeys(version.record.author for version in unreadable_heads)
    text = read_text(db, files, stored.record, max_bytes=MAX_SHOWN_TEXT_BYTES)
    outgoing = connections.outgoing(db, record, text)
    incoming = connections.incoming(db, record.item_id, page or 1)
    remarks = remarks_on(db, record.item_id, now=now, with_comments=False)
    discussion = read_comment_page(db, stored, view, page, now=now)
    contributors = {author: identify_person(view, author) for author in writers_of(db, record.item_id)}
    for suggestion in discussion.accepted:
        contributors.setdefault(suggestion.author, identify_commenter(db, view, suggestion))
    if item.payload is None or not is_text(item.payload):
        text_state = TextState.NONE
    elif text is None:
        text_state = TextState.UNREACHABLE
    else:
        text_state = TextState.CUT if item.payload.size > MAX_SHOWN_TEXT_BYTES else TextState.WHOLE
    web_page = saved_page(db, record)
    missed_move = find_missed_move(db, item_state)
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
        by_assistant=summary.by_assistant,
        source_file=format_path(path) if (path := find_source_path(db, record.item_id)) else None,
        colleague=summary.colleague,
        through=summary.through,
        known_by=summary.known_by,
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
        changed_original=summary.changed_original,
        missed_move=cid_text(missed_move.new_item) if missed_move else None,
        may_carry_over=bool(missed_move and item_state.owner == view.me and mergeable_type(record)),
        named_readers=summary.named_readers,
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
        awaited=tuple(
            Contributor(*identify_person(view, author), own=author == view.me) for author in awaited_authors
        ),
        trashed=item_state.trash.time if item_state.is_trashed else None,
        ended=item_state.ended,
        trashed_by=who_trashed(item_state, view),
        versions=count_versions(db, record.item_id) - (len(item_state.late_versions) if stored.shown else 0),
        contributors=tuple(
            Contributor(*name, own=author == view.me) for author, name in contributors.items()
        ),
        comments=describe_comments(
            db, discussion.comments, view, versions=VersionIds(db, record.item_id), files=files
        ),
        comment_count=discussion.count,
        comments_before_trash=tuple(
            comment
            for old in reversed(items_before_trash(db, record.item_id))
            for comment in describe_comments(
                db, CommentList(db, old, now=now).list_all(), view, versions=VersionIds(db, old), files=files
            )
        ),
        in_own_trash=present_state.is_in_own_trash,
        erased_after=expiry_of(db, present_state),
        waits_for_file=present_state.waits_for_file,
        ratings=summarise_ratings(remarks, view),
        backlinks=incoming.backlinks,
        backlink_count=incoming.count,
        linked=outgoing.linked,
        targets=dict(outgoing.targets),
        missing_links=outgoing.missing,
        link=item_link(summary.item),
        text=text,
        text_state=text_state,
        page_text=plain_text(web_page) if web_page else None,
        page_markdown=web_page.text if web_page and web_page.is_markdown else None,
        feed=summary.feed,
        has_page=has_page(record),
        from_feed=summary.feed is not None and record.kind != "file",
        enclosures=len(enclosures_of(db, record.item_id)),
        cuttings=incoming.cuttings,
        annexes=incoming.annexes,
        moved_to=cid_text(new_item) if (new_item := replacement_of(db, record.item_id)) else None,
        earlier=tuple(cid_text(notice.record.id) for notice in earlier_notices(db, record.item_id)),
        joint=item_state.owner == view.me and has_other_authors(db, view, item_state),
        cut_from=describe_origin(db, item, view),
        lost_original=str(lost) if (lost := lost_original_error(db, stored.rowid)) is not None else None,
        tags_by=describe_tags(remarks.taggings, view),
        shares=describe_shares(remarks.shares, view),
        telling=describe_telling(db, view, item_state, record),
        earlier_text=_read_earlier_text(db, files, stored) if text_state is TextState.UNREACHABLE else None,
    )


def _read_earlier_text(db: sqlite3.Connection, files: BlockFiles, version: StoredRecord) -> str | None:
    """Read the text that a copy had before `version`, if that is current and has the same format."""
    earlier = last_readable_version(db, version.record.item_id) if version.head else None
    if earlier is None or mergeable_type(earlier.record) != mergeable_type(version.record):
        return None
    return read_text(db, files, earlier.record, max_bytes=MAX_SHOWN_TEXT_BYTES)
