"""State and helpers for converting one page from a site generator's syntax to plain Markdown."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.sites.site import Site, href_to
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

FENCE = re.compile(r"((?>[ \t>]|[-*+][ \t]|\d{1,9}[.)][ \t])*+)(`{3,}+(?=[^`]*$)|~{3,})(.*)")
SPAN = r"(?<![`\\])(?P<ticks>`{1,9}+)(?!`)(?P<code>(?>[^`\n]++|\n(?![ \t]*\n)|`++){1,40}?)(?P=ticks)(?!`)"
_INLINE = re.compile(
    rf"(?P<role>\{{[a-z][\w:+-]{{0,40}}\}})?{SPAN}|\$\$(?>[^$]{{1,2000}}+)\$\$|\$(?!\s)[^$\n`]{{0,200}}\{{\{{[^$\n`]{{1,200}}\$"
)
_ELEMENT = re.compile(r"<(?:pre|code)[\s>]"), re.compile(r"</(?:pre|code)>")
_RAW = re.compile(r"\{%-?\s*raw\s*-?%\}"), re.compile(r"\{%-?\s*endraw\s*-?%\}")
_CONTAINER = re.compile(r"[ \t]|(?:[-*+:]|\d{1,9}[.)]|!!!|\?\?\?\+?|===\S*|\[\^.*\]:) |<|\{%|///|:::")
_MASK = re.compile("\0([0-9]+)\0|(?<![ \t])[ \t]*+\0-([0-9]+)\0")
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
            if words := line.lstrip():
                self._masks.append(self.unmasked(words))
            lines.append(f"{line[: -len(words)]}\0{len(self._masks) - 1}\0" if words else line)
        return "\n".join(lines)

    def unmasked(self, text: str) -> str:
        return _MASK.sub(lambda found: self._masks[int(found[1] or found[2])], text)

    def without_code(self, text: str, *, has_indented: bool) -> str:
        """Protect code, formulas and hidden comments from conversion by swapping them for placeholders.

        `has_indented` says whether indented blocks are code. A MyST role such as {ref}`intro` is not code.
        """
        parts, at = [], 0
        for begin, end in comment_spans(text, MARKDOWN):
            parts += [text[at:begin], self.mask(text[begin:end])]
            at = end
        text = "\n".join(self._without_blocks("".join([*parts, text[at:]]), has_indented))
        text = _INLINE.sub(lambda found: found[0] if found["role"] else self.mask(found[0]), text)
        text = replace_between(text, *_RAW, lambda _, inner: self.mask(inner))
        return replace_between(text, *_ELEMENT, lambda whole, _: self.mask(whole))

    def _without_blocks(self, text: str, has_indented: bool) -> Iterator[str]:
        fence, margin, is_blank, is_contained, is_code = "", "", True, False, False
        for line in text.split("\n"):
            if fence and not line.strip():
                self._masks.append(line)
                yield f"{margin}\0-{len(self._masks) - 1}\0"
                continue
            if fence:
                is_code = True
                fence = "" if closes(line, fence) else fence
            elif opening := FENCE.match(line):
                fence, margin, is_code = opening[2], line.removesuffix(line.lstrip()), True
            elif line.startswith(("    ", "\t")):
                is_code = has_indented and not is_contained and (is_blank or is_code)
            elif line.strip():
                is_code, is_contained = False, _CONTAINER.match(line) is not None
            is_blank = not line.strip()
            yield self.mask(line) if is_code else line


def closes(line: str, fence: str) -> bool:
    bare = line.strip(" \t>")
    return bare.startswith(fence) and not bare.strip(fence[0])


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
