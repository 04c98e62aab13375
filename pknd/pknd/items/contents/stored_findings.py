"""The findings in stored versions. Whatever an item's last version holds counts as agreed for its readers.

They are read from the version itself, so it does not matter which computer, colleague or release wrote it.
All functions block.
"""

import sqlite3
from collections.abc import Iterable
from dataclasses import replace

from pkn_protocol.control.kinds import Kind
from pkn_protocol.file_formats import document_format
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Body, Comment, Item, Payload, Share, Tagging
from pkn_protocol.records.payload import BadChunk, BadManifest
from pkn_protocol.search.believed import document_of, is_text
from pknd.formats.capture.fields.audience import PRIVATE, GuessedLine
from pknd.formats.capture.files.reading import capture_stored
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.secrets.files import find_secret_in_data
from pknd.formats.capture.syntax.comments import MARKDOWN
from pknd.formats.capture.traces.removal import may_reveal_location
from pknd.formats.hidden_content import Aside, HiddenContent
from pknd.formats.media.reader import MediaReader
from pknd.items.contents.findings import (
    UNCHECKED,
    UNCLEANED,
    Concern,
    Finding,
    distinct,
    find_unrendered,
    findings_of_asides,
    findings_of_content,
    findings_of_file,
    findings_of_text,
    whole_secret,
)
from pknd.items.contents.hidden_comments import strip_hidden_comments
from pknd.items.contents.media_texts import add_media_metadata
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.contents.reading import payload_reader, read_payload
from pknd.storage.store.index.document_texts import document_text
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import StoredRecord, get_record
from pknd.storage.store.settings import SHARED_FINDINGS

_MAX_READ_BYTES = 64 * 1024 * 1024
"""Size of the largest stored file that is read into memory for a check."""
_KEYS_OF_ONE_VERSION = {UNCHECKED.key, HiddenContent.COVERED_PICTURES.name, HiddenContent.COVERED_TEXT.name}
"""The findings for which each version needs a yes. Any change may put something else under a cover."""


def findings_of_version(
    db: sqlite3.Connection, files: BlockFiles, reader: MediaReader, version: StoredRecord
) -> list[Finding]:
    """List what a stored version holds. `UNCHECKED` is among them if its content cannot be read here."""
    item = body_of(version.record)
    name = item.name or ""
    fields = ParsedContent(Kind.FILE, item.title, "", name=name, tags=item.tags, url=item.url)
    payload = item.payload
    if payload is None:
        return findings_of_content(fields)
    if _is_uncleaned(db, files, payload):
        return [*findings_of_content(fields), UNCLEANED]
    if payload.type.startswith(("image/", "audio/", "video/")) and "svg" not in payload.type:
        return findings_of_content(fields)
    data = _read_data(db, files, payload)
    if data is None:
        extracted = document_text(db, version.rowid)
        return [*findings_of_content(replace(fields, text=extracted.text if extracted else None)), UNCHECKED]
    content = capture_stored(name, payload.type, data)
    if document_format(content.media_type, name) is not None:
        content = add_media_metadata(content, reader)
    content, _ = strip_hidden_comments(replace(content, title=item.title, tags=item.tags, url=item.url))
    secret = find_secret_in_data(name, data) if name else None
    return distinct(
        [
            *whole_secret(secret, content.text or data),
            *findings_of_content(content),
            *find_unrendered(content.text or "", content.syntax),
        ]
    )


def asides_of_version(
    db: sqlite3.Connection, files: BlockFiles, reader: MediaReader, version: StoredRecord
) -> tuple[Aside, ...]:
    """List the kinds of speaker's notes and comments that a stored document has."""
    item = body_of(version.record)
    document = document_of(version.record)
    # A PDF's comments count as hidden content.
    if item.payload is None or document is None or document.suffixes[0] == ".pdf":
        return ()
    data = _read_data(db, files, item.payload)
    if data is None:
        return ()
    return add_media_metadata(capture_stored(item.name or "", item.payload.type, data), reader).asides


def findings_of_comments(db: sqlite3.Connection, item: Cid) -> list[Finding]:
    query = "SELECT id FROM record WHERE item = ? AND kind = 'comment' AND head AND shown"
    comments = filter(None, [get_record(db, cid) for (cid,) in db.execute(query, (item,)).fetchall()])
    return [found for comment in comments for found in findings_of_text(words_of_remark(comment.record.body))]


def agreed_keys(
    db: sqlite3.Connection,
    files: BlockFiles,
    reader: MediaReader,
    item: Cid | None,
    records: Iterable[Cid] = (),
) -> set[str]:
    """Collect the keys of the findings in an item's current versions, and in further versions or remarks."""
    keys: set[str] = set()
    for record_id in {*records, *(state_of(db, item).heads if item else ())}:
        if (stored := get_record(db, record_id)) is None:
            continue
        body = stored.record.body
        if isinstance(body, Item):
            findings = findings_of_version(db, files, reader, stored)
            if UNCHECKED in findings or (body.payload and body.payload.type == MARKDOWN):
                keys.update(SHARED_FINDINGS.of(stored.record.item_id).get(db) or ())
        else:
            findings = findings_of_text(words_of_remark(body))
        keys.update(finding.key for finding in findings)
    return keys - _KEYS_OF_ONE_VERSION


def agreed_asides(db: sqlite3.Connection, files: BlockFiles, reader: MediaReader, item: Cid) -> set[str]:
    """Collect the keys of the speaker's notes and comments that an item's readers have."""
    versions = filter(None, (get_record(db, head) for head in state_of(db, item).heads))
    asides = (aside for version in versions for aside in asides_of_version(db, files, reader, version))
    return {finding.key for finding in findings_of_asides(asides)}.union(
        SHARED_FINDINGS.of(item).get(db) or ()
    )


def agreed_lines(db: sqlite3.Connection, files: BlockFiles, item: Cid | None) -> frozenset[GuessedLine]:
    """Collect the guessed lines that other people have in an item's current versions."""
    lines: set[GuessedLine] = set()
    for record_id in state_of(db, item).heads if item else ():
        version = get_record(db, record_id)
        if version is None or version.record.audience == PRIVATE:
            continue
        body = body_of(version.record)
        payload = body.payload
        if payload is None or (data := _read_data(db, files, payload)) is None:
            continue
        if payload.type == MARKDOWN:
            content = capture_markdown(data.decode("utf-8-sig", "replace"), fallback_title="")
        else:
            content = capture_stored(body.name or "note.txt", payload.type, data)
        lines.update(content.guess.lines if content.guess else ())
    return frozenset(lines)


def _is_uncleaned(db: sqlite3.Connection, files: BlockFiles, payload: Payload) -> bool:
    try:
        return not is_text(payload) and may_reveal_location(payload_reader(db, files, payload), payload.size)
    except LookupError, BadManifest, BadChunk, OriginalChanged, OSError:
        return False  # A content that cannot be read cannot be copied either.


def _read_data(db: sqlite3.Connection, files: BlockFiles, payload: Payload) -> bytes | None:
    try:
        return read_payload(db, files, payload) if payload.size <= _MAX_READ_BYTES else None
    except LookupError, BadManifest, BadChunk, OriginalChanged, OSError:
        return None


def remember_findings(db: sqlite3.Connection, item: Cid, parsed: ParsedContent, *, is_new: bool) -> None:
    """Store those findings of a shared file that its version may not reveal later.

    A large file's version is not read again. A converted page lacks the hidden content of its document.
    Passwords are left out, since a weak one could be guessed from its key.
    """
    asides = [found.key for found in findings_of_asides(parsed.asides)]
    if parsed.path is not None:
        keys = [found.key for found in findings_of_file(parsed) if found.concern is not Concern.LABELLED]
        SHARED_FINDINGS.of(item).put(db, keys + asides)
    elif (parsed.hidden or asides) and parsed.media_type == MARKDOWN:
        SHARED_FINDINGS.of(item).put(db, [kind.name for kind in parsed.hidden] + asides)
    elif not is_new:
        SHARED_FINDINGS.of(item).remove(db)


def words_of_remark(body: Body) -> str:
    """Return the words that the user has typed into a record without a payload."""
    match body:
        case Comment(text=text) | Share(note=text):
            return text
        case Tagging(tags=tags):
            return " ".join(tags)
    return ""
