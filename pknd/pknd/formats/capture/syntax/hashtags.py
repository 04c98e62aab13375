"""Hashtags of a text, such as `#garden/winter`, as Obsidian, Logseq and Foam read them."""

from __future__ import annotations

import re
from collections.abc import Iterator

from pknd.formats.capture.syntax.blocks import Kind, Stretch, with_line_feeds
from pknd.formats.capture.syntax.code import CODE, code_of, stretches_of, without_code
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.elements import TAG

# Punctuation ends a tag, but for a dot before a letter, as Dendron has it. Letters of all scripts with their
# marks, digits, signs such as emoji, and - _ / belong to it.
_IN_TAG = (
    r"[^\s!-,.:-@\[-^`{-~\x7f-\xa1\xa7\xab\xb6\xb7\xbb\xbf\u2000-\u200b\u200e-\u206f"
    r"\u3000-\u303f\uff01-\uff0f\uff1a-\uff20\uff3b-\uff40\uff5b-\uff65]"
)
_TAG = re.compile(rf"#(?<!\S#)(?:\[\[([^\]\n]{{1,100}})\]\]|(?![-/])((?>{_IN_TAG}|\.(?=[a-z]))++))")
# Quick first look: the search for a plain first character is fast.
_ANY = re.compile(r"#(?<![^\s\ufeff]#)[^\s#]")
_LINK_OR_ANCHOR = re.compile(
    r'(?<!#)\[\[[^\[\]\n]++\]\]|\]\([^()\n]*+\)|\{:? (?:[\w-]+="[^"\n]*" )?#[^{}\n]*+\}'
)
_MARK_BEFORE = re.compile(r"#(?<=[*>|]#)")
# A line outside lists and quotations, and the blank lines between it and an indented one.
_ABOVE_CODE = re.compile(
    r"^(?!\d+[.)]\s|[-*+]\s|\[\^)[^\s:!?=<>].*+\n(?:[ \t]*+\n)++(?= {4}|\t)", re.MULTILINE
)
_FENCE = re.compile("`{3,}|~{3,}")
# #a1b2c3, #fff, #efefef, #abcdef; not #add or #facade.
_COLOUR = re.compile(
    r"(?=[a-f]*\d)(?:[\da-f]{3,4}|[\da-f]{6}|[\da-f]{8})|([a-f])\1{2,7}|([a-f]{2})\2{2}|[b-df]{3,8}|abcdef",
    re.IGNORECASE,
)
_NUMBER = re.compile(r"[\d/_-]+")


def hashtags(body: str) -> list[str]:
    """List the hashtags that readers see, in order, ignoring code, URLs, colours and numbers."""
    if _ANY.search(body) is None:
        return []
    body = without_comments(body)
    unseen = [stretch for stretch in stretches_of(body) if stretch.kind in (*CODE, Kind.DEFINITION)]
    prose = without_code(body, unseen)
    return _tags_in(_LINK_OR_ANCHOR.sub("`", TAG.sub("`", prose))) if _ANY.search(prose) else []


def possible_hashtags(body: str) -> list[str]:
    """List the hashtags that the author may have meant, since a doubtful `#private` must count.

    They may stand in bold, in a hidden comment, or in code that a stray backtick or indentation has made.
    """
    if _ANY.search(body) is None and _MARK_BEFORE.search(body) is None:
        return []
    return raw_hashtags(without_code(body, _deliberate_code(body)))


def raw_hashtags(text: str) -> list[str]:
    """List all that looks like a hashtag, wherever it stands."""
    return _tags_in(_MARK_BEFORE.sub(" #", text))


def _deliberate_code(body: str) -> Iterator[Stretch]:
    text, found = with_line_feeds(body), code_of(body)
    kinds = {code.kind for code in found}
    # In a list, one level too many makes code.
    apart = {line.end() for line in _ABOVE_CODE.finditer(text)} if Kind.INDENTED in kinds else ()
    for code in found:
        words = text[code.begin : code.end]
        if code.kind is Kind.INLINE_CODE:
            # A backtick within a word is an apostrophe.
            is_meant = "\n" not in words and not text[code.begin - 1 : code.begin].isalnum()
        elif code.kind is Kind.FENCED:
            # One missing or misplaced fence swaps code and prose behind it.
            fences = _FENCE.findall(words)
            is_meant = Kind.UNCLOSED not in kinds and not (fences and fences[0] in fences[1:-1])
        else:
            is_meant = code.begin in apart and bool(_TAG.sub("", words).strip())
        if is_meant:
            yield code


def _tags_in(prose: str) -> list[str]:
    found = [match[1] or match[2].rstrip("/-") for match in _TAG.finditer(prose)]
    return [tag for tag in found if not _NUMBER.fullmatch(tag) and not _COLOUR.fullmatch(tag)]
