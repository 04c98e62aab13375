"""The items that make one page with a recording: its transcripts, and its entry in a feed.

Readers derive this from signed fields (SPEC, Search, Transcripts). So the order of publishing does not
matter, and nothing stored can outlast a change of readers.
"""

from __future__ import annotations

import re
import sqlite3
from collections import Counter, defaultdict
from collections.abc import Iterable

from pkn_protocol.file_formats import TRANSCRIPT_SUFFIXES, suffix_of
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.targets import name_key
from pknd.library.links.resolved import player_of
from pknd.storage.store.records.item_names import files_beside
from pknd.storage.store.records.lookup import StoredRecord, backlinks
from pknd.storage.store.records.states import current_version
from pknd.storage.store.sources.feeds import feed_title

_MAX_BACKLINKS = 100
_LABEL = re.compile(r"\.(?:[a-z]{2,3}(?:-[a-z0-9]{2,8}){0,2}|transcript|forced)\Z")
"""The language or kind in a name such as `talk.en-us.vtt`."""
_LOCALE = r"-[a-z]{2,3}-[A-Z]{2}"
"""Teams adds this to a transcript's name."""
_VIEW = r"(?:_(?:as|avo|gvo|gallery))?_\d{3,4}x\d{3,4}"
"""Zoom adds this to a recording's name."""
_OCCASION = r"-\d{8}_\d{6}(?:utc)?-.*"
"""Teams adds the time and "Meeting Recording" to a meeting's title."""


def is_recording(held: StoredRecord) -> bool:
    item = held.record.body
    return isinstance(item, Item) and item.payload is not None and player_of(item.payload.type) is not None


def is_transcript(held: StoredRecord) -> bool:
    item = held.record.body
    is_plain = isinstance(item, Item) and item.payload is not None and item.payload.type == "text/plain"
    return is_plain and suffix_of(_name(held)) in TRANSCRIPT_SUFFIXES


def downloads_of(db: sqlite3.Connection, entry: Record) -> list[StoredRecord]:
    """List the files that were downloaded for an entry of a feed, oldest first. Each links to it."""
    linking = backlinks(db, entry.item_id, most=_MAX_BACKLINKS)
    # Two computers may each have written a version.
    files = {file.record.item_id: file for file in reversed(linking) if _may_be_download(file.record, entry)}
    return list(files.values())


def episode_of(db: sqlite3.Connection, file: StoredRecord) -> Record | None:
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


def joined_files(db: sqlite3.Connection, held: StoredRecord) -> list[StoredRecord]:
    """List the recordings and transcripts of an item's page, beginning with the item if it is one."""
    if held.record.kind == "bookmark":
        return downloads_of(db, held.record) if feed_title(db, held.record) else []
    if not (is_recording(held) or is_transcript(held)):
        return []
    entry = episode_of(db, held)
    others = downloads_of(db, entry) if entry else _namesakes(db, held) if held.head else []
    return [held, *(one for one in others if is_recording(one) != is_recording(held))]


def left_behind(db: sqlite3.Connection, going: Iterable[StoredRecord]) -> list[StoredRecord]:
    """List the files that have the words of some recordings or transcripts, and do not go with them."""
    files = {one.record.item_id: one for one in going if is_recording(one) or is_transcript(one)}
    joined = {other.record.item_id: other for one in files.values() for other in joined_files(db, one)}
    return [one for item, one in joined.items() if item not in files]


def _namesakes(db: sqlite3.Connection, held: StoredRecord) -> list[StoredRecord]:
    """Find the files that a player would take together, such as `talk.mp4` and `talk.en.vtt`."""
    title = re.split(rf"\.|{_LOCALE}|{_VIEW}|{_OCCASION}", _name(held), flags=re.IGNORECASE)[0]
    beginnings = {f"{name_key(title + '.')[:-1].rstrip()}{sign}" for sign in ". "}
    near = [file for beginning in beginnings for file in files_beside(db, held.record.item_id, beginning)]
    near.sort(key=lambda file: (len(_name(file)), _name(file)))
    named, titled = defaultdict[str, list[StoredRecord]](list), defaultdict[str, list[StoredRecord]](list)
    for file in filter(is_recording, near):
        stem = _name(file).rpartition(".")[0]
        for name in {_name(file), stem, re.sub(rf"{_VIEW}\Z", "", stem)}:
            named[name].append(file)
        titled[re.sub(_OCCASION, "", stem)].append(file)

    def recordings_of(transcript: StoredRecord) -> set[str]:
        stem = (body_of(transcript.record).name or "").rpartition(".")[0]
        whole, bare = stem.casefold(), re.sub(rf"{_LOCALE}\Z", "", stem).casefold()
        stems = {whole, bare, shorter := _LABEL.sub("", whole), _LABEL.sub("", shorter)}
        # The title of a weekly meeting does not say which week is meant.
        sole = titled[bare] if len(titled[bare]) == 1 else []
        return {_name(file) for file in [file for name in stems for file in named[name]] or sole}

    if is_transcript(held):
        names = recordings_of(held)
    else:
        names = {_name(file) for file in near if is_transcript(file) and _name(held) in recordings_of(file)}
    # Of two files with one name, neither is known to be meant.
    uses = Counter(map(_name, near))
    return [file for file in near if _name(file) in names and uses[_name(file)] == 1 == uses[_name(held)]]


def _name(held: StoredRecord) -> str:
    return (body_of(held.record).name or "").casefold()
