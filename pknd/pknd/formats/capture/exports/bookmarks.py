"""Conversion of imported bookmarks into Markdown notes, one for each URL."""

from __future__ import annotations

from collections.abc import Generator, Iterable, Sequence

from pkn_protocol import amounts
from pkn_protocol.records.limits import URL_BYTES
from pkn_protocol.values import dataclass
from pknd.formats.capture.exports.conversion import ConversionOutput, Note, key_of
from pknd.formats.capture.secrets.addresses import private_reason

_WEB = ("http://", "https://")
_LATEST_SECOND = 100_000_000_000
TO_READ = "to-read"


@dataclass(slots=True)
class Bookmark:
    """Bookmark read from another program's export."""

    url: str
    title: str = ""
    note: str = ""
    created: int | None = None  # in seconds, milliseconds or microseconds
    tags: Sequence[str] = ()
    aliases: Sequence[str] = ()
    held_back: tuple[str, str] | None = None


def write_bookmarks(bookmarks: Iterable[Bookmark], out: ConversionOutput) -> Generator[int, None, None]:
    """Write bookmarks as note files, merging those with the same URL. Yield the count so far."""
    found: dict[str, Note] = {}
    others = 0
    for one in bookmarks:
        url = one.url.strip()
        if not url.lower().startswith(_WEB) or len(url.encode("utf-8", "replace")) > URL_BYTES:
            others += 1
            continue
        note = Note(
            " ".join(one.title.split()) or url.split("://", 1)[1].rstrip("/"),
            one.note.strip(),
            _milliseconds(one.created),
            one.tags,
            url,
            aliases=one.aliases,
            held_back=one.held_back,
        )
        found[url] = note if url not in found else _merged(found[url], note)
    out.left_out(others, "no web address (scripts, or pages of the browser itself)")
    telling = [note for url, note in found.items() if note.held_back is None and private_reason(url)]
    for note in telling:
        note.held_back = ("private", "true")
    if telling:
        out.remarks.append(
            f"{amounts.count(len(telling), 'bookmark stays', 'bookmarks stay')} private:"
            " the address is in a private network, or has a password or token in it"
        )
    for url, note in found.items():
        out.write_note(out.place((), note.title, ".md"), key_of(url), note)
        if out.notes % 500 == 0:
            yield out.notes


def _merged(one: Note, other: Note) -> Note:
    one.tags = (*one.tags, *other.tags)
    one.held_back = one.held_back or other.held_back
    if other.body and other.body not in one.body:
        one.body = f"{one.body}\n\n{other.body}".strip()
    if one.created is None or (other.created is not None and other.created < one.created):
        one.created = other.created
    return one


def _milliseconds(moment: int | None) -> int | None:
    if not moment or moment < 0:
        return None
    while moment > _LATEST_SECOND:
        moment //= 1000
    return moment * 1000
