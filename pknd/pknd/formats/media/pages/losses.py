"""The words that pandoc, or the step from HTML to Markdown, leaves out of a page."""

from __future__ import annotations

import html
import re
from urllib.parse import unquote

from lxml import etree

from pknd.formats.capture.syntax.html_documents import is_hidden
from pknd.formats.capture.syntax.html_markdown import UNSEEN, Element, tag_name
from pknd.formats.media.lost_words import lost_words, words_in

_NOT_SHOWN = {
    "rst": re.compile(
        r"(?m)^( *)\.\.(?: (?!\[|(?!index|meta)[\w:-]+ ?::).*)?\n(?>\1 +.*\n| *\n)*+|^ +:[\w-]+:.*"
    ),
    "asciidoc": re.compile(r"(?m)^/{4,}\n(?s:.*?)(?:^/{4,}$|\Z)|^(?://|:[\w!-]+:|\[).*"),
    "mediawiki": re.compile(r"(?s)<!--.*?(?:-->|\Z)|<[^<>]*+>|=\"[^\"\n]*+\""),
    "dokuwiki": re.compile(r"<[^<>]*+>"),
}
"""Comments and settings, by syntax."""
_PROSE = re.compile(r"(?<![\w&\\])[^\W\d_]++(?>,? [^\W\d_]++){2,}+|[\u0e00-\u0e7f\u3040-\u9fff]{2,}+")
"""Three words in a row, or a script without spaces. A single word may be a keyword of the markup."""
_PLAYERS = ("video", "audio")
"""Their text is for browsers that cannot play them."""


def lost_by_pandoc(source: str, syntax: str, output: str) -> tuple[str, ...]:
    """List the first words of a source's sentences that are nowhere in pandoc's HTML."""
    prose = " ".join(_PROSE.findall(_NOT_SHOWN[syntax].sub("\n", source + "\n"))).lower()
    # A sentence may stand twice in a source, as a link and as its target.
    return lost_words(" ".join(dict.fromkeys(words_in(prose))), unquote(html.unescape(output)).lower())


def shown_text(root: Element) -> str:
    """Gather the text that a browser shows of an HTML document, wherever it stands."""
    parts, walk = [], etree.iterwalk(root, events=("start", "end", "comment", "pi"))
    for event, element in walk:
        if event != "start":
            parts.append(element.tail)
        elif (name := tag_name(element)) in UNSEEN or name in _PLAYERS or is_hidden(element):
            walk.skip_subtree()
        else:
            is_filled_in = name == "input" and element.get("type", "text") == "text"
            parts.append(element.get("value") if is_filled_in else element.text)
    return " ".join(filter(None, parts))
