"""Child process that renders Markdown as HTML: `python -m pknd.formats.html.rendering`.

A note of ten kilobytes can keep a renderer busy for a minute, by chance or on purpose. So the daemon waits
only a limited time. After that it ends this process and shows the text's source.

A request is a JSON list: the text, its title, and `task_mark` (a random token that marks checkboxes that will
become buttons). The reply is HTML, which is not safe until `pknd.formats.html.sanitizer` has cleaned it.
"""

import gc
import html
import json
import re
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from itertools import pairwise
from typing import Any
from urllib.parse import unquote

from markdown_it import MarkdownIt
from markdown_it.renderer import RendererHTML
from markdown_it.rules_block import StateBlock
from markdown_it.rules_core import StateCore
from markdown_it.rules_inline import StateInline
from markdown_it.token import Token
from markdown_it.utils import EnvType, OptionsDict
from mdit_py_plugins.deflist import deflist_plugin
from mdit_py_plugins.dollarmath import dollarmath_plugin
from mdit_py_plugins.footnote import footnote_plugin
from mdit_py_plugins.front_matter import front_matter_plugin

from pkn_protocol.text.markdown_limits import MarkdownTooLarge, limits_plugin
from pkn_protocol.text.markdown_tables import wide_tables_plugin
from pknd.base.libraries.catalogue import LIBRARY_BROKEN, MissedLibraries
from pknd.base.worker import Pipes
from pknd.formats.capture.syntax.extensions import (
    CONTENT_TAB,
    LINK_DESTINATION,
    MARKDOWN_ELEMENT,
    SHELL_VARIABLES,
    WIKI_LINK,
)
from pknd.formats.capture.syntax.links import with_plain_destinations
from pknd.formats.capture.syntax.markdown_stripping import plain_inline
from pknd.formats.html.addresses import addresses_plugin
from pknd.formats.html.anchors import HEADING_ID, normalise_anchor
from pknd.formats.html.callouts import callouts_plugin
from pknd.formats.html.conflict_frames import prepend_notice, render_verbatim
from pknd.formats.html.conflicts import conflicts_plugin
from pknd.formats.html.diagrams import DIAGRAM_SOURCE_TAG
from pknd.formats.html.formulas import to_mathml
from pknd.formats.html.prose import prose_plugin
from pknd.formats.html.sanitizer import EXTERNAL_URL, WIDE_CLASS

_MAX_CODE_CHARS = 100_000
_MAX_FORMULA_CHARS = 2_000
_ATTRIBUTE_SEARCH_CHARS = 300
_MAX_NESTING = 120
"""Limit on the nesting of the parser's tokens. Each level of a list counts as two.

If a token exceeds the limit, the parser drops all text after it.
"""
_OBSIDIAN_BLOCK_ID = re.compile(r"(?:(?<!\S)|(?<=\]\]))\^([A-Za-z0-9-]+)$")
_BRACED_ATTRIBUTE_LIST = re.compile(r"\{:? ?(?:[.#][\w-]|[\w-]+=|data-)[^{}\n]{0,200}\}")
_PICTURE_SIZE = re.compile(r"([0-9]{1,4})(?:x[0-9]{1,4})?")
_HIGHLIGHTED_TEXT = re.compile(r"==([^\s=](?:[^=\n]{0,1000}[^\s=])?)==")
_EMOJI_NAMES = re.compile(r"(?<![A-Za-z0-9:])(?::[a-z0-9_+-]{1,60}:)+(?![A-Za-z0-9:])")
"""Short names of emoji, such as `:tada:`. Nothing in `1:100:2` or `std::link::a` matches."""
_MKDOCS_ICON = re.compile(
    r":(?:material|octicons|fontawesome|simple)-[a-z0-9-]{1,80}:(?:\{[^{}\n]{0,200}\})? ?"
)
_TRAILING_PICTURE_SIZE = re.compile(rf"\|{_PICTURE_SIZE.pattern}$")
_GENERIC_ALT_TEXTS = ("alt", "image", "img", "logo", "photo", "picture", "screenshot", "untitled")
_FILE_SUFFIX = re.compile(r"\S\.[A-Za-z]\w{1,3}$")
_TRAILING_ATTRIBUTES = re.compile(
    r"(?:(?:^|\n)[ \t]*|(?P<space> +))"
    r"\{:? ?(?:\.[\w-]|(?<= )#\w|(?:style|class|title|data-[\w-]+)=\")[^{}\n]{0,200}\}$"
)
_SCROLL_BOX_START = f'<div class="{WIDE_CLASS}" tabindex="0">'
_missed_libraries = MissedLibraries()
"""The libraries without which the present text was rendered."""


def markdown_html(text: str, title: str = "", task_mark: str = "") -> str:
    """Render a Markdown text as HTML that is not sanitized yet, and whose links are not resolved."""
    source = with_plain_destinations(text.removeprefix("\ufeff"))
    # The plugin for admonitions reads past a last line that has only the mark of a quotation.
    if source.rstrip(" \t").endswith(">"):
        source += "\n"
    try:
        tokens = _MARKDOWN_PARSER.parse(source, {"tasks": task_mark})
    except MarkdownTooLarge as error:
        return prepend_notice(render_verbatim(text, task_mark), f"This text is not formatted: {error}.")
    if any(token.level >= _MAX_NESTING - 1 for token in tokens):
        return render_verbatim(text, task_mark)
    first = next((index for index, token in enumerate(tokens) if token.type != "front_matter"), 0)
    # A README often has a line of links or badges above its title.
    if [token.tag for token in tokens[first : first + 4 : 3]] == ["p", "h1"]:
        first += 3
    if title and tokens[first : first + 1] and tokens[first].type == "heading_open":
        heading = tokens[first + 1]
        heading_texts = (heading.content, plain_inline(heading.content))
        has_link = any(
            child.type in ("link_open", "wiki_link", "image") and child.info != "auto"
            for child in heading.children or ()
        )
        if not has_link and title.casefold().split() in (
            heading_text.casefold().split() for heading_text in heading_texts
        ):
            # Links may name it.
            anchor_html = f'<span id="{tokens[first].attrs["id"]}"></span>'
            tokens[first : first + 3] = [Token("html_block", "", 0, content=anchor_html)]
    return str(_MARKDOWN_PARSER.renderer.render(tokens, _MARKDOWN_PARSER.options, {"tasks": task_mark}))


def _answer_request(request: bytes) -> bytes:
    text, title, task_mark = json.loads(request)
    try:
        answer = markdown_html(text, title, task_mark)
    except Exception:
        # If a library fails on a text, show its source.
        answer = render_verbatim(text, task_mark)
    return answer.encode("utf-8", "replace")


def _highlight_code(code: str, language: str | None) -> str:
    if language and len(code) <= _MAX_CODE_CHARS:
        with _missed_libraries:
            from pknd.formats.html.highlighting import highlighted_html

            return highlighted_html(code, language)
    return html.escape(code)


def _render_fence(
    self: RendererHTML, tokens: Sequence[Token], index: int, options: OptionsDict, env: EnvType
) -> str:
    token = tokens[index]
    language = token.info.strip().split(maxsplit=1)[0] if token.info.strip() else None
    if (language or "").strip("{.}").lower() == "mermaid":
        return f"{DIAGRAM_SOURCE_TAG}<code>{html.escape(token.content)}</code></pre>\n"
    return f"<pre><code>{_highlight_code(token.content, language)}</code></pre>\n"


def _render_image(
    self: RendererHTML, tokens: Sequence[Token], index: int, options: OptionsDict, env: EnvType
) -> str:
    token = tokens[index]
    source = html.escape(str(token.attrs.get("src", "")))
    label = html.escape(self.renderInlineAsText(token.children or [], options, env))
    alt_text, pipe_separator, last_label_part = label.rpartition("|")
    if pipe_separator and (size := _PICTURE_SIZE.fullmatch(last_label_part)):
        return f'<img src="{source}" alt="{alt_text}" width="{size[1]}">'
    return f'<img src="{source}" alt="{label}">'


def _parse_wiki_link(state: StateInline, silent: bool) -> bool:
    """Read `[[Name]]`, `[[Name|label]]` and `![[picture.png]]`, as note-taking programs write them."""
    match = WIKI_LINK.match(state.src, state.pos)
    if match is None or LINK_DESTINATION.match(state.src, match.end()):
        return False
    if EXTERNAL_URL.match(state.env.get("references", {}).get(match[2].upper(), {}).get("href", "")):
        # A citation such as [[1]], whose address the text defines.
        return False
    if not silent:
        target, _, label = match[2].partition("|")
        token = state.push("wiki_link", "", 0)
        token.content = plain_inline(label).strip() or target.strip()
        token.meta = {"target": f"[[{match[2]}]]", "embedded": bool(match[1])}
    state.pos = match.end()
    return True


def _render_wiki_link(
    self: RendererHTML, tokens: Sequence[Token], index: int, options: OptionsDict, env: EnvType
) -> str:
    token = tokens[index]
    target = html.escape(token.meta["target"])
    label = html.escape(token.content)
    name = token.meta["target"][2:-2].partition("|")[0]
    if name.startswith("#"):
        return f'<a href="{target}">{label.removeprefix("#")}</a>'
    if token.meta["embedded"]:
        alt_text, _, last = label.rpartition("|")
        if size := _PICTURE_SIZE.fullmatch(last):
            return f'<img src="{target}" alt="{alt_text or html.escape(name)}" width="{size[1]}">'
        return f'<img src="{target}" alt="{label}">'
    return f'<a href="{target}">{label}</a>'


def _parse_highlight(state: StateInline, silent: bool) -> bool:
    """Read `==highlighted words==`. In `a==b==c` the equals signs are comparisons, and stay text."""
    match = _HIGHLIGHTED_TEXT.match(state.src, state.pos, state.posMax)
    before = state.src[max(state.pos - 1, 0) : state.pos]
    if match is None or (before.isascii() and before.isalnum()):
        return False
    if not silent:
        end = state.posMax
        state.pos, state.posMax = match.span(1)
        state.push("mark_open", "mark", 1)
        state.md.inline.tokenize(state)
        state.push("mark_close", "mark", -1)
        state.posMax = end
    state.pos = match.end()
    return True


def _parse_shell_variables(state: StateInline, silent: bool) -> bool:
    """Read the dollar signs of shell variables as text."""
    if state.pos == 0 and state.src[0] == "$" and state.src[-1].isdigit():
        # The plugin for formulas would take that digit for the one before the dollar sign.
        state.src += " "
    match = SHELL_VARIABLES.match(state.src, state.pos, state.posMax) if state.src[state.pos] == "$" else None
    if match is not None:
        if not silent:
            state.pending += "$"
        state.pos += 1
    return match is not None


def _replace_emoji(state: StateCore) -> None:
    """Replace short names such as `:tada:` with emoji, as GitHub does, except in text that has a URL.

    Short names of MkDocs icons, such as `:material-check:`, are removed.
    """
    for token in (child for inline in state.tokens for child in inline.children or ()):
        if token.type != "text" or ":" not in token.content:
            continue
        if "://" not in token.content and _EMOJI_NAMES.search(token.content):
            content = _MKDOCS_ICON.sub("", token.content)
            with _missed_libraries:
                # Its tables take longer to load than most texts to render.
                from emoji import emojize

                token.content = _EMOJI_NAMES.sub(lambda names: emojize(names[0], language="alias"), content)


def _render_list_item(
    self: RendererHTML, tokens: Sequence[Token], index: int, options: OptionsDict, env: EnvType
) -> str:
    token = tokens[index]
    start = self.renderToken(tokens, index, options, env)
    if "checked" not in token.meta or token.map is None:
        return start
    value_attribute = f' value="{env["tasks"]}-{token.map[0]}"' if env.get("tasks") else ""
    return f'{start}<input{value_attribute} type="checkbox"{" checked" if token.meta["checked"] else ""}> '


def _apply_explicit_anchors(state: StateCore) -> None:
    """Turn `{#name}` at the end of a heading, or Obsidian's `^name` at the end of a paragraph, into an id."""
    for start, text in pairwise(state.tokens):
        pattern = HEADING_ID if start.type == "heading_open" else _OBSIDIAN_BLOCK_ID
        if text.type != "inline" or ("^" not in text.content and "{" not in text.content):
            continue
        if match := pattern.search(text.content):
            text.content = text.content[: match.start()].rstrip()
            if start.hidden:
                text.content += f'<span id="{match[1]}"></span>'
            else:
                start.attrs["id"] = match[1]
        elif match := _TRAILING_ATTRIBUTES.search(text.content[-_ATTRIBUTE_SEARCH_CHARS:]):
            # Classes of a site's theme, on a line of their own or behind a heading.
            is_dropped = not match["space"] or start.type == "heading_open"
            text.content = text.content.removesuffix(match[0] if is_dropped else "")


def _add_heading_anchors(state: StateCore) -> None:
    """Give each heading that lacks an id a new id, made from the heading's text. Duplicates get a number."""
    use_count_by_anchor = Counter[str]()
    for start, text in pairwise(state.tokens):
        if start.type == "heading_open" and "id" not in start.attrs:
            name = normalise_anchor(plain_inline(text.content))
            start.attrs["id"] = f"{name}-{use_count_by_anchor[name]}" if use_count_by_anchor[name] else name
            use_count_by_anchor[name] += 1


def _parse_attributes(state: StateInline, silent: bool) -> bool:
    """Read an attribute list, which site generators allow directly after a link or emphasis.

    `{#name}` becomes an anchor. Other attributes, such as `{: .button}`, are dropped.
    """
    follows_markup = state.src[state.pos - 1 : state.pos] in (")", "]", "*", "_", "`") and not state.pending
    match = (
        _BRACED_ATTRIBUTE_LIST.match(state.src, state.pos, state.posMax)
        if follows_markup and not silent
        else None
    )
    if match is not None:
        if name := HEADING_ID.match(match[0]):
            state.push("html_inline", "", 0).content = f'<span id="{name[1]}"></span>'
        state.pos = match.end()
    return match is not None


def _add_captions(state: StateCore) -> None:
    """Add a caption to each picture that stands alone in its paragraph, using its title or its alt text."""
    for start, text, end in zip(state.tokens, state.tokens[1:], state.tokens[2:], strict=False):
        if start.type != "paragraph_open" or start.hidden or not text.children:
            continue
        picture, *tokens_after_picture = text.children
        if tokens_after_picture or picture.type != "image" or EXTERNAL_URL.match(str(picture.attrs["src"])):
            continue
        alt_text = _TRAILING_PICTURE_SIZE.sub("", picture.content).strip()
        if title := picture.attrs.get("title"):
            caption = [Token("text", "", 0, content=str(title))]
        elif _is_meaningful_alt(alt_text, str(picture.attrs["src"])):
            caption = [Token("text", "", 0, content=alt_text)]
        elif " " in alt_text and not _FILE_SUFFIX.search(alt_text):
            caption = picture.children or []
            picture.children = []
            if caption and (size := _TRAILING_PICTURE_SIZE.search(caption[-1].content)):
                caption[-1].content = caption[-1].content[: size.start()]
                picture.children = [Token("text", "", 0, content=size[0])]
        else:
            continue
        start.tag = end.tag = "figure"
        text.children += [
            Token("caption_open", "figcaption", 1),
            *caption,
            Token("caption_close", "figcaption", -1),
        ]


def _is_meaningful_alt(word: str, source: str) -> bool:
    """Tell whether a one-word alt text seems to be written by a person.

    The picture's file name, "IMG_0042" and "Untitled" are examples of generated alt texts.
    """
    is_automatic_alt_text = word.casefold() in _GENERIC_ALT_TEXTS or f"/{word}." in f"/{unquote(source)}"
    return word.isalpha() and not word[0].islower() and not is_automatic_alt_text


def _align_columns(state: StateCore) -> None:
    """Turn the alignment style of table cells into an `align` attribute.

    The web interface allows no inline styles.
    """
    for token in state.tokens:
        if token.type in ("th_open", "td_open") and (style := token.attrs.pop("style", None)):
            token.attrs["align"] = str(style).removeprefix("text-align:")


def _render_block_formula(
    self: RendererHTML, tokens: Sequence[Token], index: int, options: OptionsDict, env: EnvType
) -> str:
    return (
        f"{_SCROLL_BOX_START}{_render_formula(tokens[index].content.strip(), {'display_mode': True})}</div>\n"
    )


def _render_formula(content: str, options: dict[str, Any]) -> str:
    """Convert a LaTeX formula to MathML, which browsers draw. If that fails, return its source as code."""
    if len(content) <= _MAX_FORMULA_CHARS:
        # The parser raises whatever it stumbles over.
        with suppress(Exception), _missed_libraries:
            if mathml := to_mathml(content, is_block=options["display_mode"]):
                return mathml
    return f"<code>{html.escape(content)}</code>"


def parse_container(state: StateBlock, line: int, end: int, silent: bool) -> bool:
    """Read a MkDocs tab (`=== "Title"`) or an element such as `<figure markdown>`.

    The indented content is parsed as Markdown, which CommonMark alone would not do.
    """
    text = state.src[state.bMarks[line] + state.tShift[line] : state.eMarks[line]].rstrip()
    tab = CONTENT_TAB.fullmatch(text)
    if state.is_code_block(line) or not (tab or MARKDOWN_ELEMENT.fullmatch(text)):
        return False
    if silent:
        return True
    opening = state.push("html_block", "", 0)
    opening.content = f"<p><strong>{html.escape(tab[1])}</strong></p>" if tab else text
    state.line = line + 1
    first = state.skipEmptyLines(state.line)
    indent = state.blkIndent
    if first < end and state.sCount[first] > state.sCount[line]:
        state.blkIndent = min(state.sCount[first], state.sCount[line] + 4)
        state.level += 1
        state.md.block.tokenize(state, first, end)
        state.level -= 1
        state.blkIndent = indent
    return True


def _build_parser() -> MarkdownIt:
    markdown = MarkdownIt("commonmark", {"html": True, "tasklists": True, "maxNesting": _MAX_NESTING}).enable(
        ["table", "strikethrough"]
    )
    for plugin in (
        front_matter_plugin,
        footnote_plugin,
        deflist_plugin,
        callouts_plugin,
        conflicts_plugin,
        prose_plugin,
        addresses_plugin,
        wide_tables_plugin,
        limits_plugin,
    ):
        markdown.use(plugin)
    markdown.use(
        dollarmath_plugin, renderer=_render_formula, double_inline=True, allow_space=False, allow_digits=False
    )
    markdown.block.ruler.before("html_block", "container", parse_container, {"alt": ["paragraph"]})
    markdown.inline.ruler.before("math_inline", "variables", _parse_shell_variables)
    markdown.inline.ruler.before("link", "wiki_link", _parse_wiki_link)
    markdown.inline.ruler.before("emphasis", "marked", _parse_highlight)
    markdown.core.ruler.before("text_join", "emoji", _replace_emoji)
    markdown.core.ruler.push("captions", _add_captions)
    markdown.core.ruler.push("alignments", _align_columns)
    markdown.core.ruler.before("inline", "stated_anchors", _apply_explicit_anchors)
    markdown.core.ruler.push("heading_anchors", _add_heading_anchors)
    markdown.inline.ruler.push("attributes", _parse_attributes)
    markdown.add_render_rule("list_item_open", _render_list_item)
    for name in ("math_block", "math_inline_double"):
        markdown.add_render_rule(name, _render_block_formula)
    markdown.add_render_rule("wiki_link", _render_wiki_link)
    markdown.add_render_rule("table_open", lambda *_: f"{_SCROLL_BOX_START}<table>")
    markdown.add_render_rule("table_close", lambda *_: "</table></div>")
    markdown.add_render_rule("fence", _render_fence)
    markdown.add_render_rule("image", _render_image)
    return markdown


def _answer_and_report(pipes: Pipes, request: bytes) -> bytes:
    reply = _answer_request(request)
    while _missed_libraries:
        pipes.send(LIBRARY_BROKEN, _missed_libraries.pop().package.encode())
    return reply


_MARKDOWN_PARSER = _build_parser()


if __name__ == "__main__":
    # A long table has many tokens, and each collection would go through them and all modules again.
    gc.freeze()
    gc.set_threshold(100_000)
    daemon_pipes = Pipes.to_daemon()
    daemon_pipes.serve(partial(_answer_and_report, daemon_pipes))
