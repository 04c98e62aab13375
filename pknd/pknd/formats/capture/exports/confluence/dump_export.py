"""Import of Confluence's XML and CSV exports, which also have restricted pages, drafts and trash."""

from __future__ import annotations

import html
import re
from collections import defaultdict
from collections.abc import Generator, Iterator
from pathlib import Path
from tempfile import TemporaryFile
from zipfile import ZipFile, ZipInfo

from pknd.formats.capture.exports.confluence.elements import add, become
from pknd.formats.capture.exports.confluence.entities import OTHER, Entities, Fields
from pknd.formats.capture.exports.confluence.links import Targets, note_anchors
from pknd.formats.capture.exports.confluence.space import (
    MAX_PAGE_BYTES,
    MAX_TAGS,
    TITLE_CHARS,
    Attachment,
    ConfluencePage,
    arrange,
)
from pknd.formats.capture.exports.confluence.storage import StorageConverter, fill_contents, parsed_storage
from pknd.formats.capture.exports.confluence.tables import Tables
from pknd.formats.capture.exports.confluence.writing import PageWriter
from pknd.formats.capture.exports.conversion import STRAYS, ConversionOutput
from pknd.formats.capture.exports.unpacked import open_export
from pknd.formats.capture.exports.zips import head_of, visible_files
from pknd.formats.capture.fields.dates import moment_of
from pknd.formats.capture.omissions import OmissionKind, Omissions
from pknd.formats.capture.parsed_content import CaptureError
from pknd.formats.capture.syntax.entities import unescape
from pknd.formats.capture.syntax.html_markdown import Element

_SHARE = "you can share each by itself"
_RESTRICTED = OmissionKind(
    "restricted page", "restricted pages", "kept private, with all that is attached or below", _SHARE
)
_RESTRICTED_PARTS = OmissionKind(
    "restricted attachment or comment", "restricted attachments and comments", "left out"
)
_CLOSED = OmissionKind(
    "page of a personal or closed space",
    "pages of personal or closed spaces",
    "kept private",
    "export such a space by itself",
)
_UNCERTAIN = OmissionKind(
    "page that may be restricted",
    "pages that may be restricted",
    "kept private, because the export's table of restrictions is missing or not understood",
    "export the space again, or share each page by itself",
)
_NO_TEXT = OmissionKind(
    "page without a text in the export", "pages without a text in the export", "imported empty"
)
_OTHERS = OmissionKind(
    "whiteboard, database or embed", "whiteboards, databases and embeds", "left out", "export each by itself"
)
_DRAFTS = OmissionKind("draft", "drafts", "kept private", _SHARE)
_CHANGES = OmissionKind("unpublished change", "unpublished changes", "left out", "publish and export again")
_TRASH = OmissionKind(
    "page or file in the trash",
    "pages and files in the trash",
    "left out",
    "delete any that an earlier import brought",
)
_TEMPLATES = OmissionKind("template", "templates", "left out")
_LOST_FILES = OmissionKind(
    "attachment",
    "attachments",
    "listed, but not in the export",
    "export the space again with its attachments",
)
_OLD_MARKUP = OmissionKind("page of Confluence 3", "pages of Confluence 3", "shown as wiki markup")
_REASONS = {
    _RESTRICTED: "it was restricted in Confluence",
    _CLOSED: "its space in Confluence was not open to all",
    _UNCERTAIN: "it may have been restricted in Confluence",
    _DRAFTS: "it was a draft in Confluence",
}
_MACHINERY = re.compile(
    r"(?:exportDescriptor\.properties|AO_\w+\.csv)(?:\.gz)?|(?:plugin-data|config|attachments|whiteboards)/.*"
)
"""Files that Confluence writes for itself. The report names all other files that no page has."""
_TABLE = re.compile(r"[a-z_-]+\.csv(?:\.gz)?")
_TAG = re.compile(r"</?\w[^<>]*>")
_TARGET = re.compile(r'(?:href|ri:filename)="([^"]*)"')
_DUMPS = (".xml", ".csv", ".csv.gz")
_FILE = re.compile(r"(?:^|/)attachments/(?:[^/]+/)*?(\d+)/(\d+)(?:/(\d+))?$")


def convert_confluence_xml(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write a Confluence XML export's pages and attachments as files. Yield the count of pages so far."""
    with open_export(path, out, needed=_DUMPS) as archive, TemporaryFile(dir=out.folder) as spool:
        entities, dump = Entities(spool, out), _dump_in(archive, out.name)
        with archive.open(dump) as file:
            yield from entities.read(file)
        files = [one for one in visible_files(archive) if one is not dump]
        yield from _write(archive, files, dump.filename[: dump.filename.rfind("/") + 1], entities, out)


def convert_confluence_csv(path: Path, out: ConversionOutput) -> Generator[int, None, None]:
    """Write a Confluence CSV export's pages and attachments as files. Yield the count of pages so far."""
    with open_export(path, out, needed=_DUMPS) as archive, TemporaryFile(dir=out.folder) as spool:
        entities, files = Entities(spool, out), visible_files(archive)
        tables = Tables(archive, files, entities, out.name)
        yield from tables.read()
        for number, page in entities.of["Page"].items():
            # A table that is cut between two rows looks complete.
            if _status(page) == "current" and number not in entities.of["BodyContent"]:
                out.omissions.add(_NO_TEXT, page.get("title", ""))
        files = [one for one in files if not _TABLE.fullmatch(one.filename.removeprefix(tables.top))]
        yield from _write(archive, files, tables.top, entities, out)


def _write(
    archive: ZipFile, files: list[ZipInfo], top: str, entities: Entities, out: ConversionOutput
) -> Iterator[int]:
    site = _Site(entities, out)
    site.attach(files, top)
    pages = arrange(site.pages.values(), out)
    writer = PageWriter(pages, out.former_addresses, out)
    for page in pages:
        # A link may name an anchor of a later page.
        site.body_of(page, writer.targets, Omissions())
        yield 0
    yield from writer.write(archive, lambda page: site.body_of(page, writer.targets, out.omissions))


def _dump_in(archive: ZipFile, name: str) -> ZipInfo:
    files = [one for one in visible_files(archive) if not _FILE.search(one.filename)]
    for entry in sorted(files, key=lambda one: (not one.filename.endswith("entities.xml"), -one.file_size)):
        if "<hibernate-generic" in head_of(archive, entry):
            return entry
    raise CaptureError("damaged", f"{name} is damaged: it has no readable entities.xml", "export it again")


class _Site:
    """Confluence pages built from the objects of a dump, sorted by their position among siblings."""

    def __init__(self, entities: Entities, out: ConversionOutput) -> None:
        self._entities, self._out, of = entities, out, entities.of
        self._fields = of[OTHER] | of["Page"] | of["Folder"] | of["BlogPost"]
        self._parents = {
            child: number
            for number, one in self._fields.items()
            for child in (one.get("children") or one.get("childrens", "")).split()
        } | {number: one["parent"] for number, one in self._fields.items() if "parent" in one}
        self._locked = set(self._restricted())
        self._closed = self._closed_spaces()
        self._hidden: dict[str, OmissionKind | None] = {}
        self.pages = {page.id: page for page in self._pages()}
        for page in self.pages.values():
            page.parent = self.pages.get(self._parents.get(page.id, ""))
        for one in of["Labelling"].values():
            label, labelled = (
                of["Label"].get(one.get("label", ""), {}),
                self.pages.get(one.get("content", "")),
            )
            # Labels of the namespace "my" are personal.
            if labelled and "name" in label and label.get("namespace", "global") == "global":
                labelled.labels.append(label["name"])
        self._people = self._names()
        owners = {
            at: number
            for number, one in of["Comment"].items()
            for at in one.get("contentProperties", "").split()
        }
        self._passages = {
            one.get("content") or owners.get(at): one.get("stringValue")
            for at, one in of["ContentProperty"].items()
        }
        self._comments = defaultdict[str, list[tuple[str, Fields]]](list)
        for number, one in sorted(of["Comment"].items(), key=lambda pair: pair[1].get("creationDate", "")):
            owner = one.get("containerContent") or one.get("owner") or one.get("page", "")
            if number in self._locked:
                out.omissions.add(_RESTRICTED_PARTS, self._fields.get(owner, {}).get("title", ""))
            elif _status(one) == "current":
                self._comments[owner].append((number, one))
        for one in (
            *of["Draft"].values(),
            *(
                self._fields.get(one["of"], {})
                for number, one in of["Changes"].items()
                if self._differs(number, one)
            ),
        ):
            out.omissions.add(_CHANGES, one.get("title", ""))
        for one in of["PageTemplate"].values():
            out.omissions.add(_TEMPLATES, one.get("name", ""))

    def _differs(self, number: str, draft: Fields) -> bool:
        """Tell whether a draft has other words or targets than its page. Cloud keeps one for every page."""

        def said(number: str, fields: Fields) -> tuple[str | None, str, list[str]]:
            text = self._entities.body(number, fields)[0]
            return (
                fields.get("title"),
                "".join(unescape(_TAG.sub("", text)).split()),
                _TARGET.findall(text),
            )

        return said(number, draft) != said(draft["of"], self._fields.get(draft["of"], {}))

    def _pages(self) -> Iterator[ConfluencePage]:
        spaces, omissions = self._entities.of["Space"], self._out.omissions
        has_several = len({one["space"] for one in self._fields.values() if "space" in one}) > 1
        parents = set(self._parents.values())
        for number, one in sorted(self._fields.items(), key=lambda pair: _rank(pair[1])):
            space, title, status = spaces.get(one.get("space", ""), {}), one.get("title", ""), _status(one)
            if status in ("deleted", "trashed"):
                omissions.add(_TRASH, title)
                continue
            if number in self._entities.of[OTHER]:
                omissions.add(_OTHERS, title)
                if number not in parents:
                    continue
            if status == "draft" and not title and not self._entities.body(number, one)[0]:
                continue
            page = ConfluencePage(number, space.get("key", ""), title[:TITLE_CHARS] or "Untitled")
            page.is_home, page.created = space.get("homePage") == number, _moment(one)
            section = (
                "Blog" if number in self._entities.of["BlogPost"] else "Archive" * (status == "archived")
            )
            page.section = tuple(filter(None, ((space.get("name") or page.space) * has_several, section)))
            is_closed = has_several and one.get("space") in self._closed
            if kind := _CLOSED if is_closed else self._why_hidden(number):
                page.private = _REASONS[kind]
                omissions.add(kind, page.title)
            yield page

    def _restricted(self) -> Iterator[str]:
        """Yield the ids of the pages, attachments and comments that have a view restriction.

        An object whose permission set is missing from the export also counts as restricted.
        """
        of = self._entities.of
        rules = of["ContentPermissionSet"]
        viewed = {
            one.get("owningSet")
            for one in of["ContentPermission"].values()
            if one.get("type", "").lower() == "view"
        }
        edit_only_ids = {
            number for number, one in rules.items() if one.get("type", "").lower() in ("edit", "share")
        } - viewed
        yield from (
            one.get("owningContent", "") for number, one in rules.items() if number not in edit_only_ids
        )
        for number, one in (self._fields | of["Attachment"] | of["Comment"]).items():
            if not edit_only_ids.issuperset(one.get("contentPermissionSets", "").split()):
                yield number

    def _closed_spaces(self) -> set[str | None]:
        """Return the ids of personal spaces, and of spaces that not all users may read."""
        is_open = defaultdict[str | None, bool](bool)
        for one in self._entities.of["SpacePermission"].values():
            if one.get("type") == "VIEWSPACE":
                is_for_all = one.keys().isdisjoint(("group", "userSubject", "userName"))
                is_open[one.get("space")] |= is_for_all or bool(
                    re.match("(confluence-)?users", one.get("group", ""))
                )
        return {number for number, opened in is_open.items() if not opened} | {
            number
            for number, one in self._entities.of["Space"].items()
            if one.get("spaceType") == "personal" or one.get("key", "").startswith("~")
        }

    def _why_hidden(self, number: str) -> OmissionKind | None:
        """Return why Confluence hid the page with the id `number` (draft or restricted), or None if visible.

        A page below a hidden page is hidden too.
        """
        if not self._entities.has_restrictions:
            return _UNCERTAIN
        line: dict[str, None] = {}
        while number and number not in self._hidden and number not in line:
            line[number] = None
            number = self._parents.get(number, "")
        is_loop_locked = number in line and not self._locked.isdisjoint(line)
        kind = _RESTRICTED if is_loop_locked else self._hidden.get(number)
        for one in reversed(line):
            if _status(self._fields.get(one, {})) not in ("current", "archived", "deleted", "trashed"):
                kind = _DRAFTS
            elif one in self._locked:
                kind = _RESTRICTED
            self._hidden[one] = kind
        return kind

    def _names(self) -> dict[str, str]:
        of = self._entities.of
        full = {one.get("name"): one.get("displayName") for one in of["InternalUser"].values()}
        return {
            # Cloud has only the mail address, which readers did not see.
            key: full.get(one["name"]) or one["name"].partition("@")[0]
            for number, one in of["ConfluenceUserImpl"].items()
            for key in (number, one.get("atlassianAccountId", number))
            if "name" in one
        }

    def attach(self, entries: list[ZipInfo], top: str) -> None:
        """Add each attachment to its Confluence page. `entries` are the files in the export's zip.

        `top` is the dump's folder in it. Of several versions of an attachment, the current one is used.
        """
        files = defaultdict[str, dict[int, ZipInfo]](dict)
        for entry in entries:
            if entry.filename.startswith(top) and (found := _FILE.search(entry.filename)):
                files[found[2]][int((found[3] or "0")[:9])] = entry
            elif not _MACHINERY.fullmatch(entry.filename.removeprefix(top)):
                self._out.omissions.add(STRAYS, entry.filename)
        owners = {file: at for at, one in self._fields.items() for file in one.get("attachments", "").split()}
        for number, one in self._entities.of["Attachment"].items():
            name = one.get("title") or one.get("fileName") or number
            page = self.pages.get(one.get("containerContent") or one.get("content") or owners.get(number, ""))
            if page is None:
                continue
            if number in self._locked and not page.private:
                self._out.omissions.add(_RESTRICTED_PARTS, name)
            elif _status(one) not in ("current", "archived") and not (
                page.private and _status(one) == "draft"
            ):
                self._out.omissions.add(_CHANGES if _status(one) == "draft" else _TRASH, name)
            elif name.startswith("~") and name.endswith(".tmp"):  # The autosave of draw.io.
                self._out.omissions.add(_CHANGES, name)
            elif versions := files.get(number):
                stated = _number(one.get("version") or one.get("attachmentVersion"))
                page.attachments.append(
                    Attachment(number, name, versions.get(stated) or versions[max(versions)], page)
                )
            else:
                self._out.omissions.add(_LOST_FILES, name)

    def body_of(self, page: ConfluencePage, targets: Targets, omissions: Omissions) -> Element:
        """Convert the text and the comments of a Confluence page to plain HTML.

        `targets` resolves links to other pages. `omissions` collects lost content for the import's report.
        """
        self._check_size(page)
        converter = StorageConverter(page, targets, self._people, omissions)
        body = self._parsed(page.id, self._fields[page.id], page, omissions)
        converter.convert(body)
        fill_contents(body)
        if comments := self._comments.get(page.id):
            add(body, "h2", "Comments")
        for number, one in comments or ():
            comment, name = add(body, "blockquote"), self._people.get(one.get("creator", ""))
            byline = filter(None, (name or one.get("creatorName"), one.get("creationDate", "")[:10]))
            add(add(comment, "p"), "b", ", ".join(byline))
            if passage := self._passages.get(number):
                add(comment, "p", f"On “{passage}”:")
            comment.append(become(self._parsed(number, one, page, omissions), "div"))
            converter.convert(comment)
        note_anchors(page, body)
        return body

    def _check_size(self, page: ConfluencePage) -> None:
        size = tags = 0
        for number, fields in ((page.id, self._fields[page.id]), *self._comments.get(page.id, ())):
            text = self._entities.body(number, fields)[0]
            size, tags = size + len(text), tags + text.count("<") + 1
            if size > MAX_PAGE_BYTES or tags > MAX_TAGS:
                problem = f'the page "{page.title}" in {self._out.name} is too large'
                raise CaptureError("too-large", problem, "split it and export again")

    def _parsed(self, number: str, fields: Fields, page: ConfluencePage, omissions: Omissions) -> Element:
        text, is_markup = self._entities.body(number, fields)
        if is_markup and text:
            omissions.add(_OLD_MARKUP, page.title)
        return parsed_storage(f"<pre>{html.escape(text)}</pre>" if is_markup else text)


def _status(fields: Fields) -> str:
    return fields.get("contentStatus", "current").lower()


def _number(text: str | None) -> int:
    return int(text) if text and re.fullmatch("-?[0-9]{1,18}", text) else 2**63


def _rank(fields: Fields) -> tuple[int, list[str]]:
    """Return a page's sort key for Confluence's order: by position, then by title in natural sort order."""
    parts = re.split(r"([0-9]+)", fields.get("title", "").casefold())
    return _number(fields.get("position")), [one.zfill(12) if one.isdigit() else one for one in parts]


def _moment(fields: Fields) -> int | None:
    return moment_of(fields.get("creationDate", "")[:19].replace(" ", "T") + "Z")
