"""Parsing of tags from front matter, in the list styles of various programs."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from pknd.formats.capture.fields.parsing import Value, flat, joined
from pknd.formats.capture.fields.tags import BadTag, clean_tag
from pknd.formats.capture.syntax.headings import is_placeholder

# Readers look for a text by what it is filed under, and pkn has nothing but tags for that: the categories of
# Jekyll and Hugo, and the keywords of papers, are tags here.
_LISTS = frozenset(
    {"tags", "filetags", "roamtags", "keywords", "categories", "labels", "hugotags", "hugocategories"}
)
# A field of these names holds one tag, which may have several words.
_ONE = frozenset({"tag", "keyword", "category", "label"})
_LINKED = re.compile(r"#?\[\[([^\]]+)\]\]")
_COMMAS = re.compile(r"[,;，、；]")
_ORG = re.compile(r":?[^\s:]+(?::[^\s:]+)*:")


def tags_in(name: str, value: Value) -> Iterator[str]:
    """Yield the tags in a front matter field, if its `name` is one like `tags` or `categories`."""
    name = joined(name).removeprefix("page")
    if name not in _LISTS and name not in _ONE:
        return
    if isinstance(value, str):
        yield from parted(value, is_one=name in _ONE)
        return
    for text in flat(value):
        # A list parts its tags itself, yet some write `- a, b`.
        yield from parted(text, is_one=True)


def parted(text: str, *, is_one: bool = False) -> Iterator[str]:
    """Split a string such as `a, b` or `#a #b` into tags. `a b` is two tags, or a single one if `is_one`."""
    text = _LINKED.sub(lambda link: "-".join(link[1].split()), text).strip()
    if text.startswith("["):
        text = text.strip("[]")
    if _COMMAS.search(text):
        parts: Iterable[str] = _COMMAS.split(text)
    elif _ORG.fullmatch(text):
        parts = text.split(":")
    elif "#" in text:
        parts = re.split(r"(?:^|\s+)#", text)
    else:
        parts = [text] if is_one else text.split()
    yield from (part for part in parts if part.strip("#\"' "))


def cleaned(tags: Iterable[str]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Normalize a list of tags. Return the valid tags and an error message for each invalid one."""
    found: dict[str, str] = {}
    problems = []
    for tag in tags:
        bare = tag.strip(" \t\"'")
        if is_placeholder(bare):
            continue
        try:
            clean = clean_tag(bare)
        except BadTag as error:
            problems.append(error.message)
            continue
        found.setdefault(clean.casefold(), clean)
    return tuple(found.values()), tuple(problems)
