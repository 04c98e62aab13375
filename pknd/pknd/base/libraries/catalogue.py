"""The libraries that the daemon can run without, and which of them an error comes from."""

import traceback
from importlib.util import find_spec
from pathlib import PurePath
from typing import NamedTuple

LIBRARY_BROKEN = b"L"
"""Kind of the message in which a child process names the package of a library that it has missed."""
_MAX_REASON_CHARS = 200


class Library(NamedTuple):
    """A library, and what the user loses without it."""

    module: str
    """A module whose import loads the library, with its compiled parts."""
    distribution: str
    """The name under which it is installed."""
    loss: str
    """The end of the sentence "it does not load, so …"."""
    is_optional: bool = False
    """Whether a sound installation may lack it."""
    user: str | None = None
    """The module of pkn that uses it. Importing that shows whether the installed version fits."""

    @property
    def modules(self) -> tuple[str, ...]:
        return (self.module,) if self.user is None else (self.module, self.user)

    @property
    def package(self) -> str:
        return self.module.partition(".")[0]


_MEDIA = "pknd.formats.media"
_RENDERING = "pknd.formats.html.rendering"
_NO_FORMATTING = "pages are shown as their source"
_NO_DIAGRAMS = "diagrams are shown as their source"
_NO_DOWNLOADS = "models cannot be downloaded"
_NO_OUTLOOK = "Outlook's mails are not read"
_NO_IGNORE_RULES = "folders with rules for ignoring files cannot be imported"

LIBRARIES = {
    library.package: library
    for library in (
        Library(
            "zeroconf.asyncio",
            "zeroconf",
            "pkn finds nobody in the local network",
            user="pknd.network.peers.mdns_transport",
        ),
        Library("ifaddr", "ifaddr", "pkn knows neither its own addresses nor the local network"),
        Library("async_upnp_client.aiohttp", "async-upnp-client", "pkn opens no port by UPnP"),
        Library("pypdfium2", "pypdfium2", "PDF files are not read", user=f"{_MEDIA}.documents.pdf"),
        Library("lxml.etree", "lxml", "office documents, feeds and diagrams are not read"),
        Library("mammoth", "mammoth", "Word files are shown as plain text"),
        Library("striprtf.striprtf", "striprtf", "RTF files are not read", user=f"{_MEDIA}.documents.rtf"),
        Library("xlrd", "xlrd", "xls files are not read", user=f"{_MEDIA}.documents.old_workbook"),
        Library("oxmsg", "python-oxmsg", _NO_OUTLOOK, user=f"{_MEDIA}.documents.outlook"),
        Library("olefile", "olefile", "Outlook's mails and xls files are not read"),
        Library("compressed_rtf", "compressed-rtf", _NO_OUTLOOK),
        Library("webencodings", "webencodings", "mails, feeds, web pages and ignore rules are not read"),
        Library(
            "PIL.Image", "pillow", "pictures get no previews, and scans are not read", user=f"{_MEDIA}.images"
        ),
        Library("tinytag", "tinytag", "recordings get no title or duration", user=f"{_MEDIA}.recordings"),
        Library("puremagic", "puremagic", "pictures and other binary files cannot be checked or published"),
        Library("chardet", "chardet", "folders, most files, feeds and web pages are not read"),
        Library("pylatexenc.latex2text", "pylatexenc", "titles and accents in LaTeX are not read"),
        Library(
            "trafilatura",
            "trafilatura",
            "bookmarks save their pages as plain text",
            user=f"{_MEDIA}.articles",
        ),
        Library("feedparser", "feedparser", "feeds are not read", user=f"{_MEDIA}.feeds"),
        Library("pathspec", "pathspec", _NO_IGNORE_RULES),
        Library("wcmatch.glob", "wcmatch", _NO_IGNORE_RULES),
        Library("watchfiles", "watchfiles", "changes in followed folders are noticed late"),
        Library("jinja2", "jinja2", "there is no web interface"),
        Library("markupsafe", "markupsafe", "there is no web interface"),
        Library("segno", "segno", "the browser cannot show invitations"),
        Library("nh3", "nh3", "pages are shown as plain text, and feeds and sites do not work"),
        Library("markdown_it", "markdown-it-py", _NO_FORMATTING, user=_RENDERING),
        Library("mdit_py_plugins.footnote", "mdit-py-plugins", _NO_FORMATTING, user=_RENDERING),
        Library("linkify_it", "linkify-it-py", _NO_FORMATTING),
        Library("rich.text", "rich", "a terminal shows texts as their source"),
        Library("pygments.lexers", "pygments", "code has no colours", user="pknd.formats.html.highlighting"),
        Library("latex2mathml.converter", "latex2mathml", "formulas are shown as their source"),
        Library("emoji", "emoji", "the short names of emoji stay text"),
        Library("mmdr", "mmdr", _NO_DIAGRAMS, is_optional=True),
        Library("novasvg", "novasvg", _NO_DIAGRAMS, is_optional=True),
        Library("spellchecker", "pyspellchecker", "searches correct no spelling"),
        Library(
            "tokenizers", "tokenizers", "there is no search by meaning", user="pknd.formats.embedding.process"
        ),
        Library("huggingface_hub", "huggingface-hub", _NO_DOWNLOADS, user="pknd.formats.hub.process"),
        Library("httpx2", "httpx2", _NO_DOWNLOADS),
        Library("tqdm", "tqdm", _NO_DOWNLOADS),
        Library(
            "ctranslate2",
            "ctranslate2",
            "pkn searches only by words and recognises no speech",
            is_optional=True,
        ),
    )
}
COMPILED_PARSERS = [LIBRARIES[package].module for package in ("pypdfium2", "lxml", "PIL", "nh3", "chardet")]
"""The modules whose import can crash the process that reads files."""


def explain_absent_ctranslate2() -> str | None:
    """Say why no model can run, if CTranslate2 is not installed. Blocking, but loads nothing.

    Ask before a model is offered or downloaded. If the library is installed and does not load,
    `DiagnosingWorker` says so.
    """
    if find_spec("ctranslate2") is not None:
        return None
    return (
        "models need the library CTranslate2, which is not installed;"
        " it exists only for Linux, macOS and Windows on x86-64 and arm64"
    )


def find_culprit(error: BaseException) -> Library | None:
    """Return the library whose import caused an error, or None. Of nested imports, the innermost counts.

    A broken library may raise anything, such as an OSError for a blocked shared library.
    """
    frames = (frame for frame, _ in traceback.walk_tb(error.__traceback__))
    modules = [frame.f_globals.get("__name__") for frame in frames if frame.f_code.co_name == "<module>"]
    if isinstance(error, ImportError):
        # The error of a compiled module has only the last part of its name, but also its file.
        modules += [PurePath(error.path or "").parent.name, error.name]
    packages = (str(module).partition(".")[0] for module in reversed(modules))
    return next((LIBRARIES[package] for package in packages if package in LIBRARIES), None)


class MissedLibraries(set[Library]):
    """Context manager that ends its block if a library does not load, and collects that library."""

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> bool:
        library = find_culprit(error) if isinstance(error, Exception) else None
        if library is not None:
            self.add(library)
        return library is not None


def describe_error(error: BaseException) -> str:
    return " ".join(str(error).split())[:_MAX_REASON_CHARS] or type(error).__name__
