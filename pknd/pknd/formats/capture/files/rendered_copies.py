"""The source from which a program such as Quarto, R Markdown, Jupyter or Org has rendered a file."""

from collections.abc import Iterator
from pathlib import Path

from pkn_protocol.file_formats import suffix_of
from pkn_protocol.patterns import lazy_pattern
from pkn_system import presence

_SOURCE_SUFFIXES = (".qmd", ".Rmd", ".rmd", ".ipynb", ".org")
_SOURCES_BY_SUFFIX = {
    **dict.fromkeys((".pdf", ".docx", ".odt", ".pptx", ".epub", ".tex", ".md"), _SOURCE_SUFFIXES),
    # A PDF beside a Markdown note of its name is mostly the paper that the note is about.
    ".html": (*_SOURCE_SUFFIXES, ".md"),
    ".ipynb": (".qmd", ".Rmd", ".rmd"),
    ".py": (".ipynb",),
}
_INNER_SUFFIXES = (".nb", ".knit", ".utf8", ".html", ".pdf", ".slides", ".out", ".embed", ".nbconvert")
"""The first of the two suffixes of names such as `report.nb.html`."""
_FOLDER_ENDING = lazy_pattern(r"_(?:files|cache)[/\\]")
"""The ending of a folder with a page's figures and cached results."""


def find_sources(path: Path) -> Iterator[Path]:
    """List the existing files of which `path` is a rendered copy or a figure. Blocking."""
    # An import asks for every file, and strings are several times faster than paths.
    text = str(path)
    suffix = suffix_of(path.name)
    stem = text[: len(text) - len(suffix)]
    stems = (stem, stem.rpartition(".")[0]) if stem.endswith(_INNER_SUFFIXES) else (stem,)
    candidates = [start + source for start in stems for source in _SOURCES_BY_SUFFIX.get(suffix, ())]
    for ending in _FOLDER_ENDING.finditer(text):
        candidates += [text[: ending.start()] + source for source in _SOURCE_SUFFIXES]
    return (Path(candidate) for candidate in candidates if presence.exists(candidate))
