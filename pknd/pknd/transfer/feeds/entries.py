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
from pknd.formats.capture.syntax.excerpts import clipped
from pknd.formats.capture.syntax.html_markdown import link_target, literal
from pknd.formats.capture.syntax.marks import plain_inline
from pknd.formats.media.feed_facts import MAX_ENTRIES, Enclosure, FeedEntry, FeedFacts
from pknd.library.publishing.publisher import SignedDraft, UnsignedVersion
from pknd.library.publishing.revisions import draft_next_version
from pknd.library.versions.successors import find_replaced_ids
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.records.lookup import get_record, stored_versions
from pknd.storage.store.records.states import state_of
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
from pknd.transfer.feeds.identity import held_copy, is_unchanged, keyed, listed_entries

_MIN_VERSION_INTERVAL_MS = 6 * 3600 * 1000
"""Some feeds change a word at each request. So an entry gets a new version at most four times a day."""
_RENEWED_AT = 8
"""An entry that the feed still lists is kept on when this part of its time is left."""
_KINDS = {"audio": "Recording", "video": "Film", "image": "Picture"}
_TITLE_CHARS = 80


@value_class
class PlannedEntry:
    """An item to write for an entry, and what to remember of it once it has an id."""

    draft: UnsignedVersion
    entry: StoredEntry
    enclosures: tuple[Enclosure, ...]


@value_class
class Plan:
    """`known` are entries that another feed has brought already; `listed` all that the feed has now.
    `renamed` has the old and the new key of entries whose id has changed."""

    write: tuple[PlannedEntry, ...] = ()
    known: tuple[StoredEntry, ...] = ()
    listed: frozenset[bytes] = frozenset()
    renamed: tuple[tuple[bytes, bytes], ...] = ()
    enclosures: tuple[tuple[Cid, tuple[Enclosure, ...]], ...] = ()  # of known entries
    transcripts: Mapping[bytes, tuple[str, ...]] = field(default_factory=dict)
    """Their addresses for all listed entries, since a transcript often comes days later."""

    @property
    def new(self) -> int:
        """How many entries are new."""
        return sum(one.draft.item is None for one in self.write)


def plan_entries(db: sqlite3.Connection, feed: StoredFeed, facts: FeedFacts, *, now: int, keep: int) -> Plan:
    """Decide what to write for the entries of a feed, oldest first. `keep`: ms until an entry is deleted."""
    before = entries_of(db, feed.number)
    elsewhere = entries_by_url_digest(db, [digest_of(one.url) for one in facts.entries if one.url])
    write: list[PlannedEntry] = []
    known: list[StoredEntry] = []
    enclosures = []
    title = clipped(feed.title or facts.title or urlsplit(feed.url).hostname or "", limits.NAME_BYTES)
    listed = keyed(db, listed_entries(facts, lambda one: parse_entry_content(one, feed, facts)), before)
    # An old entry without a row may have expired or been deleted, unless it was old when the feed was added.
    # Release 0.6 left those out.
    never_taken = [entry for entry in facts.entries if entry.time and entry.time <= feed.added][MAX_ENTRIES:]
    old = set(facts.entries[MAX_ENTRIES:] if before else ()).difference(never_taken)
    for guid, (one, last) in listed.items():
        address, digest = one.address, one.digest
        same = elsewhere.get(address or b"")
        if last is None and same is not None and same.feed != feed.number:
            known.append(
                StoredEntry(feed.number, guid, address, digest, same.item, same.record, now, same.expires)
            )
            continue
        if last is None and (copy := held_copy(db, one)):
            # A version without expiry may be the user's edit.
            version = copy.id if copy.expires else copy.item_id
            known.append(
                StoredEntry(feed.number, guid, address, digest, copy.item_id, version, now, copy.expires)
            )
            enclosures.append((copy.item_id, one.entry.enclosures))
            continue
        if last is not None and last.digest != digest and is_unchanged(db, one, last):
            digest = last.digest
        stored = StoredEntry(feed.number, guid, address, digest, Cid(b""), Cid(b""), now, now + keep)
        if last is None and one.entry in old:
            continue
        if last is None:
            draft = UnsignedVersion(one.parsed, PRIVATE, expires=stored.expires)
        elif (
            _is_worth_a_version(last, digest, now=now, keep=keep)
            and _is_untouched(db, last)
            and (base := get_record(db, last.record))
        ):
            state = state_of(db, last.item)
            draft = draft_next_version(
                state, base.record, one.parsed, find_replaced_ids(db, {last.record, *state.heads})
            )
            draft = replace(draft, expires=None if last.expires is None else stored.expires)
        else:
            continue
        files = tuple((part.url, part.media_type, part.size) for part in one.entry.enclosures)
        draft = replace(
            draft.with_fields(feed=title),
            feed_entry=FeedEntryInfo(feed.first_url, guid, address, digest, files),
        )
        write.append(PlannedEntry(draft, stored, one.entry.enclosures))
    renamed = tuple((last.guid, guid) for guid, (_, last) in listed.items() if last and last.guid != guid)
    transcripts = {guid: one.entry.transcripts for guid, (one, _) in listed.items()}
    return Plan(tuple(write), tuple(known), frozenset(listed), renamed, tuple(enclosures), transcripts)


def remember(
    plan: Plan, made: Sequence[SignedDraft], feed: int, *, now: int
) -> Callable[[sqlite3.Connection], None]:
    """Note what was written, in the transaction that writes it."""

    def work(db: sqlite3.Connection) -> None:
        rename_entries(db, feed, plan.renamed)
        put_entries(db, [*plan.known, *_written(plan.write, made)])
        update_listed_entries(db, feed, plan.listed, now=now)
        put_transcript_addresses(db, feed, plan.transcripts)
        written = ((new.record.item_id, one.enclosures) for one, new in zip(plan.write, made, strict=True))
        for item, parts in (*plan.enclosures, *written):
            put_enclosures(db, item, [StoredEnclosure(one.url, one.media_type, one.size) for one in parts])

    return work


def _written(planned: Sequence[PlannedEntry], made: Sequence[SignedDraft]) -> Iterator[StoredEntry]:
    for one, record in zip(planned, made, strict=True):
        entry = one.entry
        yield StoredEntry(
            entry.feed,
            entry.guid,
            entry.address,
            entry.digest,
            record.record.item_id,
            record.record.id,
            entry.written_at,
            one.draft.expires,
        )


def needs_renewal(db: sqlite3.Connection, feed: int, *, now: int, keep: int) -> bool:
    """Tell whether an entry that a feed still lists is about to expire."""
    entries = entries_of(db, feed).values()
    return any(one.is_listed and _expires_soon(one, now, keep) and _is_untouched(db, one) for one in entries)


def _expires_soon(entry: StoredEntry, now: int, keep: int) -> bool:
    return entry.expires is not None and entry.expires - now < keep // _RENEWED_AT


def _is_worth_a_version(last: StoredEntry, digest: bytes, *, now: int, keep: int) -> bool:
    if _expires_soon(last, now, keep):
        return True
    return last.digest != digest and now - last.written_at >= _MIN_VERSION_INTERVAL_MS


def _is_untouched(db: sqlite3.Connection, last: StoredEntry) -> bool:
    """Whether the current version is the feed's: neither retracted nor edited by the user."""
    heads = [one.record for one in stored_versions(db, last.item) if one.head]
    return bool(heads) and all(head.id == last.record or read_feed_entry(head) for head in heads)


def parse_entry_content(entry: FeedEntry, feed: StoredFeed, facts: FeedFacts) -> ParsedContent:
    """Capture an entry as a bookmark with its text, its author and where its recordings are."""
    source = feed.title or facts.title
    by = ", ".join(literal(part) for part in (entry.author, source) if part)
    enclosures = "\n".join(f"- [{_described(one)}]({link_target(one.url)})" for one in entry.enclosures)
    text = "\n\n".join(part for part in (f"*{by}*" if by else "", entry.text, enclosures) if part)
    data = text.encode("utf-8", "replace")
    first = plain_inline(first_line(entry.text, strip="#>")) or entry.url or "Untitled"
    return ParsedContent(
        kind=ItemKind.BOOKMARK,
        title=entry.title or (first if len(first) <= _TITLE_CHARS else f"{first[: _TITLE_CHARS - 1]}…"),
        media_type="text/markdown",
        text=text,
        excerpt=entry.text or enclosures,
        data=data,
        size=len(data),
        tags=tuple(_clean_tags((*feed.tags, *entry.tags)))[: limits.TAGS],
        dated=entry.time,
        url=entry.url if entry.url and len(entry.url.encode()) <= limits.URL_BYTES else None,
    )


def _described(one: Enclosure) -> str:
    kind = _KINDS.get(one.media_type.partition("/")[0], "File")
    return f"{kind}, {rounded_size(one.size)}" if one.size else kind


def _clean_tags(tags: Sequence[str]) -> Iterator[str]:
    found = set()
    for tag in tags:
        with suppress(BadTag):
            clean = clean_tag(tag)
            if clean.casefold() not in found:
                found.add(clean.casefold())
                yield clean
