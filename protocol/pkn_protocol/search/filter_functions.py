"""The functions that the tests of `filter_types` call from SQL. `block` is an item's encoded record."""

import json
from collections.abc import Callable
from typing import NamedTuple

from pkn_protocol.caches import word_cache
from pkn_protocol.media_types import media_type_for, suffix_for
from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.folder_names import readable_name
from pkn_protocol.records.model import Item
from pkn_protocol.records.paths import TOP, trail, typed_path
from pkn_protocol.search.believed import analysed_as
from pkn_protocol.search.other_forms import with_other_forms
from pkn_protocol.search.phrases import fold_words, has_phrases
from pkn_protocol.search.query import EmptyQuery, Term, parse_query
from pkn_protocol.text.asked import plain_words
from pkn_protocol.text.normal import normal_form
from pkn_protocol.text.whole import whole_stems

_SHARED_LETTERS = 2
"""The forms of a word begin alike. Looking for that beginning spares decoding most records."""
_MAX_SHORT_WORD_CHARS = 5
"""The forms of a longer word share one letter more."""


class FolderTitle(NamedTuple):
    """The title that a tree shows for a folder. `tree` is a circle's id, or a person's key in hex."""

    tree: str
    path: str
    title: str


@word_cache(maxsize=2048)
def is_in_folder(
    path: str | None, folder: str, audience: str | None, owner: bytes | None, titles: str | None
) -> bool:
    """Tell whether an item's path lies in a folder. Only "/folder" must be at the top.

    With `titles`, which has `FolderTitle`s as JSON, each level may also be called as a tree shows it.
    """
    wanted = comparable_path(folder)
    if wanted == TOP:
        return True
    trees = (audience, owner and owner.hex())
    all_titles = map(FolderTitle._make, json.loads(titles or "[]"))
    own_titles = [entry for entry in all_titles if entry.tree in trees]
    # The ways to write the levels so far that begin `wanted`.
    beginnings = {""}
    for level in trail((path or "").rstrip("/") or TOP)[1:]:
        name = level.rpartition("/")[2]
        labels = [name]
        if titles is not None:
            labels += [readable_name(name), *(entry.title for entry in own_titles if entry.path == level)]
        written = {beginning + comparable_path(label) for beginning in beginnings for label in labels}
        if wanted in written:
            return True
        beginnings = {beginning for beginning in written if wanted.startswith(beginning)}
        if not folder.startswith(TOP):
            beginnings.add("")
    return False


def comparable_path(typed: str) -> str:
    """Reduce a path, a folder's name or its title, which may have slashes too, for comparison."""
    return typed_path(typed).casefold()


def title_has(title: str | None, block: bytes, text: str) -> bool:
    """Tell whether a title has a word in any form, a beginning such as `kil*`, or several words in a row."""
    words, beginning = _words_and_beginning(text)
    if not title or not words:
        return False
    if beginning not in _folded(title):
        return False
    if text.endswith("*"):
        return f" {' '.join(words)}" in f" {' '.join(plain_words(title))}"
    if has_phrases(title, [words]):
        return True
    if len(words) > 1 or not isinstance(item := decode_record(block).body, Item):
        return False
    lang = analysed_as(item)
    stems = set(whole_stems(title, lang))
    terms = _terms_of(text, lang)
    return bool(terms) and all(not stems.isdisjoint(term.stems - term.weak) for term in terms)


def has_extension(file_name: str | None, block: bytes, extension: str) -> bool:
    """Tell whether a file's name has an extension. An item without one goes by the type of its content."""
    suffix = "." + extension.lstrip("*.").lower()
    if not file_name or "." not in file_name:
        item = decode_record(block).body
        if not isinstance(item, Item) or item.payload is None:
            return False
        file_name = "file" + suffix_for(item.payload.type)
    media_type = media_type_for("file" + suffix) or ""
    # Nobody remembers whether a picture ends in .jpg or .jpeg.
    is_same_format = media_type.startswith("image/") and media_type == media_type_for(file_name)
    return is_same_format or file_name.lower().endswith(suffix)


@word_cache(maxsize=64)
def _words_and_beginning(text: str) -> tuple[list[str], str]:
    words = plain_words(text)
    folded = fold_words(words[:1])
    return words, folded[: _SHARED_LETTERS + (len(folded) > _MAX_SHORT_WORD_CHARS)]


def _folded(title: str) -> str:
    return title.lower() if title.isascii() else fold_words([normal_form(title)])


@word_cache(maxsize=64)
def _terms_of(word: str, lang: str) -> tuple[Term, ...]:
    try:
        return with_other_forms(parse_query(word, [lang]), [lang]).terms
    except EmptyQuery:
        return ()


FILTER_FUNCTIONS: tuple[Callable[..., bool], ...] = (is_in_folder, title_has, has_extension)
