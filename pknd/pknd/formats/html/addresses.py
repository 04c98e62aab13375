"""Links for bare web and mail addresses. They are found in the parsed text, where escapes are resolved."""

from __future__ import annotations

import re
from collections.abc import Iterator

from linkify_it import LinkifyIt
from markdown_it import MarkdownIt
from markdown_it.common.utils import isLinkClose, isLinkOpen
from markdown_it.rules_core import StateCore
from markdown_it.rules_inline import StateInline
from markdown_it.token import Token

from pknd.formats.capture.syntax.at_signs import SPACELESS
from pknd.formats.capture.syntax.extensions import ADDRESS_SIGNS, is_in_address

_LETTER = rf"[^\W{SPACELESS}]"
# The library says where an address ends. Its own search would link `setup.py`, take the `Mail:` before a name
# into the address, and miss one behind a Chinese word.
_BEGINNING = re.compile(
    rf"(?<!{_LETTER})(?:(?P<scheme>https?://)|(?<![./@-])(?P<www>www\.)"
    rf"|(?<![/@])(?<!\w['.+%&-])(?:mailto:)?(?P<name>{_LETTER}(?>{_LETTER}|['.+%&-]){{0,63}}+)@)",
    re.IGNORECASE,
)
_STOP = r"\s\u2018-\u201f«»\u3001-\u3003\u3008-\u301f\uff01-\uff0f\uff1a-\uff1f"
_REST = re.compile(rf"(?>(?!(?<=[a-z])[{SPACELESS}])[^/{_STOP}]){{0,300}}+(?:/[^{_STOP}]{{0,8000}})?")
"""The most that an address takes. East Asian words and punctuation follow it without a space."""
_DOMAIN = re.compile(r"\.[^\W\d][\w-]+$")
_NO_MAIL = re.compile(r"[\d.]+x\.(?:png|jpe?g|gif|webp|avif|svg)\b|[\w.-]+:[\w.~-]*/", re.ASCII)
"""What follows the sign in `logo@2x.png` and `git@example.org:team/wiki`."""
_INNER_UNDERSCORE = re.compile(r"(?<=\w)_(?=\w)")
"""The library refuses it in a host's name. Browsers do not, and intranets have such names."""
_LINKIFY = LinkifyIt()


def addresses_plugin(markdown: MarkdownIt) -> None:
    markdown.inline.ruler.after("text", "address_signs", _inner_signs)
    markdown.core.ruler.after("text_join", "addresses", _link_addresses)


def _inner_signs(state: StateInline, silent: bool) -> bool:
    """Read the underscores of `https://example.org/__init__.py` as text."""
    signs = ADDRESS_SIGNS.match(state.src, state.pos, state.posMax)
    if signs is None or not is_in_address(state.src, state.pos):
        return False
    if not silent:
        state.pending += signs[0]
    state.pos = signs.end()
    return True


def _link_addresses(state: StateCore) -> None:
    for text in (token for token in state.tokens if token.children):
        children, is_in_link = list[Token](), False
        for token in text.children or ():
            tag = token.content if token.type == "html_inline" else ""
            if token.type == "link_open" or isLinkOpen(tag):
                is_in_link = True
            elif token.type == "link_close" or isLinkClose(tag):
                is_in_link = False
            has_sign = token.type == "text" and any(sign in token.content for sign in ("://", "www.", "@"))
            children += _with_links(token.content, state.md) if has_sign and not is_in_link else [token]
        text.children = children


def _with_links(words: str, markdown: MarkdownIt) -> Iterator[Token]:
    done = 0
    for found in _BEGINNING.finditer(words):
        if found.start() < done or (rest := _REST.match(words, found.end())) is None:
            continue
        scheme, lead = ("mailto:", "a@") if found["name"] else ("http:", f"//{found['www'] or ''}")
        tested = lead + (rest[0] if found["name"] else _INNER_UNDERSCORE.sub("x", rest[0]))
        tail = rest[0][: max(_LINKIFY.test_schema_at(tested, scheme, 0) - len(lead), 0)]
        if not (tail := tail.rstrip(":")) or (found["name"] and not _DOMAIN.search(tail)):
            continue
        if found["name"] and _NO_MAIL.match(rest[0]):
            continue
        head = f"mailto:{found['name']}@" if found["name"] else found["scheme"] or scheme + lead
        yield Token("text", "", 0, content=words[done : found.start()])
        yield Token("link_open", "a", 1, attrs={"href": markdown.normalizeLink(head + tail)}, info="auto")
        yield Token("text", "", 0, content=found[0] + tail)
        yield Token("link_close", "a", -1, info="auto")
        done = found.end() + len(tail)
    yield Token("text", "", 0, content=words[done:])
