"""Anchors within texts, in one spelling.

GitHub, MkDocs and Obsidian each spell the anchor of a heading in their own way. Ids and the fragments of
links are both reduced to what the three have in common.
"""

from __future__ import annotations

import re
import unicodedata
from urllib.parse import unquote

_BETWEEN_WORDS = re.compile(r"[\s_-]+")
_ACCENTS = re.compile("(?<=[a-z])[\u0300-\u036f]+")
_SIGNS = re.compile(r"[^\w\s-]")


def anchor(name: str) -> str:
    """Spell a heading, an id or a fragment."""
    letters = unicodedata.normalize("NFC", _ACCENTS.sub("", unicodedata.normalize("NFKD", name).lower()))
    return _BETWEEN_WORDS.sub("-", _SIGNS.sub("", letters)).strip("-")


def anchor_in(href: str) -> str:
    """Return the anchor that a link names; empty if it names none."""
    if href.startswith("[["):
        # Obsidian names a heading below another one as Note#Chapter#Section.
        _, found, name = href[2:-2].partition("|")[0].rpartition("#")
        return anchor(name) if found else ""
    return anchor(unquote(href.partition("#")[2]).removeprefix("user-content-"))
