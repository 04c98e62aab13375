"""The hits that only point at other hits, as a table of contents does (SPEC, Search, Weak hits)."""

import sqlite3
from collections.abc import Iterator, Mapping, Sequence
from urllib.parse import unquote

from pkn_protocol.caches import word_cache
from pkn_protocol.control.query import Hit
from pkn_protocol.pages.history import body_of
from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.limits import LINKS
from pkn_protocol.records.model import Record
from pkn_protocol.records.targets import name_key, unpack_targets
from pkn_protocol.search.documents import plain_terms
from pkn_protocol.search.passage_lines import shown_lines
from pkn_protocol.search.passages import Passage, WordFinder
from pknd.search.query_state import QueryState

_LINK = lazy_pattern(
    r"\[[^\[\]]*+\]\(<?(?!\w+://)([^()<>#\s][^()<>#]*+)[^()]*+\)|\[\[([^\[\]|#]++)[^\[\]]*+\]\]"
)
"""Matches a link to a note, with its target as the last group."""
_ENTRY = lazy_pattern(r"[^\[\n]{0,30}+\[")
"""Matches a line that begins with a link, after a bullet, a number or a date."""
_PARTS = lazy_pattern(r"(?m)\A---\n(?s:.*?)\n---$|^#++ [^\[\n]*+$|(\[[^\[\]]*+\])(?:\]|\([^()]*+\))|(\w++)")
"""Matches front matter, a heading without links, a link with its label as a group, or a word as a group."""
_MAX_STEMS_PER_LINK = 12
"""An entry of a table of contents has a title and a path, and a sketch counts the stems of both."""
_MIN_SHARE_OF_BEST = 0.8
"""A further passage with this share matches as well as the first. A long list has many with one word."""
_SHARED_FILE_NAMES = ("index", "readme")


def is_contents_page(db: sqlite3.Connection, state: QueryState, cid: Cid, hits: Mapping[Cid, Hit]) -> bool:
    """Tell whether a hit is mostly links, its best lines lead to other `hits`, and its title says less."""
    hit = hits[cid]
    if hit.span is None or hit.media_type != "text/markdown" or hit.remarks or len(hits) < 2:
        return False
    text = state.text_of(db, state.records[cid]).content
    if not (_ENTRY.match(text, hit.span.start, hit.span.end) if text else hit.passage_lines):
        return False
    notes = [
        state.records[other_id].record
        for other_id, other in hits.items()
        if other is not hit and not other.weak and set(other.missing_words) <= set(hit.missing_words)
    ]
    if text and not any(_find_linked(text[hit.span.start : hit.span.end], notes)):
        return False
    finder = WordFinder(state.query, body_of(state.records[cid].record).lang or "")
    if finder.terms_in(hit.title).issuperset(state.query.subject_positions):
        return False
    if not text:
        # A peer's passage has no markup, so a line counts as a link if it is the title of its author's note.
        titles = {body_of(note).title for note in notes if note.author == state.records[cid].record.author}
        lines = [line.text.removeprefix("• ") for line in shown_lines(hit) if line.marks]
        best_line = max(lines, key=lambda line: len(finder.terms_in(line)), default=None)
        return best_line in titles and _seems_mostly_links(state.records[cid].record)

    def links_to_notes(line: str) -> bool:
        matching = {link[0] for link in _LINK.finditer(line) if finder.find(link[0])}
        has_other_words = finder.find(_LINK.sub(" ", line))
        return bool(matching) and not has_other_words and matching <= {*_find_linked(line, notes)}

    if not links_to_notes(text[hit.span.start : hit.span.end]) or not is_mostly_links(text):
        return False
    return all(map(links_to_notes, _best_lines(text, state.passage_of(db, cid, further=True))))


def is_mostly_links(text: str) -> bool:
    """Tell whether more of a text's letters stand in links than outside them, apart from its headings."""
    parts = _PARTS.findall(text)
    letters_in_links = sum(map(str.isalnum, "".join(label for label, _ in parts)))
    return letters_in_links > sum(len(word) for _, word in parts)


def _seems_mostly_links(version: Record) -> bool:
    """Judge a text that only a peer has by its record, which tells its length and some of its links."""
    item = body_of(version)
    link_count = max(len(item.links), len(unpack_targets(item.targets)))
    is_short_for_its_links = plain_terms(version).length <= _MAX_STEMS_PER_LINK * link_count
    return link_count >= LINKS or (link_count > 1 and is_short_for_its_links)


def _best_lines(text: str, passage: Passage | None) -> Iterator[str]:
    for part in passage.further if passage else ():
        if part.span and part.share >= _MIN_SHARE_OF_BEST:
            yield text[part.span[0] : part.span[1]]


def _find_linked(line: str, notes: Sequence[Record]) -> Iterator[str]:
    """Yield the links of a line that lead to one of the notes."""
    for link in _LINK.finditer(line):
        target = link[1] or link[2]
        key = name_key(unquote(target).rstrip("/\\").rpartition("/")[2])
        if target.startswith("pkn:"):
            is_found = any(cid_text(note.item_id) in target for note in notes)
        elif key in _SHARED_FILE_NAMES:
            is_found = any(body_of(note).title in link[0] for note in notes)
        else:
            is_found = any(key in _name_keys(body_of(note).title, body_of(note).name) for note in notes)
        if is_found:
            yield link[0]


@word_cache(maxsize=128)
def _name_keys(title: str, name: str | None) -> tuple[str, str]:
    return name_key(title), name_key(name or title)
