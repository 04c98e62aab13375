"""State and helpers for converting one page from a site generator's syntax to plain Markdown."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.sites.site import Site, href_to
from pknd.formats.capture.syntax.blocks import Kind, Stretch
from pknd.formats.capture.syntax.code import blanked, code_of
from pknd.formats.capture.syntax.comments import MARKDOWN, comment_spans

TEMPLATE = OmissionKind(
    "piece of template syntax",
    "pieces of template syntax",
    "only the site's generator can fill them in, so they stay as written",
    "edit the pages that have them",
)
COMPONENT = OmissionKind(
    "component or directive", "components or directives", "pkn has no counterpart, so only their text is kept"
)
COMMENT = OmissionKind("template comment", "template comments", "left out, as on the site")

ROLE = r"\{([a-z][\w:+-]{0,40})\}"
_ROLE = re.compile(rf"{ROLE}\Z")
_ELEMENT = re.compile(r"<(?:pre|code)[\s>]"), re.compile(r"</(?:pre|code)>")
_RAW = re.compile(r"\{%-?\s*raw\s*-?%\}"), re.compile(r"\{%-?\s*endraw\s*-?%\}")
_TAG_START = re.compile(r"(?m)^([ \t>]*+)<")
_SITE_TAGS = ("<", "{%", "{{<", "{{%", "///", ":::")
_SITE_BLOCK = re.compile(
    r"\n(?:[ \t>\ufeff]*+<|\{%|\{\{[<%]|///|:::|(?=[ >]{4}|[ >]*\t)[ \t>*+\d.)-]*+(?:```|~~~|:::|\$\$))"
)
"""A tag, or a fence that its indentation may hide from the renderer."""
_UNINDENTED = re.compile(r"(?m)^\S")
_MASK = re.compile("\0(-?[0-9]+)\0")
"""Pattern for masked text's placeholders. The `-N` form is a blank code line, indented like its fence."""
_SIGNS = re.compile(r"([\\\[\]*_<`|])")


@dataclass(slots=True)
class SourcePage:
    """One page of an imported site, with the state of its conversion to plain Markdown.

    `include` resolves an include directive: it returns the named file's converted text, or None on failure.
    """

    site: Site
    path: Path
    include: Callable[[str], str | None]
    omissions: list[tuple[OmissionKind, str]] = field(default_factory=list)
    comments: list[str] = field(default_factory=list)
    _masks: list[str] = field(default_factory=list)

    def link(self, target: Path, words: str = "", fragment: str = "") -> str:
        """Return a Markdown link to a site file. The link text `words` defaults to the file's title."""
        href = "" if target == self.path and fragment else href_to(target, self.path)
        return f"[{words or literal(self.site.title(target))}]({href}{fragment and '#'}{fragment})"

    def drop_comment(self, comment: str) -> str:
        self.omissions.append((COMMENT, ""))
        self.comments.append(self.unmasked(comment))
        return ""

    def mask(self, text: str) -> str:
        """Protect `text` from conversion by swapping it for placeholders, which `unmasked` swaps back.

        Each line gets its own placeholder, so that the text can still be indented or quoted.
        """
        lines = []
        for line in text.split("\n"):
            words = line.lstrip()
            lines.append(line[: -len(words)] + self._mask_whole(words) if words else line)
        return "\n".join(lines)

    def _mask_whole(self, text: str) -> str:
        self._masks.append(self.unmasked(text))
        return f"\0{len(self._masks) - 1}\0"

    def unmasked(self, text: str) -> str:
        if "\0" not in text:
            return text
        parts = _MASK.split(text)
        for at in range(1, len(parts), 2):
            if parts[at][0] == "-":
                parts[at - 1] = parts[at - 1].rstrip(" \t")
            parts[at] = self._masks[abs(int(parts[at]))]
        return "".join(parts)

    def without_code(self, text: str, *, has_indented: bool) -> str:
        """Protect code, formulas and hidden comments from conversion by swapping them for placeholders.

        `has_indented` says whether indented blocks are code.
        """
        parts, at = [], 0
        for begin, end in comment_spans(text, MARKDOWN):
            parts += [text[at:begin], self.mask(text[begin:end])]
            at = end
        text = "".join([*parts, text[at:]])
        parts, at = [], 0
        for begin, end, kind in _site_code(text, has_indented=has_indented):
            if kind is Kind.FENCED and text.endswith(":::", begin, end):
                # The marks of Azure DevOps around a diagram are translated.
                begin, end = text.find("\n", begin) + 1, text.rfind("\n", begin, end)
            if at <= begin < end:
                # The content of a MyST role such as {ref}`intro` stays in one piece across lines.
                is_role = kind is Kind.INLINE_CODE and _ROLE.search(text, max(begin - 50, 0), begin)
                parts += [text[at:begin], (self._mask_whole if is_role else self._mask_code)(text[begin:end])]
                at = end
        text = "".join([*parts, text[at:]])
        text = replace_between(text, *_RAW, lambda _, inner: self.mask(inner))
        return replace_between(text, *_ELEMENT, lambda whole, _: self.mask(whole))

    def _mask_code(self, code: str) -> str:
        """Mask code together with its blank lines."""
        margin, lines = code.removesuffix(code.lstrip(" \t")), []
        for line in code.split("\n"):
            if not line.strip():
                self._masks.append(line)
            lines.append(self.mask(line) if line.strip() else f"{margin}\0-{len(self._masks) - 1}\0")
        return "\n".join(lines)


def _site_code(text: str, *, has_indented: bool) -> list[Stretch]:
    """List a page's code. Generators read Markdown also within their tags, where it may be indented."""
    if has_indented and not _SITE_BLOCK.search(f"\n{text}"):
        # Both readings agree, and the import has made this one already.
        return code_of(text)
    indented, at, is_in_tag = [], 0, False
    for code in code_of(text) if has_indented and ("    " in text or "\t" in text) else ():
        for line in _UNINDENTED.finditer(text, at, at := code.end):
            is_in_tag = text.startswith(_SITE_TAGS, line.start())
        if code.kind is Kind.INDENTED and not is_in_tag:
            indented.append(code)
    prose = _TAG_START.sub(r"\1x", blanked(text, indented, " "))
    others = code_of(prose, has_indented=False)
    return sorted([*indented, *others])


def fenced_blocks(text: str) -> dict[int, tuple[int, int]]:
    """Map each line that opens fenced code to the line behind the code, and the line behind the block."""
    blocks, first, at = {}, 0, 0
    for begin, end, kind in _site_code(text, has_indented=False):
        if kind in (Kind.FENCED, Kind.UNCLOSED):
            first, at = first + text.count("\n", at, begin), begin
            behind = first + text.count("\n", begin, end) + 1
            blocks[first] = (behind - (kind is Kind.FENCED), behind)
    return blocks


def replace_between(
    text: str, begin: re.Pattern[str], end: re.Pattern[str], replace: Callable[[str, str], str]
) -> str:
    """Replace each part of `text` that starts with `begin` and ends with `end`.

    `replace` returns the new text. It receives the part twice: with its delimiters, and without them.
    """
    parts, at = [], 0
    while (opening := begin.search(text, at)) and (closing := end.search(text, opening.end())):
        whole, inner = text[opening.start() : closing.end()], text[opening.end() : closing.start()]
        parts += [text[at : opening.start()], replace(whole, inner)]
        at = closing.end()
    return "".join([*parts, text[at:]])


def literal(words: str) -> str:
    """Escape the characters in plain text that Markdown would read as syntax."""
    return _SIGNS.sub(r"\\\1", words)


def destination(target: str) -> str:
    return target.strip().replace(" ", "%20").replace("(", "%28").replace(")", "%29")


def bold(words: str) -> str:
    """Format the label of a tab or card as a bold Markdown paragraph."""
    return f"\n**{words.strip().strip('*')}**\n\n" if words.strip() else ""


def callout(kind: str, title: str, body: str, *, is_folded: bool = False) -> str:
    lines = [f"[!{kind.upper()}]{'-' * is_folded} {title}", *body.strip("\n").split("\n")]
    return "\n" + "".join(f"> {line}".rstrip() + "\n" for line in lines) + "\n"


def fenced(code: str, language: str = "") -> str:
    fence = "`" * max((3, *(len(run) + 1 for run in re.findall("`+", code))))
    return f"{fence}{language}\n" + code.strip("\n") + f"\n{fence}\n"
