"""The items that make one page with a recording: its transcripts, and its entry in a feed.

Readers derive this from signed fields (SPEC, Search, Transcripts). So the order of publishing does not
matter, and nothing stored can outlast a change of readers.
"""

from __future__ import annotations

import re
import sqlite3
from collections import Counter
from collections.abc import Iterable

from pkn_protocol.file_formats import TRANSCRIPT_SUFFIXES, suffix_of
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.targets import name_key
from pknd.library.links.resolved import player_of
from pknd.storage.store.records.item_names import files_beside
from pknd.storage.store.records.lookup import Held, backlinks
from pknd.storage.store.records.states import current_version
from pknd.storage.store.sources.feeds import feed_title

_MOST_BACKLINKS = 100
_LABEL = re.compile(r"\.(?:[a-z]{2,3}(?:-[a-z0-9]{2,8}){0,2}|transcript|forced)\Z")
"""The language or kind in a name such as `talk.en-us.vtt`."""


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
    # Two computers may each have written a version.
    files = {file.record.item_id: file for file in reversed(linking) if _may_be_download(file.record, entry)}
    return list(files.values())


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


def left_behind(db: sqlite3.Connection, going: Iterable[Held]) -> list[Held]:
    """List the files that have the words of some recordings or transcripts, and do not go with them."""
    files = {one.record.item_id: one for one in going if is_recording(one) or is_transcript(one)}
    joined = {other.record.item_id: other for one in files.values() for other in joined_files(db, one)}
    return [one for item, one in joined.items() if item not in files]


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
