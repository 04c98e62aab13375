"""Conversion of a site's page into the Markdown that pkn shows and edits. The source file is not modified."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path

from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.sites import dialects, links, mdx, myst, tags
from pknd.formats.capture.sites.generators import Generator
from pknd.formats.capture.sites.site import Site, href_to, spaced_name
from pknd.formats.capture.sites.source_page import SourcePage, literal
from pknd.formats.capture.sites.sources import PageHeader, joined_path
from pknd.formats.capture.syntax.blocks import Kind
from pknd.formats.capture.syntax.code import blanked, code_of, without_code
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.hashtags import hashtags
from pknd.formats.capture.syntax.headings import leading_heading
from pknd.formats.capture.syntax.links import LinkForm, found_links, links_of, possible_links

_SIGNS = ("{", ")=", "@site/", "@theme/", "8<")
"""Hints of generator syntax. Without a site or a former address, a `.md` file is converted only with one."""
_BLANK_LINES = re.compile(r"\n(?:[ \t]*\n){2,}")
_TITLE = re.compile(r"\s*#+ [^\r\n]*")
_LINE_ENDS = "\r\n"
_MAX_INCLUDES = 100
"""Limit on the includes in one page, counting nested includes."""
_MAX_INCLUDED_CHARS = 1024 * 1024


def translated(parsed: ParsedContent, path: Path, site: Site, label: str = "") -> ParsedContent:
    """Convert an imported page from its site's dialect, such as MDX or MyST, to pkn's Markdown. Blocking.

    `label` is the page's name in the site's menu, and serves as a fallback title.
    """
    old = parsed.text
    if old is None or parsed.data is None or parsed.media_type != "text/markdown":
        return parsed
    is_plain = site.generator is Generator.NONE
    if is_plain and not (site.addresses or path.suffix == ".mdx" or any(sign in old for sign in _SIGNS)):
        return parsed
    translation = _Translation(site, path)
    text = translation.text(old, path)
    has_subtitle = site.generator in (Generator.GITBOOK, Generator.WIKI_JS)
    if has_subtitle and (said := PageHeader(path).fields.get("description", "").split()):
        # In Wiki.js the first heading begins a section.
        heading = _TITLE.match(text) if site.generator is Generator.GITBOOK else None
        at = heading.end() if heading else 0
        text = f"{text[:at]}\n\n{literal(' '.join(said))}\n\n{text[at:].lstrip(_LINE_ENDS)}".lstrip(
            _LINE_ENDS
        )
    parsed = replace(parsed, omissions=(*parsed.omissions, *translation.page.omissions))
    if text != old:
        parsed = _with_text(parsed, old, text, translation.page.comments)
    is_titled = is_plain or (parsed.stated_title and not site.layout.is_azure)
    return parsed if is_titled else _titled(parsed, text, path, site, label)


class _Translation:
    def __init__(self, site: Site, path: Path) -> None:
        self.page = SourcePage(site, path, self._include)
        self._files: list[Path] = []
        self._includes = self._included_chars = 0

    def text(self, written: str, path: Path) -> str:
        """Convert the text `written` to plain Markdown. `path` is its file: the page or an included one."""
        page, generator = self.page, self.page.site.generator
        self._files.append(path)
        text = source = written.replace("\r\n", "\n").replace("\r", "\n")
        is_myst = generator is Generator.SPHINX and page.path.is_relative_to(page.site.docs)
        is_myst = is_myst or (myst.has_myst(text) and myst.has_myst(_outside_code(text)))
        is_mdx = path.suffix == ".mdx" or generator is Generator.DOCUSAURUS
        is_mdx = is_mdx or (mdx.has_mdx(text) and mdx.has_mdx(without_code(text)))
        if is_myst:
            text = myst.without_directives(text, page)
        text = page.without_code(mdx.unwrapped(text) if is_mdx else text, has_indented=not is_mdx)
        if generator is not Generator.WIKI:  # A wiki has no templates, so its braces are words.
            text = tags.without_template_comments(text, page)
        if is_myst:
            text = myst.without_roles(text, page)
        if is_mdx:
            text = mdx.without_mdx(text, page)
        if generator is Generator.MKDOCS:
            text = tags.without_extensions(text, page)
        if generator is not Generator.WIKI:
            tags.count_placeholders(text, page)
        text = tags.with_snippets(tags.without_tags(text, page), page)
        if generator is not Generator.NONE:
            text = tags.without_outline(text)
            text = text if page.site.is_as_released else dialects.without_dialect(text, page)
        if generator is Generator.WIKI:
            text = links.without_wiki_links(text, page)
        text = links.with_plain_links(text, page, is_myst=is_myst)
        self._files.pop()
        if page.unmasked(text) == source:
            return written
        return page.unmasked(_BLANK_LINES.sub("\n\n", text)).strip("\n") + "\n"

    def _include(self, target: str) -> str | None:
        self._includes += 1
        found = self.page.site.included(target, self._files[-1]) if self._includes <= _MAX_INCLUDES else None
        if found is None or found[0] in self._files or len(self._files) > 8:
            return None
        path, text = found
        self._included_chars += len(text)
        if self._included_chars > _MAX_INCLUDED_CHARS:
            return None
        return self.page.mask(self.text(self._rebased(without_comments(text), path), path).strip("\n"))

    def _rebased(self, text: str, path: Path) -> str:
        """Rewrite the relative links of the included file `path` to be relative to the including page."""
        parts, at = [], 0
        for link in found_links(text):
            name, mark, fragment = link.target.partition("#")
            file = joined_path(path.parent, name.replace("%20", " "))
            is_near = file in self.page.site.files or (".gitbook" in file.parts and ":" not in name)
            if link.form in (LinkForm.INLINE, LinkForm.ELEMENT) and name and is_near:
                parts += [text[at : link.begin], href_to(file, self.page.path), mark, fragment]
                at = link.end
        return "".join([*parts, text[at:]])


def _outside_code(text: str) -> str:
    """Remove fenced code, but keep each opening line, which may be a MyST directive like ```{note}."""
    blocks = (code for code in code_of(text) if code.kind in (Kind.FENCED, Kind.UNCLOSED))
    return blanked(text, (code._replace(begin=text.find("\n", *code[:2]) + 1 or code.end) for code in blocks))


def _with_text(parsed: ParsedContent, old: str, text: str, comments: list[str]) -> ParsedContent:
    """Return a copy of a parsed page with its converted `text` in place of `old`.

    Update the title, tags and links, but keep the audience and other front matter. `comments` are the
    template comments that the conversion removed. Their links are recorded as hidden links.
    """
    # The blank fields keep the text's first lines from being read as front matter.
    new = capture_markdown(f"---\nkind: note\n---\n{text}", fallback_title="", is_typed=False)
    in_text = set(links_of(without_comments(old)))
    lost = set(hashtags(old)) - set(hashtags(text)) if parsed.tags else set()
    seen = tuple(dict.fromkeys((*(href for href in parsed.links if href not in in_text), *new.links)))
    hidden = {
        *parsed.hidden_links,
        *new.hidden_links,
        *(href for one in comments for href in possible_links(one)),
    }
    data = text.encode()
    is_from_heading = not parsed.stated_title and parsed.heading
    return replace(
        parsed,
        title=parsed.stated_title
        or new.heading
        or (Path(parsed.name or "").stem if is_from_heading else parsed.title),
        heading=new.heading,
        text=text,
        excerpt=None,
        data=data,
        size=len(data),
        tags=tuple(tag for tag in parsed.tags if tag not in lost),
        links=seen,
        hidden_links=tuple(sorted(hidden - set(seen))),
    )


def _titled(parsed: ParsedContent, text: str, path: Path, site: Site, label: str) -> ParsedContent:
    level, heading = leading_heading(seen := without_comments(text))
    if site.layout.titles_by_name:
        # A heading with the same words has the signs that a file name cannot have.
        title = heading if _letters(heading) == _letters(spaced_name(path)) else ""
    elif site.generator is Generator.WIKI:
        is_sole = level == 1 and len(re.findall(r"^# |^=+ *$", without_code(seen), re.MULTILINE)) <= 1
        title = heading if is_sole else ""
    elif site.is_as_released:
        title = label if label and level != 1 and site.generator is Generator.MKDOCS else heading
    elif level == 1 or (level and site.generator is Generator.GITBOOK):
        # Readers saw both, and told pages that all begin with "Overview" apart by the menu.
        title = label if label and label != heading and site.title_counts[heading] > 1 else heading
    else:
        title = label or heading
    return replace(parsed, title=title or spaced_name(path))


def _letters(title: str) -> str:
    return "".join(filter(str.isalnum, title.casefold()))
