"""Detection of a note's words that readers get with its source, although its page does not show them.

Rendering each note of an import would take too long, so this looks for the constructs that the renderers
drop. A test compares it with the renderer. Addresses and the settings of programs do not count as words.
"""

import re
from collections import Counter

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.syntax.code import blank_stretches, find_code, without_code
from pknd.formats.capture.syntax.comments import MARKDOWN, without_comments
from pknd.formats.capture.syntax.html import find_hidden_in_html
from pknd.formats.capture.syntax.org import ORG, has_unselected_subtrees

_WORD = lazy_pattern(r"[^\W\d_]{2}")
_PHRASE = lazy_pattern(r"[^\W\d_]{2} [^\W\d_]{1,30}+ [^\W\d_]{2}|[\u3040-\u9fff]{5}")
_DEFINITION = lazy_pattern(
    r"^[ >]{0,8}+(?:[-*] )?\[(?P<label>[^\[\]]{1,999}+)\]:[ \t]*+(?P<target><[^<>\n]*+>|\S++)"
    r"(?:(?=\s)[ \t]*+\n?[ \t]*+"  # After an empty line, it would be a paragraph.
    r"""(?P<title>"[^"]{0,999}+"|'[^']{0,999}+'|\([^()]{0,999}+\)))?[ \t]*+$""",
    re.MULTILINE,
)
_FOOTNOTE = lazy_pattern(r"^ {0,3}\[(\^[^\[\]\s]{1,99}+)\]:([^\n]*+)", re.MULTILINE)
_BRACKETED = lazy_pattern(r"\[([^\[\]]{1,999}+)\]")
_GENERATED = lazy_pattern(r"(?i)auto-?generated|markdownlint|prettier-|SPDX-")
_HIDING_MARKUP = lazy_pattern(r"<(?:script|template|style)|<[a-z][^<>]{0,300}?hidden|style\s*+=", re.I)
_DROPPED_ELEMENT = lazy_pattern(r"<(?:script|style)>([^<>{}=]*+)</")
_ORG_KEYWORD = lazy_pattern(r"^[ \t]*+#\+(\w[\w-]*+):([^\n]*+)", re.MULTILINE)
_ORG_SETTING = lazy_pattern(
    r"(?i)(?:sub)?title|author|description|caption|include|date|\w*tags|\w*todo|startup|options|property"
    r"|keywords|category|columns|name|results|call|headers?|tblfm|macro|link|begin|bind|toc|\w*index|drawers"
    r"|(?:attr|html|latex|hugo|roam|reveal|beamer|texinfo|odt|export|cite)\w*"
)


def has_unrendered_words(text: str, syntax: str | None) -> bool:
    """Tell whether a note has such words outside its hidden comments, which no reader gets."""
    if syntax == ORG:
        return _has_unrendered_org(without_comments(text, ORG))
    if syntax != MARKDOWN:
        return False
    text = text.replace("\r\n", "\n")
    # Finding the code takes longer than this first look.
    if not ("]:" in text or _HIDING_MARKUP.search(text)):
        return False
    text = without_comments(text, MARKDOWN)
    if _has_unused_definition(without_code(text)):
        return True
    return _has_hidden_html(blank_stretches(text, find_code(text)))


def _has_unused_definition(prose: str) -> bool:
    """Find remarks such as `[//]: # (words)`, and footnotes that nothing refers to."""
    if "]:" not in prose:
        return False
    definitions = list(_DEFINITION.finditer(prose))
    footnotes = _FOOTNOTE.findall(prose)
    uses = Counter(map(str.casefold, _BRACKETED.findall(prose)))
    if any(uses[label.casefold()] == 1 and _PHRASE.search(words) for label, words in footnotes):
        return True
    uses.subtract(definition["label"].casefold() for definition in definitions)
    for definition in definitions:
        label, target, title = definition.groups("")
        if uses[label.casefold()] > 0 or _GENERATED.search(definition[0]):
            continue
        is_address = re.search(r"[./#:]\w", target) is not None
        if is_address and _PHRASE.search(title):
            return True
        if not is_address and (_WORD.search(target + title) or _PHRASE.search(label)):
            return True
    return False


def _has_hidden_html(prose: str) -> bool:
    if not _HIDING_MARKUP.search(prose):
        return False
    return any(map(_PHRASE.search, _DROPPED_ELEMENT.findall(prose))) or bool(find_hidden_in_html(prose))


def _has_unrendered_org(text: str) -> bool:
    keywords = _ORG_KEYWORD.findall(text)
    has_remark = any(_PHRASE.search(words) and not _ORG_SETTING.fullmatch(name) for name, words in keywords)
    return has_remark or has_unselected_subtrees(text)
