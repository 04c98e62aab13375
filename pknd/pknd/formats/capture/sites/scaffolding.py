"""Detection of a site's build files, such as configuration, themes and scripts, as opposed to its pages."""

from __future__ import annotations

import json
import os
import re
from pathlib import Path

from pknd.formats.capture.sites.generators import WIKI_PARTS, Generator, SiteLayout
from pknd.formats.capture.sites.navigation import FOLDER_ORDERS
from pknd.formats.capture.sites.site import MARKDOWN
from pknd.formats.capture.sites.sources import first_of, names_in, text_at

_BUILD_FILE = re.compile(
    r"package(?:-lock)?\.json|npm-shrinkwrap\.json|pnpm-(?:lock|workspace)\.yaml|bun\.lockb?|[tj]sconfig\.json"
    r"|(?:yarn|poetry|uv|Gemfile|Pipfile)\.lock|Gemfile|Pipfile|pyproject\.toml|go\.(?:mod|sum)"
    r"|[\w-]+\.config\.[cm]?[jt]s|(?:book|hugo|netlify|vercel|renovate|docfx)\.(?:json|toml|yaml)"
    r"|(?:_config|mkdocs)\.ya?ml|_redirects|_headers|CODEOWNERS|CNAME|robots\.txt|favicon\.ico"
)
"""Names that only tools use, whichever generator builds the site."""
_TOOL = re.compile(
    r"(?i:build|deploy|lint|gulpfile|gruntfile|noxfile)\.(?:[cm]?[jt]s|sh|py|rb|bat|ps1)|tox\.ini"
    r"|(?:Make|Brew|Rake|Docker|Jenkins|Proc|[Jj]ust)file|docker-compose\.ya?ml"
)
"""Names of tools at the top of a repository. Elsewhere they may be a guide's examples."""
_REPOSITORY = (
    ".git",
    ".github",
    ".gitignore",
    "package.json",
    "Gemfile",
    "pyproject.toml",
    "_config.yml",
    "CNAME",
)
_SCRIPTS = (".js", ".mjs", ".cjs", ".ts", ".sh", ".py")
_NAMES = frozenset({*FOLDER_ORDERS, "Makefile", "make.bat", "Dockerfile", "_navbar.md"})
_BUILT = (Generator.MKDOCS, Generator.DOCUSAURUS, Generator.SPHINX)
_CODE = frozenset(
    {
        *(".js", ".jsx", ".mjs", ".cjs", ".ts", ".tsx", ".css", ".scss", ".less", ".map", ".py", ".lock"),
        *(".woff", ".woff2", ".ttf", ".eot", ".ico"),
    }
)
_SETTINGS = (".yml", ".yaml", ".json", ".toml", ".cfg", ".ini")
_THEMES = frozenset({"_static", "_templates", "_includes", "_layouts", "overrides", "static", "src", "theme"})
_THEME_FOLDERS = {
    # Jekyll's settings may lie above the imported folder.
    ("_config.yml", "_layouts", "_sass"): ("_layouts", "_includes", "_sass", "_plugins", "_site"),
    ("hugo.toml", "hugo.yaml", "archetypes/default.md"): ("layouts", "themes", "archetypes"),
}
"""The signs of a site's root, and the folders of its theme there."""
_SITE_PART = re.compile(
    r"(?:404|search)\.html|(?:redirects|search|manifest)\.json|(?:feed|sitemap)\.xml|robots\.txt"
    r"|admin/(?:index\.html|config\.yml)|scripts?/[^.]+|(?:.*/)?favicon.*(?<!\.md)"
    r"|(?:_\w+|assets|static|css|js|fonts)/.*\.(?:[cm]?js|s?css|sass|less|map|woff2?|ttf|eot)"
)


def is_scaffolding(path: Path, layout: SiteLayout, *, as_pages: bool) -> bool:
    """Tell whether a file only serves to build a site, like a `Makefile` or a theme.

    An import skips such a file unless a page links to it. `as_pages` means that the import creates wiki
    pages. Otherwise only a known site's build files, and a wiki's sidebar, header and footer count.
    """
    name, suffix = path.name, path.suffix.lower()
    if layout.generator is Generator.WIKI and name.lower() in WIKI_PARTS:
        return True
    if _BUILD_FILE.fullmatch(name) and (
        layout.generator is not Generator.NONE or (as_pages and _is_repository(path.parent, layout))
    ):
        return True
    if as_pages and (_is_tool(path, layout) or _is_theme(path, layout)):
        return True
    if not as_pages or layout.generator is Generator.NONE:
        return as_pages and name in FOLDER_ORDERS
    if name in _NAMES or (name.startswith("requirements") and suffix in (".txt", ".in")):
        return True
    if layout.generator not in _BUILT:
        return False
    folders = path.relative_to(layout.top).parts[:-1]
    if suffix in MARKDOWN:
        # Docusaurus makes no page of a partial. Drafts come along, and stay private.
        is_partial = any(
            one.startswith("_") for one in (*folders, name) if one not in ("_drafts", "_private")
        )
        return layout.generator is Generator.DOCUSAURUS and is_partial
    is_outside = not path.is_relative_to(layout.docs)
    is_theme = any(one in _THEMES and (is_outside or one[0] == "_" or one == "overrides") for one in folders)
    return suffix in _CODE or is_theme or (suffix in _SETTINGS and (is_outside or path.parent == layout.docs))


def _is_theme(path: Path, layout: SiteLayout) -> bool:
    """Tell whether a file belongs to the theme of a site whose root is any folder above it."""
    parts = path.parts[len(layout.top.parts) :]
    for depth, name in enumerate(parts):
        is_part = _SITE_PART.fullmatch("/".join(parts[depth:]))
        # Included Markdown has words that readers of the site saw.
        is_text = name == "_includes" and path.suffix in MARKDOWN
        for signs, folders in _THEME_FOLDERS.items():
            if is_part or (name in folders and not is_text):
                root = layout.top.joinpath(*parts[:depth])
                if any(os.path.lexists(root / sign) for sign in signs):
                    return True
    return False


def _is_repository(folder: Path, layout: SiteLayout) -> bool:
    """Tell whether a folder is the top of the imported repository. A project below it may be an example."""
    # A zip or a drop wraps it in one more folder.
    is_top = folder == layout.top or (folder.parent == layout.top and len(names_in(layout.top)) == 1)
    return is_top and first_of(folder, _REPOSITORY) is not None


def _is_tool(path: Path, layout: SiteLayout) -> bool:
    """Tell whether a repository runs a file: by its name, or by a `package.json` beside or just above it."""
    if _TOOL.fullmatch(path.name) and _is_repository(path.parent, layout):
        return True
    return path.suffix in _SCRIPTS and any(
        _is_repository(top, layout) and path.relative_to(top).as_posix() in _run_by(top)
        for top in path.parents[:2]
    )


def _run_by(folder: Path) -> set[str]:
    try:
        commands = " ".join(json.loads(text_at(folder / "package.json"))["scripts"].values())
    except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
        return set()
    return {word.removeprefix("./") for word in re.findall(r"[\w./-]+", commands)}
