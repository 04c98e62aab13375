"""Import of MediaWiki's XML dumps: the newest revision of each page becomes a wikitext file."""

from __future__ import annotations

from collections.abc import Generator
from pathlib import Path

from pknd.formats.capture.exports.conversion import ConversionOutput, key_of
from pknd.formats.capture.exports.unpacked import open_export
from pknd.formats.capture.exports.xml_stream import xml_entries
from pknd.formats.capture.exports.zips import head_of, visible_files
from pknd.formats.capture.omissions import OmissionKind

_OTHER_PAGES = OmissionKind(
    "page of the wiki's machinery",
    "pages of the wiki's machinery",
    "left out: templates, modules and messages",
)
_SUPPRESSED = OmissionKind("page with a deleted text", "pages with a deleted text", "left out")
_DRAFTS = OmissionKind("draft", "drafts", "kept private")
_MACHINERY = ("8", "10", "828")
_DRAFT = "118"


def convert_mediawiki(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write the pages of a MediaWiki XML dump as wikitext files. Yield the count of pages so far."""
    out.family = "mediawiki"
    with open_export(path, out) as archive:
        for entry in visible_files(archive):
            if "<mediawiki" not in head_of(archive, entry):
                continue
            site, newest = "", ("", "")
            page, is_deleted = ["Untitled", "", ""], False
            with archive.open(entry) as file:
                for one in xml_entries(file, out.name, "siteinfo", "revision", "page", "logitem"):
                    tag = one.tag.rpartition("}")[2]
                    if tag == "siteinfo":
                        site = one.findtext("{*}dbname") or one.findtext("{*}sitename") or ""
                    elif tag == "revision":
                        # The fields of the page are forgotten with its first revision.
                        if (title := one.getparent().findtext("{*}title")) is not None:
                            page = [
                                title,
                                *(one.getparent().findtext(f"{{*}}{name}") for name in ("ns", "id")),
                            ]
                        if (time := one.findtext("{*}timestamp") or "") >= newest[0]:
                            newest = time, one.findtext("{*}text") or ""
                            is_deleted = one.find("{*}text[@deleted]") is not None
                    elif tag == "page" and newest != ("", ""):
                        _write(out, site, page, None if is_deleted else newest[1])
                        newest = ("", "")
                    yield out.notes


def _write(out: ConversionOutput, site: str, page: list[str], text: str | None) -> None:
    title, namespace, number = page
    if namespace in _MACHINERY or text is None:
        out.omissions.add(_SUPPRESSED if text is None else _OTHER_PAGES, title)
        return
    path = out.place((), title, ".mediawiki")
    if namespace == _DRAFT or title.startswith("Draft:"):
        out.private[path] = "it was a draft in MediaWiki"
        out.omissions.add(_DRAFTS, title)
    out.write(path, key_of(site, number or title), text.encode())
    out.notes += 1
