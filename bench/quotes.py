"""Comments on passages through the real edits of a handbook.

`PKN_BENCH_HISTORY` names a git repository of Markdown pages, and `PKN_BENCH_EDITS` how many edits are drawn.
Each gets comments on sentences and on a few words, half of them next to what changes. They are looked for
after that edit, and after five more. The truth is a diff of both texts, which pkn's search never sees.
"""

from __future__ import annotations

import os
import random
import re
import subprocess
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from difflib import SequenceMatcher
from functools import cache
from itertools import accumulate

from bench.report import Figure, Skipped
from pkn_protocol.text.passages import QuotableText, Span
from pknd.formats.capture.syntax.comments import MARKDOWN, without_comments
from pknd.formats.html.passages import text_of_html
from pknd.formats.html.rendering import markdown_html
from pknd.formats.html.sanitizer import sanitize_html

_LATER = 5
_PLACES = 5
"""Sentences of each edit that are chosen near a change, and as many anywhere."""
_SENTENCE_END = re.compile(r"\n|(?<=[.?!]) (?=[A-Z])")

Sentences = list[tuple[str, ...]]


class Version:
    """A page's words, each with the number of its sentence and its place in the text."""

    def __init__(self, text: str) -> None:
        self.passages = QuotableText(text)
        parts = _SENTENCE_END.split(self.passages.text)
        self.sentences = sentences = [words for one in parts if (words := tuple(one.split()))]
        self.words = [word for one in sentences for word in one]
        self.sentence_of = [number for number, one in enumerate(sentences) for _ in one]
        self.firsts = [0, *accumulate(map(len, sentences))]
        self.offsets = [0, *accumulate(len(word) + 1 for word in self.words)]

    def span(self, words: range) -> Span:
        return Span(self.offsets[words.start], self.offsets[words.stop] - 1)

    def sentences_in(self, span: Span) -> set[int]:
        places = zip(self.sentence_of, self.offsets, self.offsets[1:], strict=False)
        return {sentence for sentence, begin, end in places if begin < span.end and span.begin < end - 1}


class Diff:
    """The fate of each word: equal sentences are paired first, then the words of those between them.

    A sentence that occurs once in both texts, in any case and punctuation, is
    paired wherever it stands. Others need an equal neighbour.
    """

    def __init__(self, old: Version, new: Version) -> None:
        self.old, self.new = old, new
        counts = [Counter(map(_letters, one.sentences)) for one in (old, new)]
        single = {
            one: at for at, one in enumerate(new.sentences) if all(n[_letters(one)] == 1 for n in counts)
        }
        self.same = {at: single[one] for at, one in enumerate(old.sentences) if one in single}
        self.words: dict[int, int] = {}
        self.changed: set[int] = set()
        a = b = 0
        for a_end, b_end, size in _matcher(old.sentences, new.sentences).get_matching_blocks():
            if size == 1 and a_end not in self.same:
                continue
            if (a, b) != (a_end, b_end):
                self.changed.update(range(max(a - 1, 0), min(a_end + 1, len(old.sentences))))
            first, second = old.firsts[a], new.firsts[b]
            before, after = old.words[first : old.firsts[a_end]], new.words[second : new.firsts[b_end]]
            for at, to, length in _matcher(before, after).get_matching_blocks():
                self.words.update((first + at + step, second + to + step) for step in range(length))
            a, b = a_end + size, b_end + size
            self.same.update(zip(range(a_end, a), range(b_end, b), strict=True))
        for a, b in self.same.items():
            self.words.update(
                (old.firsts[a] + step, new.firsts[b] + step) for step in range(len(old.sentences[a]))
            )

    def survivor(self, words: range) -> Span | None:
        """Find a passage whose words are all kept, in a sentence that is mostly kept."""
        start, sentence = self.words.get(words.start), self.old.sentence_of[words.start]
        if start is None or any(self.words.get(one) != start + step for step, one in enumerate(words)):
            return None
        is_kept = self._share(sentence, self.new.sentence_of[start]) >= 0.5
        return self.new.span(range(start, start + len(words))) if is_kept else None

    def is_same_sentence(self, sentence: int, found: Span) -> bool:
        """Tell whether a place is in what became of a sentence, which may be reworded or moved."""
        there = self.new.sentences_in(found)
        if sentence in self.same:
            return self.same[sentence] in there
        written = there - set(self.same.values())
        return any(self._share(sentence, one) >= 0.5 for one in written) or (
            len(written) > 1 and self._share(sentence, *sorted(written)) >= 0.5
        )

    def _share(self, sentence: int, *others: int) -> float:
        """Return the share of the shorter sentence's words that both have."""
        first = _letters(self.old.sentences[sentence])
        second = _letters(tuple(word for one in others for word in self.new.sentences[one]))
        if "".join(first) == "".join(second):
            return 1.0
        return (Counter(first) & Counter(second)).total() / min(len(first), len(second))


def run() -> list[Figure]:
    if not (folder := os.environ.get("PKN_BENCH_HISTORY")):
        raise Skipped("PKN_BENCH_HISTORY names no repository")

    @cache
    def version(blob: str) -> Version:
        return Version(text_of(_git(folder, "cat-file", "blob", blob)))

    return measure(histories(folder), version, int(os.environ.get("PKN_BENCH_EDITS", "1000")))


def measure(
    pages: list[list[str]], version: Callable[[str], Version], edits: int, seed: int = 1
) -> list[Figure]:
    chance, counts, wrong, seconds = random.Random(seed), Counter[str](), list[str](), 0.0
    every = [(blobs, at) for blobs in pages for at in range(len(blobs) - 1)]
    drawn = chance.sample(every, min(edits, len(every)))
    for blobs, at in drawn:
        old = version(blobs[at])
        for later in sorted({at + 1, min(at + 1 + _LATER, len(blobs) - 1)}):
            diff = Diff(old, version(blobs[later]))
            for sentence, words in _commented(diff, chance):
                quote, began = old.passages.quote(old.span(words)), time.process_time()
                found = diff.new.passages.find(quote)
                seconds += time.process_time() - began
                counts["comments"] += 1
                if (truth := diff.survivor(words)) is not None:
                    counts["survived"] += 1
                    counts["stayed"] += found is not None and found.begin == truth.begin
                else:
                    counts["followed a rewording or a move"] += found is not None
                if found is not None and not diff.is_same_sentence(sentence, found):
                    around = diff.new.passages.text[max(found.begin - 60, 0) : found.end + 60]
                    wrong.append(f"{blobs[at]}..{blobs[later]}: {quote} landed in {around!r}")
    stayed, details = 100 * counts["stayed"] / max(counts["survived"], 1), {"edits": len(drawn), **counts}
    return [
        Figure("comments that stay on a surviving passage", stayed, "%", details=details),
        Figure("comments on another sentence", len(wrong), "", details={"cases": wrong}),
        Figure("CPU time to find a passage", 1000 * seconds / max(counts["comments"], 1), "ms"),
    ]


def histories(folder: str) -> list[list[str]]:
    """List the versions of each page as blobs, oldest first."""
    log = _git(folder, "log", "--reverse", "--first-parent", "-m", "--raw", "--no-renames", "--format=")
    pages = defaultdict[str, list[str]](list)
    for blob, path in re.findall(r"^:\d+ \d+ \w+ (\w+) [AM]\t(.*\.md)$", log, re.MULTILINE):
        pages[path].append(blob)
    return list(pages.values())


def text_of(source: str) -> str:
    return text_of_html(sanitize_html(markdown_html(without_comments(source, MARKDOWN)), lambda _: None))


def _commented(diff: Diff, chance: random.Random) -> Iterator[tuple[int, range]]:
    """Choose sentences, and in each all its words, and one to four of them."""
    old = diff.old
    for among in (sorted(diff.changed), range(len(old.sentences))):
        for sentence in chance.sample(among, min(_PLACES, len(among))):
            words = range(old.firsts[sentence], old.firsts[sentence + 1])
            start = chance.randrange(len(words))
            yield sentence, words
            yield sentence, words[start : start + chance.randint(1, 4)]


@cache
def _letters(words: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(re.findall(r"\w+", " ".join(words).casefold())) or words


def _matcher(before: Sentences | list[str], after: Sentences | list[str]) -> SequenceMatcher[object]:
    return SequenceMatcher(None, before, after, autojunk=False)


def _git(folder: str, *words: str) -> str:
    done = subprocess.run(["git", "-C", folder, *words], capture_output=True, check=True)
    return done.stdout.decode(errors="replace")
