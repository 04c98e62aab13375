"""The items that make one page with a recording: its transcripts, and its entry in a feed.

Readers derive this from signed fields (SPEC, Search, Transcripts). So the order of publishing does not
matter, and nothing stored can outlast a change of readers.
"""

from __future__ import annotations

import re
import sqlite3
from collections import Counter
from collections.abc import Iterable
from dataclasses import replace
from typing import NamedTuple

from pkn_protocol.control.items import ItemDetail, Recording, Reference, TimedParagraph
from pkn_protocol.file_formats import TRANSCRIPT_SUFFIXES, suffix_of
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import cid_text, parse_cid
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.targets import name_key
from pknd.formats.capture.captured import ANALYSED_TEXT_BYTES
from pknd.formats.capture.syntax.transcripts import read_transcript
from pknd.library.links.resolved import player_of
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.item_names import files_beside
from pknd.storage.store.records.lookup import Held, backlinks
from pknd.storage.store.records.states import current_version
from pknd.storage.store.sources.feeds import feed_title, transcript_addresses

_MOST_BACKLINKS = 100
_LABEL = re.compile(r"\.(?:[a-z]{2,3}(?:-[a-z0-9]{2,8}){0,2}|transcript|forced)\Z")
"""The language or kind in a name such as `talk.en-us.vtt`."""


class Playable(NamedTuple):
    """A recording that a text embeds, with the length that its record states."""

    is_stored: bool
    duration_ms: int | None


def is_recording(held: Held) -> bool:
    item = held.record.body
    return isinstance(item, Item) and item.payload is not None and player_of(item.payload.type) is not None


def is_transcript(held: Held) -> bool:
    item = held.record.body
    is_plain = isinstance(item, Item) and item.payload is not None and item.payload.type == "text/plain"
    return is_plain and suffix_of(_name(held)) in TRANSCRIPT_SUFFIXES


def downloads_of(db: sqlite3.Connection, entry: Record) -> list[Held]:
    """List the files that were downloaded for an entry of a feed, oldest first. Each links to it."""
    linking = backlinks(db, entry.item_id, most=_MOST_BACKLINKS)
    return [one for one in reversed(linking) if _may_be_download(one.record, entry)]


def episode_of(db: sqlite3.Connection, file: Held) -> Record | None:
    """Find the entry of a feed for which a recording or transcript was downloaded."""
    record = file.record
    if (record.kind, record.audience) != ("file", "private") or len(links := body_of(record).links) != 1:
        return None
    entry = current_version(db, links[0]) if is_recording(file) or is_transcript(file) else None
    if entry is None or not entry.head or not _may_be_download(record, entry.record):
        return None
    return entry.record if feed_title(db, entry.record) else None


def _may_be_download(file: Record, entry: Record) -> bool:
    is_own = (file.kind, file.author, file.audience) == ("file", entry.author, entry.audience)
    return is_own and body_of(file).links == (entry.item_id,)


def joined_files(db: sqlite3.Connection, held: Held) -> list[Held]:
    """List the recordings and transcripts of an item's page, beginning with the item if it is one."""
    if held.record.kind == "bookmark":
        return downloads_of(db, held.record) if feed_title(db, held.record) else []
    if not (is_recording(held) or is_transcript(held)):
        return []
    entry = episode_of(db, held)
    others = downloads_of(db, entry) if entry else _namesakes(db, held) if held.head else []
    return [held, *(one for one in others if is_recording(one) != is_recording(held))]


def _namesakes(db: sqlite3.Connection, held: Held) -> list[Held]:
    """Find the files that a player would take together, such as `talk.mp4` and `talk.en.vtt`."""
    near = files_beside(db, held.record.item_id, name_key(_name(held).partition(".")[0] + "."))
    # Of two files with one name, neither is known to be meant.
    uses = Counter(map(_name, near))
    return [
        one
        for one in sorted(near, key=lambda one: (len(_name(one)), _name(one)))
        if uses[_name(one)] == 1 == uses[_name(held)] and (_transcribes(one, held) or _transcribes(held, one))
    ]


def _transcribes(transcript: Held, recording: Held) -> bool:
    if not (is_transcript(transcript) and is_recording(recording)):
        return False
    stem, name = _name(transcript).rpartition(".")[0], _name(recording)
    stems = {stem, shorter := _LABEL.sub("", stem), _LABEL.sub("", shorter)}
    return not stems.isdisjoint((name, name.rpartition(".")[0]))


def _name(held: Held) -> str:
    return (body_of(held.record).name or "").casefold()


def with_recordings(db: sqlite3.Connection, files: BlockFiles, detail: ItemDetail, held: Held) -> ItemDetail:
    """Add the recordings, transcripts and spoken words of an item's page."""
    joined = joined_files(db, held)
    transcripts = [one for one in joined if is_transcript(one)]
    spoken = read_transcript(detail.text or "", detail.media_type or "")
    for one in transcripts[:1] if detail.media_type == "text/plain" else transcripts:
        spoken = read_transcript(read_text(db, files, one, most=ANALYSED_TEXT_BYTES) or "", "text/plain")
        if spoken:
            break
    if not (joined or spoken or detail.enclosures):
        return detail
    entry = episode_of(db, held)
    return replace(
        detail,
        spoken=tuple(TimedParagraph(*one) for one in spoken.paragraphs) if spoken else (),
        recordings=tuple(_recording(one.record) for one in joined if is_recording(one)),
        transcripts=tuple(
            Reference(cid_text(one.record.item_id), body_of(one.record).name or "") for one in transcripts
        ),
        episode=None if entry is None else cid_text(entry.item_id),
        offers_transcript=not transcripts and bool(transcript_addresses(db, held.record.item_id)),
    )


def _recording(record: Record) -> Recording:
    item = body_of(record)
    media_type = item.payload.type if item.payload else ""
    return Recording(cid_text(record.id), cid_text(record.item_id), item.name or item.title, media_type)


def playables(db: sqlite3.Connection, items: Iterable[str]) -> dict[str, Playable]:
    found = ((item, current_version(db, parse_cid(item))) for item in items)
    return {
        item: Playable(is_complete(db, one.rowid), body_of(one.record).duration) for item, one in found if one
    }
