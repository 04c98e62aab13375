"""Parsing of tags from front matter, in the list styles of various programs."""

import re
from collections.abc import Iterable, Iterator

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.fields.parsing import Value, flatten_strings, strip_separators
from pknd.formats.capture.fields.tags import BadTag, clean_tag
from pknd.formats.capture.syntax.headings import is_placeholder

# Readers look for a text by what it is filed under, and pkn has nothing but tags for that: the categories of
# Jekyll and Hugo, and the keywords of papers, are tags here.
_TAG_LIST_FIELDS = frozenset(
    {"tags", "filetags", "roamtags", "keywords", "categories", "labels", "hugotags", "hugocategories"}
)
# A field of these names holds one tag, which may have several words.
_SINGLE_TAG_FIELDS = frozenset({"tag", "keyword", "category", "label"})
_SUBJECT_FIELDS = frozenset({"keywords", "keyword"})
_WIKI_LINK_TAG = lazy_pattern(r"#?\[\[([^\]]{1,200}+)\]\]")
_COMMAS = lazy_pattern(r"[,;，、；]")
_ORG_TAGS = lazy_pattern(r":?[^\s:]+(?::[^\s:]+)*:")


def tags_in_field(name: str, value: Value) -> Iterator[str]:
    """Yield the tags in a front matter field, if its `name` is one like `tags` or `categories`."""
    name = strip_separators(name).removeprefix("page")
    if name not in _TAG_LIST_FIELDS and name not in _SINGLE_TAG_FIELDS:
        return
    if isinstance(value, str):
        yield from split_tags(value, is_single=name in _SINGLE_TAG_FIELDS)
        return
    for text in flatten_strings(value):
        # A list separates its tags by itself, yet some people write `- a, b`.
        yield from split_tags(text, is_single=True)


def names_subjects(name: str) -> bool:
    """Tell whether a field's tags only say what a text is about. The keyword "secret" is no privacy mark."""
    return strip_separators(name).removeprefix("page") in _SUBJECT_FIELDS


def split_tags(text: str, *, is_single: bool = False) -> Iterator[str]:
    """Split a string such as `a, b` or `#a #b` into tags.

    Words separated only by spaces, as in `a b`, are separate tags. With `is_single` they form one tag.
    """
    text = _WIKI_LINK_TAG.sub(lambda link: "-".join(link[1].split()), text).strip()
    if text.startswith("["):
        text = text.strip("[]")
    if _COMMAS.search(text):
        parts: Iterable[str] = _COMMAS.split(text)
    elif _ORG_TAGS.fullmatch(text):
        parts = text.split(":")
    elif "#" in text:
        parts = re.split(r"(?:^|(?<!\s)\s++)#", text)
    else:
        parts = [text] if is_single else text.split()
    yield from (part for part in parts if part.strip("#\"' "))


def validate_tags(tags: Iterable[str]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Normalize a list of tags. Return the valid tags and an error message for each invalid one."""
    valid_tags: dict[str, str] = {}
    problems = []
    for tag in tags:
        unquoted = tag.strip(" \t\"'")
        if is_placeholder(unquoted):
            continue
        try:
            normalised = clean_tag(unquoted)
        except BadTag as error:
            problems.append(error.message)
            continue
        valid_tags.setdefault(normalised.casefold(), normalised)
    return tuple(valid_tags.values()), tuple(problems)
