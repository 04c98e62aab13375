"""Detection of a folder's site generator or wiki software, such as MkDocs, and of its settings."""

from __future__ import annotations

import re
from collections.abc import Mapping
from collections.abc import Set as AbstractSet
from dataclasses import field, replace
from enum import Enum, auto
from pathlib import Path

from pkn_protocol.values import value_class
from pknd.formats.capture.fields.parsing import Value
from pknd.formats.capture.files.clutter import placeholders_of
from pknd.formats.capture.files.unreadable import check_downloaded
from pknd.formats.capture.sites.sources import (
    EXCLUDING,
    EXCLUDING_FILES,
    as_list,
    as_mapping,
    as_text,
    first_of,
    joined_path,
    names_in,
    settings_at,
    text_at,
)

SCRIPT_SUFFIXES = (".js", ".ts", ".mjs", ".cjs", ".json")
WIKI_PARTS = frozenset({"_sidebar.md", "_footer.md", "_header.md"})
_DOCUSAURUS = tuple(f"docusaurus.config{suffix}" for suffix in SCRIPT_SUFFIXES)
_SIDEBARS = tuple(f"sidebars{suffix}" for suffix in SCRIPT_SUFFIXES)
_SPHINX_SETTING = re.compile(r"^(?:extensions|project|html_theme|master_doc|root_doc)\s*=", re.MULTILINE)
_WIKI_REMOTE = re.compile(r"github\.com[:/]([\w.-]+/[\w.-]+)\.wiki(?:\.git)?\s")
_WIKI_JS_FIELDS = re.compile(r"---\ntitle:.*\ndescription:.*\npublished: \w+\ndate: \S+Z\ntags:")
_SAMPLE_PAGES, _SAMPLE_BYTES = 3, 2048
_DOCS_PATH = re.compile(r"""\bdocs["']?\s*:\s*\{[^{}]{0,2000}?\bpath["']?\s*:\s*["']([^"'\n]+)""")


class Generator(Enum):
    NONE = auto()
    GITBOOK = auto()
    WIKI = auto()  # GitHub's, GitLab's, Gollum's or that of Azure DevOps.
    WIKI_JS = auto()
    MKDOCS = auto()
    DOCUSAURUS = auto()
    SPHINX = auto()  # Also Jupyter Book and mystmd.


@value_class
class SiteLayout:
    """Folder layout and settings of a wiki or documentation site that is being imported.

    `docs` is the folder with the pages. `navigation` is the file that lists them, such as `mkdocs.yml`.
    """

    generator: Generator
    top: Path
    docs: Path
    navigation: Path | None = None
    address: str = ""  # The site's web address, if its files state it.
    redirects: Mapping[str, Value] = field(default_factory=dict)
    excluded: tuple[str, ...] = ()  # Patterns as in `.gitignore`, of pages that the site does not show.
    titles_by_name: bool = False  # The wiki shows a file's name as the title of its page.
    is_azure: bool = False
    was_plain: bool = False  # Release 0.4 took it for a plain folder.


def layout_at(folder: Path, names: AbstractSet[str], *, guesses: bool = False) -> SiteLayout | None:
    """Detect a wiki or documentation site, such as MkDocs, in `folder`. Return its layout, or None.

    `names` are the folder's entries. With `guesses`, page names like `Home.md` and `Getting-Started.md` are
    enough to detect a GitHub wiki. Unreadable settings raise OSError.
    """
    if ".pkn-export.json" in names:
        return None
    for name in EXCLUDING_FILES:
        if not names.isdisjoint(placeholders_of(name)):
            check_downloaded(folder / name)
    if config := _named(folder, names, "mkdocs.yml", "mkdocs.yaml"):
        return _mkdocs(config, folder)
    if hosting := _named(folder, names, ".readthedocs.yaml", ".readthedocs.yml"):
        settings = settings_at(hosting, strict=True)
        config = _inner(folder, as_text(as_mapping(settings.get("mkdocs")).get("configuration")))
        if text_at(config, strict=True):
            return replace(_mkdocs(config, folder), was_plain=True)
    if config := _named(folder, names, *_DOCUSAURUS, *(_SIDEBARS if "docs" in names else ())):
        return _docusaurus(config)
    if "website" in names and (config := first_of(folder / "website", _DOCUSAURUS)):
        return found if (found := _docusaurus(config)).top == folder else None
    if sphinx := _sphinx(folder, folder, names):
        return sphinx
    if ".gitbook.yaml" in names:
        settings = settings_at(folder / ".gitbook.yaml", strict=True)
        docs = _inner(folder, as_text(settings.get("root")))
        return SiteLayout(Generator.GITBOOK, folder, docs, redirects=as_mapping(settings.get("redirects")))
    if "SUMMARY.md" in names and (
        ".gitbook" in names or text_at(folder / "SUMMARY.md", strict=True).count("](") > 1
    ):
        return SiteLayout(Generator.GITBOOK, folder, folder)
    if _is_wiki_js(folder, names):
        return SiteLayout(Generator.WIKI_JS, folder, folder, was_plain=True)
    inner = (
        folder / name for name in ("docs", "docs/source", "doc", "source") if name.split("/")[0] in names
    )
    sites = (_sphinx(folder, docs, names_in(docs)) for docs in inner)
    return _wiki(folder, names, guesses=guesses) or next(filter(None, sites), None)


def _sphinx(top: Path, docs: Path, names: AbstractSet[str]) -> SiteLayout | None:
    if toc := _named(docs, names, "_toc.yml", "myst.yml"):
        return SiteLayout(Generator.SPHINX, top, docs, toc)
    if "conf.py" not in names or not _SPHINX_SETTING.search(source := text_at(docs / "conf.py", strict=True)):
        return None
    start = _setting(source, "(?:root|master)_doc") or "index"
    root = first_of(docs, (f"{name}{end}" for name in (start, "contents") for end in (".md", ".rst")))
    listed = re.search(r"^exclude_patterns\s*=\s*\[([^\]]*)", re.sub("#.*", "", source), re.MULTILINE)
    excluded = tuple(f"/{one}" for one in re.findall(r"""["']([^"'\n]+)["']""", listed[1] if listed else ""))
    return SiteLayout(Generator.SPHINX, top, docs, root, _setting(source, "html_baseurl"), excluded=excluded)


def _is_wiki_js(folder: Path, names: AbstractSet[str]) -> bool:
    """Recognise the storage of Wiki.js, which has no settings, by the fields that begin each page."""
    pages = sorted(name for name in names if name.endswith(".md") and not name[:-3].isupper())
    heads = (text_at(folder / name, _SAMPLE_BYTES) for name in pages[:_SAMPLE_PAGES])
    return bool(pages) and all(map(_WIKI_JS_FIELDS.match, heads))


def _mkdocs(config: Path, top: Path) -> SiteLayout:
    settings = settings_at(config, strict=True)
    plugins = settings.get("plugins")
    redirects: dict[str, Value] = {}
    for plugin in as_list(plugins) or [plugins]:
        redirects |= as_mapping(as_mapping(as_mapping(plugin).get("redirects")).get("redirect_maps"))
    docs = _inner(top, f"{config.parent.relative_to(top)}/{as_text(settings.get('docs_dir')) or 'docs'}")
    if config.parent != top and not names_in(docs, strict=True):
        docs = top  # The build makes that folder, as a link to the repository.
    lines = (line for key in EXCLUDING for line in as_text(settings.get(key)).split("\n"))
    excluded = tuple(filter(None, (line.partition(" #")[0].strip() for line in lines)))
    address = as_text(settings.get("site_url"))
    return SiteLayout(Generator.MKDOCS, top, docs, config, address, redirects, excluded)


def _docusaurus(config: Path) -> SiteLayout:
    home, source = config.parent, text_at(config, strict=True) if config.name in _DOCUSAURUS else ""
    stated = _DOCS_PATH.search(source)
    docs = _inner(home.parent, f"{home.name}/{stated[1] if stated else 'docs'}")
    url = _setting(source, "url")
    named = re.search(r"""sidebarPath\W[^\n]{0,80}?["'](?:\./)?([\w.-]+)["']""", source)
    return SiteLayout(
        Generator.DOCUSAURUS,
        home if docs.is_relative_to(home) else home.parent,
        docs,
        first_of(home, (*(named.groups() if named else ()), *_SIDEBARS)) or config,
        url and url.rstrip("/") + _setting(source, "baseUrl"),
    )


def _wiki(folder: Path, names: AbstractSet[str], *, guesses: bool) -> SiteLayout | None:
    if ".obsidian" in names or "logseq" in names:
        return None
    parts = {name.lower(): name for name in names if name.lower() in WIKI_PARTS}
    remote = _WIKI_REMOTE.search(text_at(folder / ".git" / "config")) if ".git" in names else None
    # A wiki without a sidebar has only its front page, and hyphens for the spaces in its names.
    pages = [name for name in names if name.endswith(".md")] if guesses and "Home.md" in names else []
    is_alike = any(re.match(r"[A-Z]\w*-[^\W\d]", name) for name in pages) and " " not in "".join(pages)
    is_azure = ".order" in names and (".attachments" in names or _begins_order(folder, names))
    has_signs = parts or remote or is_alike or folder.suffix == ".wiki" or names >= {".order", ".attachments"}
    if not (has_signs or is_azure):
        return None
    sidebar = folder / parts["_sidebar.md"] if "_sidebar.md" in parts else None
    address = f"https://github.com/{remote[1]}/wiki" if remote else ""
    by_name = is_azure or "index.html" not in names  # Docsify has such a sidebar too, and shows no names.
    layout = SiteLayout(Generator.WIKI, folder, folder, sidebar, address)
    return replace(layout, titles_by_name=by_name, is_azure=is_azure, was_plain=not has_signs)


def _begins_order(folder: Path, names: AbstractSet[str]) -> bool:
    """Tell whether a folder is the outermost one whose `.order` lists pages."""
    is_listed = any(f"{name}.md" in names for name in text_at(folder / ".order").split())
    return is_listed and first_of(folder.parent, [".order"]) is None


def _named(folder: Path, names: AbstractSet[str], *wanted: str) -> Path | None:
    return next((folder / name for name in wanted if name in names), None)


def _inner(top: Path, relative: str) -> Path:
    """Join the folder `top` and a path from a site's settings. Return `top` if the result is outside it."""
    return found if (found := joined_path(top, relative)).is_relative_to(top) else top


def _setting(source: str, name: str) -> str:
    found = re.search(rf"""(?:^|[{{,])[ \t]*["']?{name}["']?\s*[:=]\s*["']([^"'\n]*)""", source, re.MULTILINE)
    return found[1] if found else ""
