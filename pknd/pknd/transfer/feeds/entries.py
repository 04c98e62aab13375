"""Entries of feeds as private items: which are new, which have changed, and how long they stay."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import field, replace
from urllib.parse import urlsplit

from pkn_protocol.records import limits
from pkn_protocol.records.feed_entries import FeedEntryInfo, read_feed_entry
from pkn_protocol.records.ids import Cid
from pkn_protocol.values import value_class
from pknd.base.sizes import rounded_size
from pknd.formats.capture.fields.tags import BadTag, clean_tag
from pknd.formats.capture.parsed_content import ItemKind, ParsedContent, first_line
from pknd.formats.capture.syntax.excerpts import truncate_utf8
from pknd.formats.capture.syntax.html_markdown import escape_markdown, link_target
from pknd.formats.capture.syntax.markdown_stripping import plain_inline
from pknd.formats.media.feed_facts import MAX_ENTRIES, Enclosure, FeedEntry, FeedFacts
from pknd.library.publishing.revisions import draft_next_version
from pknd.library.publishing.version_drafts import SignedDraft, UnsignedVersion
from pknd.library.versions.successors import find_replaced_ids
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import get_record, stored_versions
from pknd.storage.store.sources.feeds import (
    StoredEnclosure,
    StoredEntry,
    StoredFeed,
    digest_of,
    entries_by_url_digest,
    entries_of,
    put_enclosures,
    put_entries,
    put_transcript_addresses,
    rename_entries,
    update_listed_entries,
)
from pknd.transfer.feeds.identity import assign_keys, find_orphaned_item, is_unchanged, list_distinct_entries

_MIN_VERSION_INTERVAL_MS = 6 * 3600 * 1000
"""Some feeds change a word at each request. So an entry gets a new version at most four times a day."""
_RENEWAL_WINDOW_DIVISOR = 8
"""Divisor of the retention time: with 8, an entry is renewed in the last eighth of its lifetime.

Only entries that their feed still lists are renewed.
"""
_MEDIA_LABELS = {"audio": "Recording", "video": "Film", "image": "Picture"}
_MAX_TITLE_CHARS = 80


@value_class
class PlannedEntry:
    """An item to write for a feed entry, with the database rows to store once the item has an id."""

    draft: UnsignedVersion
    entry: StoredEntry
    enclosures: tuple[Enclosure, ...]


@value_class
class EntriesPlan:
    """Changes to store after a feed was fetched."""

    to_write: tuple[PlannedEntry, ...] = ()
    duplicates: tuple[StoredEntry, ...] = ()
    """Entries that have an item already, for example from another feed."""
    listed_keys: frozenset[bytes] = frozenset()
    """The keys of all entries that the feed lists now."""
    renamed_keys: tuple[tuple[bytes, bytes], ...] = ()
    """A pair of old key and new key for each entry whose id has changed."""
    enclosures: tuple[tuple[Cid, tuple[Enclosure, ...]], ...] = ()  # of known entries
    transcripts: Mapping[bytes, tuple[str, ...]] = field(default_factory=dict)
    """Transcript URLs by entry key.

    Unchanged entries are included, since a transcript often appears days after its entry.
    """

    @property
    def new_count(self) -> int:
        """The number of new entries to write."""
        return sum(planned.draft.item is None for planned in self.to_write)


def plan_entries(
    db: sqlite3.Connection, feed: StoredFeed, facts: FeedFacts, *, now: int, retention_ms: int
) -> EntriesPlan:
    """Decide what to write for a feed's entries, oldest first. An entry expires after `retention_ms`."""
    stored_entries = entries_of(db, feed.number)
    by_address = entries_by_url_digest(db, [digest_of(entry.url) for entry in facts.entries if entry.url])
    to_write: list[PlannedEntry] = []
    duplicates: list[StoredEntry] = []
    enclosures = []
    title = truncate_utf8(feed.title or facts.title or urlsplit(feed.url).hostname or "", limits.NAME_BYTES)
    listed = assign_keys(
        db,
        list_distinct_entries(facts, lambda entry: parse_entry_content(entry, feed, facts)),
        stored_entries,
    )
    # An old entry without a row may have expired or been deleted, unless it was old when the feed was added.
    # Release 0.6 left those out.
    never_imported = [entry for entry in facts.entries if entry.time and entry.time <= feed.added][
        MAX_ENTRIES:
    ]
    old_entries = set(facts.entries[MAX_ENTRIES:] if stored_entries else ()).difference(never_imported)
    for guid, (listed_entry, previous) in listed.items():
        address = listed_entry.address
        digest = listed_entry.digest
        duplicate = by_address.get(address or b"")
        if previous is None and duplicate is not None and duplicate.feed != feed.number:
            duplicates.append(
                StoredEntry(
                    feed.number,
                    guid,
                    address,
                    digest,
                    duplicate.item,
                    duplicate.record,
                    now,
                    duplicate.expires,
                )
            )
            continue
        if previous is None and (orphaned_item := find_orphaned_item(db, listed_entry)):
            # A version without expiry may be the user's edit.
            version = orphaned_item.id if orphaned_item.expires else orphaned_item.item_id
            duplicates.append(
                StoredEntry(
                    feed.number,
                    guid,
                    address,
                    digest,
                    orphaned_item.item_id,
                    version,
                    now,
                    orphaned_item.expires,
                )
            )
            enclosures.append((orphaned_item.item_id, listed_entry.entry.enclosures))
            continue
        if previous is not None and previous.digest != digest and is_unchanged(db, listed_entry, previous):
            digest = previous.digest
        stored = StoredEntry(feed.number, guid, address, digest, Cid(b""), Cid(b""), now, now + retention_ms)
        if previous is None and listed_entry.entry in old_entries:
            continue
        if previous is None:
            draft = UnsignedVersion(listed_entry.parsed, PRIVATE, expires=stored.expires)
        elif (
            _needs_new_version(previous, digest, now=now, retention_ms=retention_ms)
            and _is_untouched_by_user(db, previous)
            and (previous_version := get_record(db, previous.record))
        ):
            state = state_of(db, previous.item)
            draft = draft_next_version(
                state,
                previous_version.record,
                listed_entry.parsed,
                find_replaced_ids(db, {previous.record, *state.heads}),
            )
            draft = replace(draft, expires=None if previous.expires is None else stored.expires)
        else:
            continue
        enclosure_fields = tuple(
            (part.url, part.media_type, part.size) for part in listed_entry.entry.enclosures
        )
        draft = replace(
            draft.with_fields(feed=title),
            feed_entry=FeedEntryInfo(feed.first_url, guid, address, digest, enclosure_fields),
        )
        to_write.append(PlannedEntry(draft, stored, listed_entry.entry.enclosures))
    renamed = tuple(
        (previous.guid, guid) for guid, (_, previous) in listed.items() if previous and previous.guid != guid
    )
    transcripts = {guid: listed_entry.entry.transcripts for guid, (listed_entry, _) in listed.items()}
    return EntriesPlan(
        tuple(to_write), tuple(duplicates), frozenset(listed), renamed, tuple(enclosures), transcripts
    )


def prepare_entry_updates(
    plan: EntriesPlan, signed_drafts: Sequence[SignedDraft], feed: int, *, now: int
) -> Callable[[sqlite3.Connection], None]:
    """Return a callback that stores the plan's rows for the feed's entries.

    The callback runs in the transaction that writes the entries' items.
    """

    def store_entries(db: sqlite3.Connection) -> None:
        rename_entries(db, feed, plan.renamed_keys)
        put_entries(db, [*plan.duplicates, *_to_stored_entries(plan.to_write, signed_drafts)])
        update_listed_entries(db, feed, plan.listed_keys, now=now)
        put_transcript_addresses(db, feed, plan.transcripts)
        written_enclosures = (
            (signed_draft.record.item_id, planned_entry.enclosures)
            for planned_entry, signed_draft in zip(plan.to_write, signed_drafts, strict=True)
        )
        for item, enclosures in (*plan.enclosures, *written_enclosures):
            put_enclosures(
                db,
                item,
                [
                    StoredEnclosure(enclosure.url, enclosure.media_type, enclosure.size)
                    for enclosure in enclosures
                ],
            )

    return store_entries


def _to_stored_entries(
    planned: Sequence[PlannedEntry], signed_drafts: Sequence[SignedDraft]
) -> Iterator[StoredEntry]:
    for planned_entry, signed_draft in zip(planned, signed_drafts, strict=True):
        entry = planned_entry.entry
        yield StoredEntry(
            entry.feed,
            entry.guid,
            entry.address,
            entry.digest,
            signed_draft.record.item_id,
            signed_draft.record.id,
            entry.written_at,
            planned_entry.draft.expires,
        )


def needs_renewal(db: sqlite3.Connection, feed: int, *, now: int, retention_ms: int) -> bool:
    """Tell whether an entry that a feed still lists is about to expire."""
    entries = entries_of(db, feed).values()
    return any(
        entry.is_listed and _expires_soon(entry, now, retention_ms) and _is_untouched_by_user(db, entry)
        for entry in entries
    )


def _expires_soon(entry: StoredEntry, now: int, retention_ms: int) -> bool:
    return entry.expires is not None and entry.expires - now < retention_ms // _RENEWAL_WINDOW_DIVISOR


def _needs_new_version(previous: StoredEntry, digest: bytes, *, now: int, retention_ms: int) -> bool:
    if _expires_soon(previous, now, retention_ms):
        return True
    return previous.digest != digest and now - previous.written_at >= _MIN_VERSION_INTERVAL_MS


def _is_untouched_by_user(db: sqlite3.Connection, previous: StoredEntry) -> bool:
    """Tell whether an entry's item is still as the feed gave it: the user has not retracted or edited it."""
    heads = [version.record for version in stored_versions(db, previous.item) if version.head]
    return bool(heads) and all(head.id == previous.record or read_feed_entry(head) for head in heads)


def parse_entry_content(entry: FeedEntry, feed: StoredFeed, facts: FeedFacts) -> ParsedContent:
    """Convert an entry into a bookmark with its text, its author and links to its recordings."""
    source = feed.title or facts.title
    byline = ", ".join(escape_markdown(part) for part in (entry.author, source) if part)
    enclosures = "\n".join(
        f"- [{_enclosure_label(enclosure)}]({link_target(enclosure.url)})" for enclosure in entry.enclosures
    )
    text = "\n\n".join(part for part in (f"*{byline}*" if byline else "", entry.text, enclosures) if part)
    data = text.encode("utf-8", "replace")
    fallback_title = plain_inline(first_line(entry.text, strip="#>")) or entry.url or "Untitled"
    return ParsedContent(
        kind=ItemKind.BOOKMARK,
        title=entry.title
        or (
            fallback_title
            if len(fallback_title) <= _MAX_TITLE_CHARS
            else f"{fallback_title[: _MAX_TITLE_CHARS - 1]}…"
        ),
        media_type="text/markdown",
        text=text,
        excerpt=entry.text or enclosures,
        data=data,
        size=len(data),
        tags=tuple(_clean_tags((*feed.tags, *entry.tags)))[: limits.TAGS],
        dated=entry.time,
        url=entry.url if entry.url and len(entry.url.encode()) <= limits.URL_BYTES else None,
    )


def _enclosure_label(enclosure: Enclosure) -> str:
    kind = _MEDIA_LABELS.get(enclosure.media_type.partition("/")[0], "File")
    return f"{kind}, {rounded_size(enclosure.size)}" if enclosure.size else kind


def _clean_tags(tags: Sequence[str]) -> Iterator[str]:
    seen = set()
    for tag in tags:
        with suppress(BadTag):
            clean = clean_tag(tag)
            if clean.casefold() not in seen:
                seen.add(clean.casefold())
                yield clean
