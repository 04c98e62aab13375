"""Hashtags of a text, such as `#garden/winter`, as Obsidian, Logseq and Foam read them."""

from __future__ import annotations

import re

from pknd.formats.capture.syntax.blocks import Kind, Stretch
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
_BLANK_LINE_ABOVE = re.compile(r"(?:\n[ \t]*\r?\n|\r[ \t]*\r)\Z")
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
    prose = without_code(body, [code for code in code_of(body) if _is_deliberate(body, code)])
    return _tags_in(_MARK_BEFORE.sub(" #", prose))


def _is_deliberate(body: str, code: Stretch) -> bool:
    begin, end, kind = code
    if kind is Kind.INLINE_CODE:
        # A backtick within a word is an apostrophe.
        return len(body[begin:end].splitlines()) == 1 and not body[begin - 1 : begin].isalnum()
    if kind is Kind.INDENTED:
        is_apart = _BLANK_LINE_ABOVE.search(body, max(begin - 80, 0), begin) is not None
        return is_apart and bool(_TAG.sub("", body[begin:end]).strip())
    return kind is Kind.FENCED


def _tags_in(prose: str) -> list[str]:
    found = [match[1] or match[2].rstrip("/-") for match in _TAG.finditer(prose)]
    return [tag for tag in found if not _NUMBER.fullmatch(tag) and not _COLOUR.fullmatch(tag)]
