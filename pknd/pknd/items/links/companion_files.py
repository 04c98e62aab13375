"""Companions of a recording: its transcripts and its feed entry, which are shown on the recording's page.

Each reader's machine works out the companions from the items' signed fields (SPEC, Search, Transcripts). So
the order of publishing does not matter. No pairing is stored, so none can go stale when an audience changes.
"""

import re
import sqlite3
from collections import Counter, defaultdict
from collections.abc import Iterable
from functools import partial

from pkn_protocol.file_formats import TRANSCRIPT_SUFFIXES, suffix_of
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.model import Item, Record
from pkn_protocol.records.targets import name_key
from pknd.items.links.resolved import player_tag_of
from pknd.storage.store.records.items.item_names import sibling_files
from pknd.storage.store.records.items.states import current_version, state_of
from pknd.storage.store.records.lookup import AnyRecord, StoredRecord, backlinks
from pknd.storage.store.sources.feeds import feed_title

_MAX_BACKLINKS = 100
_LANGUAGE_SUFFIX = re.compile(r"\.(?:[a-z]{2,3}(?:-[a-z0-9]{2,8}){0,2}|transcript|forced)\Z")
"""The language or kind in a name such as `talk.en-us.vtt`."""
_MS_TEAMS_LOCALE_SUFFIX = r"-[a-z]{2,3}-[A-Z]{2}"
"""The locale that Microsoft Teams adds to a transcript's name."""
_ZOOM_RECORDING_NAME_SUFFIX = r"(?:_(?:as|avo|gvo|gallery))?_\d{3,4}x\d{3,4}"
"""The view and resolution that Zoom adds to a recording's name."""
_MS_TEAMS_MEETING_SUFFIX = r"-\d{8}_\d{6}(?:utc)?-.*"
"""The time and "Meeting Recording" that Microsoft Teams adds to a meeting's title."""


def is_recording(version: AnyRecord) -> bool:
    item = version.record.body
    return (
        isinstance(item, Item) and item.payload is not None and player_tag_of(item.payload.type) is not None
    )


def is_transcript(version: AnyRecord) -> bool:
    item = version.record.body
    is_plain_text = isinstance(item, Item) and item.payload is not None and item.payload.type == "text/plain"
    return is_plain_text and suffix_of(_folded_file_name(version)) in TRANSCRIPT_SUFFIXES


def downloads_of(db: sqlite3.Connection, entry: Record) -> list[StoredRecord]:
    """List the files that were downloaded for a feed entry, oldest first. Each file links to the entry."""
    linking = backlinks(db, entry.item_id, limit=_MAX_BACKLINKS)
    # Two devices may each have written a version.
    files = {
        file.record.item_id: file
        for file in reversed(linking)
        if _may_be_download_of_entry(file.record, entry)
    }
    return list(files.values())


def episode_of(db: sqlite3.Connection, file: AnyRecord) -> Record | None:
    """Find the entry of a feed for which a recording or transcript was downloaded."""
    record = file.record
    if (record.kind, record.audience) != ("file", "private") or len(links := body_of(record).links) != 1:
        return None
    entry = current_version(db, links[0]) if is_recording(file) or is_transcript(file) else None
    if entry is None or not entry.head or not _may_be_download_of_entry(record, entry.record):
        return None
    return entry.record if feed_title(db, entry.record) else None


def _may_be_download_of_entry(file: Record, entry: Record) -> bool:
    is_own = (file.kind, file.author, file.audience) == ("file", entry.author, entry.audience)
    return is_own and body_of(file).links == (entry.item_id,)


def companion_files(db: sqlite3.Connection, version: StoredRecord) -> list[StoredRecord]:
    """List the recordings and transcripts that are shown on an item's page.

    If the item is itself a recording or transcript, it comes first in the list.
    """
    if version.record.kind == "bookmark":
        return downloads_of(db, version.record) if feed_title(db, version.record) else []
    if not (is_recording(version) or is_transcript(version)):
        return []
    entry = episode_of(db, version)
    if entry:
        candidate_files = downloads_of(db, entry)
    elif version.head or state_of(db, version.record.item_id).is_trashed:
        candidate_files = _find_companions_by_name(db, version)
    else:
        candidate_files = []
    return [version, *(other for other in candidate_files if is_recording(other) != is_recording(version))]


def companions_left_behind(db: sqlite3.Connection, leaving: Iterable[StoredRecord]) -> list[StoredRecord]:
    """List the recordings and transcripts that belong with a file in `leaving`, but are not in `leaving`.

    `leaving` are the items that are about to be deleted or given another audience.
    """
    files = {
        version.record.item_id: version
        for version in leaving
        if is_recording(version) or is_transcript(version)
    }
    companions = {
        other.record.item_id: other for file in files.values() for other in companion_files(db, file)
    }
    return [companion for item, companion in companions.items() if item not in files]


def trashed_transcripts(db: sqlite3.Connection, recording: ItemState) -> list[ItemState]:
    """List the transcripts that have gone into the trash with an item, if it is a recording."""
    version = current_version(db, recording.item) if recording.is_trashed else None
    if version is None or not is_recording(version):
        return []
    states = (state_of(db, file.record.item_id) for file in _find_companions_by_name(db, version))
    return [state for state in states if not (state.ended or state.trash.is_fileless)]


def _find_companions_by_name(db: sqlite3.Connection, version: StoredRecord) -> list[StoredRecord]:
    """Find the files that a media player would pair with this one by name.

    For example, `talk.mp4` and `talk.en.vtt` form a pair.
    """
    title = re.split(
        rf"\.|{_MS_TEAMS_LOCALE_SUFFIX}|{_ZOOM_RECORDING_NAME_SUFFIX}|{_MS_TEAMS_MEETING_SUFFIX}",
        _folded_file_name(version),
        flags=re.IGNORECASE,
    )[0]
    prefixes = {f"{name_key(title + '.')[:-1].rstrip()}{separator}" for separator in ". "}
    list_siblings = partial(sibling_files, db, version.record.item_id, is_last=is_transcript(version))
    siblings = [file for prefix in prefixes for file in list_siblings(prefix)]
    siblings.sort(key=lambda file: (len(_folded_file_name(file)), _folded_file_name(file)))
    recordings_by_name = defaultdict[str, list[StoredRecord]](list)
    by_title = defaultdict[str, list[StoredRecord]](list)
    for file in filter(is_recording, siblings):
        stem = _folded_file_name(file).rpartition(".")[0]
        for name in {_folded_file_name(file), stem, re.sub(rf"{_ZOOM_RECORDING_NAME_SUFFIX}\Z", "", stem)}:
            recordings_by_name[name].append(file)
        by_title[re.sub(_MS_TEAMS_MEETING_SUFFIX, "", stem)].append(file)

    def recordings_of(transcript: StoredRecord) -> set[str]:
        stem = (body_of(transcript.record).name or "").rpartition(".")[0]
        full_stem = stem.casefold()
        without_locale = re.sub(rf"{_MS_TEAMS_LOCALE_SUFFIX}\Z", "", stem).casefold()
        stems = {
            full_stem,
            without_locale,
            stem_without_language := _LANGUAGE_SUFFIX.sub("", full_stem),
            _LANGUAGE_SUFFIX.sub("", stem_without_language),
        }
        # The title of a weekly meeting does not say which week is meant.
        only_recording = by_title[without_locale] if len(by_title[without_locale]) == 1 else []
        return {
            _folded_file_name(file)
            for file in [file for name in stems for file in recordings_by_name[name]] or only_recording
        }

    if is_transcript(version):
        names = recordings_of(version)
    else:
        names = {
            _folded_file_name(file)
            for file in siblings
            if is_transcript(file) and _folded_file_name(version) in recordings_of(file)
        }
    # If two files have the same name, neither is chosen.
    name_counts = Counter(map(_folded_file_name, siblings))
    return [
        file
        for file in siblings
        if _folded_file_name(file) in names
        and name_counts[_folded_file_name(file)] == 1 == name_counts[_folded_file_name(version)]
    ]


def _folded_file_name(version: AnyRecord) -> str:
    return (body_of(version.record).name or "").casefold()
