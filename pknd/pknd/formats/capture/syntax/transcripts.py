"""Reading of WebVTT and SubRip files as paragraphs with a time and a speaker (SPEC, Search, Transcripts).

Their items are plain texts, as in earlier releases, so the content tells the format. The libraries for
these formats refuse a file for one bad cue, or are under the GPL.
"""

from __future__ import annotations

import re
from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from pkn_protocol.caches import word_cache
from pkn_protocol.text.passages import UNSPACED_RANGES
from pknd.formats.capture.syntax.entities import unescape

_PARAGRAPH_SECONDS, _MAX_PARAGRAPH_SECONDS = 20, 30
"""A paragraph ends with the first sentence after this time, or else with the first cue after that."""
_MAX_PARAGRAPHS = 10_000
"""Enough for a day of talk. The last one takes the rest, so that no file makes a page of a million."""
_REMEMBERED = 16
"""Transcripts in the cache: one answer's results. Reading an hour's cues takes some 20 ms."""
_TIME = r"(?:(\d{1,4}):)?(\d{1,3}):(\d{1,2})(?:[.,:]\d{1,9})?"
_TIMING = re.compile(rf"{_TIME}[ \t]{{0,9}}--?>[ \t]{{0,9}}{_TIME}")
_BEGINNING = re.compile(
    rf"\ufeff?\s{{0,99}}(?:WEBVTT\b|(?:\d{{1,9}}\s{{1,9}}|(?=[\d:]{{3,11}}[.,]\d)){_TIMING.pattern})"
)
"""A first cue without a number needs a fraction of a second, since an agenda has "9:00 -> 10:00" too."""
_NO_CUE = re.compile(r"(?:NOTE|STYLE|REGION)(?:\s|\Z)")
_VOICE = re.compile(r"<v(?:\.[^\s<>]{0,99})?[ \t]([^<>]{1,200})>")
_TAG = re.compile(
    r"</?(?:[biucv]|ruby|rt|lang|font|span|\d[\d:.]{4,20})(?:[ .][^<>]{0,200})?>|\{\\[^{}]{0,99}\}"
)
_BREAK = re.compile(r"<br ?/?>|\\N")
_NAMED = re.compile(r"(?:>>|-)? ?\[?([^\W\d][^:,!?\[\]]{0,39})\]?: (?=\S)")
_LABELLED = re.compile(r"(?>>>|-|) ?([^\s:\[][^:]{0,79}): (?=\S)")
"""Any name that a meeting's guest may have, such as "Costa, Bruno (he/him)" or a phone number."""
_LABELLED_SHARE = 0.8
_WITHIN_UNSPACED = re.compile(rf"(?<=[{UNSPACED_RANGES}])\n(?=[{UNSPACED_RANGES}])")
_NAME_WORDS = 4
_MIN_SPEAKER_TURNS = 3
_MAX_REPEATED_LINES = 4
"""Lines that a cue may repeat from the one before."""
_SENTENCE_END = re.compile(r"""[.!?…。！？]["'”»)\]]?\Z""")
_IN_EXCERPT = re.compile(
    rf"\A.*?(?={_TIMING.pattern})|<[^<>]*>?"
    rf"|(?:(?<!\S)\d+ )?{_TIME}(?: ?--?> ?{_TIME}(?: [a-z]+:\S+)*|[^a-z]*…\Z)"
)


class Paragraph(NamedTuple):
    seconds: int
    text: str
    speaker: str | None = None


class Transcript(str):
    """The words of a transcript as search reads them, without times or markup."""

    paragraphs: list[Paragraph]
    _starts: list[int]

    def seconds_at(self, offset: int) -> int:
        """Return the time of the paragraph with a character."""
        return self.paragraphs[bisect_right(self._starts, offset) - 1].seconds


def read_transcript(source: str, media_type: str) -> Transcript | None:
    """Read a text as a transcript. Return None if it is none, or has no words."""
    return _read(source) if _is_transcript(source, media_type) else None


def spoken_excerpt(excerpt: str, media_type: str) -> str:
    """Strip times and markup from an excerpt that an earlier release made of a transcript."""
    if not _is_transcript(excerpt, media_type):
        return excerpt
    return " ".join(_IN_EXCERPT.sub(" ", excerpt).split())


def _is_transcript(source: str, media_type: str) -> bool:
    return media_type == "text/plain" and _BEGINNING.match(source) is not None


@word_cache(maxsize=_REMEMBERED)
def _read(source: str) -> Transcript | None:
    paragraphs = list(_paragraphs(_with_names(list(_spoken_lines(source)))))
    return transcript_of(paragraphs) if paragraphs else None


def transcript_of(paragraphs: list[Paragraph]) -> Transcript:
    parts, last = [], None
    for _, text, speaker in paragraphs:
        # A repeated name would break a phrase that goes on in the next paragraph.
        parts.append(text if speaker in (None, last) else f"{speaker}: {text}")
        last = speaker or last
    found = Transcript("\n\n".join(parts))
    found.paragraphs, found._starts = paragraphs, [0]
    for part in parts[:-1]:
        found._starts.append(found._starts[-1] + len(part) + 2)
    return found


def _cues(source: str) -> Iterator[tuple[int, int, list[str]]]:
    """Yield each cue's start and end in seconds, and its lines. Empty lines may be missing or doubled."""
    lines, is_vtt = source.lstrip("\ufeff").splitlines(), "WEBVTT" in source[:110]
    timings = [(at, found) for at, line in enumerate(lines) if (found := _TIMING.match(line.lstrip()))]
    ends = [at for at, _ in timings[1:]] + [len(lines)]
    for (at, timing), end in zip(timings, ends, strict=False):
        own = lines[at + 1 : end]
        if end < len(lines):
            is_apart = len(own) > 2 and not own[-2] and any(own[:-2])
            while own and not own[-1].strip():
                is_apart = False
                own.pop()
            # The next cue's name. A number alone may also be spoken, but then an empty line follows it.
            is_counted = not is_vtt or len(own) == end - at - 1
            if own and (is_apart or (is_counted and own[-1].strip().isdecimal())):
                own.pop()
        if is_vtt:
            blocks = (n for n in range(1, len(own)) if not own[n - 1] and _NO_CUE.match(own[n]))
            own = own[: next(blocks, len(own))]
        h, m, s, end_h, end_m, end_s = (int(part or 0) for part in timing.groups())
        yield 3600 * h + 60 * m + s, 3600 * end_h + 60 * end_m + end_s, own


def _spoken_lines(source: str) -> Iterator[list[Paragraph]]:
    """Yield the lines of each cue without markup. Rolling captions repeat lines, which are left out."""
    before, ended = list[Paragraph](), 0
    for start, end, lines in _cues(source):
        shown, voice = [], None
        for line in lines:
            for number, part in enumerate(_VOICE.split(line)):
                if number % 2:
                    voice = _unescaped(part)
                elif words := _unescaped(_TAG.sub("", _BREAK.sub(" ", part))):
                    shown.append(Paragraph(0, words, voice))
        sizes = range(min(len(before), len(shown), _MAX_REPEATED_LINES), 0, -1) if start <= ended else ()
        repeated = next((size for size in sizes if before[-size:] == shown[:size]), 0)
        if shown[repeated:]:
            yield [line._replace(seconds=start) for line in shown[repeated:]]
        before, ended = shown, end


def _unescaped(text: str) -> str:
    return " ".join(unescape(text).split())


def _with_names(cues: list[list[Paragraph]]) -> Iterator[Paragraph]:
    """Take "Anna: " at the start of a line for its speaker, if it recurs or has capitals like a name.

    One "Listen: " among lines without names is speech. If nearly every cue has a label, each is a speaker.
    """
    lines = [line for cue in cues for line in cue]
    labels = {line: label for line, *_ in cues if not line.speaker and (label := _LABELLED.match(line.text))}
    if len(labels) < max(_LABELLED_SHARE * len(cues), 2):
        labels = {}
    named = [None if line.speaker else labels.get(line) or _NAMED.match(line.text) for line in lines]
    counts = Counter(found[1] for found in named if found)
    has_names = any(named[:1]) or max(counts.values(), default=0) > 1
    for line, found in zip(lines, named, strict=True):
        words = found[1].split() if found else []
        small = sum(word[0].islower() for word in words)
        is_like_name = (
            small < _NAME_WORDS if line in labels else has_names and len(words) <= _NAME_WORDS and not small
        )
        if found and (is_like_name or counts[found[1]] >= _MIN_SPEAKER_TURNS):
            yield Paragraph(line.seconds, line.text[found.end() :], found[1].strip())
        else:
            yield line


def _paragraphs(lines: Iterator[Paragraph]) -> Iterator[Paragraph]:
    """Join lines. A line without a speaker continues the one before."""
    first, words, number = Paragraph(0, ""), list[str](), 1
    for line in lines:
        if words and number < _MAX_PARAGRAPHS:
            most = _PARAGRAPH_SECONDS if _SENTENCE_END.search(words[-1][-2:]) else _MAX_PARAGRAPH_SECONDS
            is_turn = line.speaker not in (None, first.speaker)
            if is_turn or not 0 <= line.seconds - first.seconds < most:
                yield first._replace(text=_joined(words))
                words, number = [], number + 1
        first = first if words else line
        words.append(line.text)
    if words:
        yield first._replace(text=_joined(words))


def _joined(lines: list[str]) -> str:
    return _WITHIN_UNSPACED.sub("", "\n".join(lines)).replace("\n", " ")
