"""The form of the editor that Write, Edit, Join and Suggest share. Their templates extend editor.html."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from aiohttp import web
from multidict import MultiMapping

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail, PublishRequest
from pknd.base.errors import DomainError
from pknd.base.services import Upload
from pknd.faces.control.replies import explained
from pknd.faces.web.common.pending import PendingFile
from pknd.faces.web.common.words import listed
from pknd.faces.web.editors.preview import preview_of
from pknd.faces.web.face import FACE, Face, field
from pknd.library.publishing.uploads import embedded, hidden_names, with_ids
from pknd.social.trust.own_circles import PRIVATE

BLANK = dict.fromkeys(
    (
        "title",
        "text",
        "tags",
        "folder",
        "kind",
        "to",
        "base",
        "merged",
        "message",
        "draft",
        "secret",
        "widen",
        "live",
        "head",
    ),
    "",
)
"""The fields of an empty editor."""
VISUAL_EDITOR = Path(__file__).parents[1] / "static" / "built" / "editor.js"
"""It is missing if npm's packages could not be had when pkn was built."""


class Sheet:
    """A form of the editor as it was sent. `values` has all its texts, and fills a form that comes back."""

    def __init__(self, face: Face, fields: MultiMapping[Any]) -> None:
        self._face = face
        self.fields = fields
        self.values = BLANK | {name: field(fields, name) for name in fields}
        self.text = field(fields, "text")
        self.title = " ".join(field(fields, "title").split())
        self.tags = typed_tags(field(fields, "tags"))
        self.files: list[PendingFile] = []
        self.items: dict[str, str] = {}
        """The item of each file that `attach` has signed, by its name."""
        self._uploads: list[Upload] = []

    def receive_files(self) -> None:
        """Gather the files that waited and the new ones; blocking."""
        pending, missing = self._face.pending, []
        for kept in dict.fromkeys(map(str, self.fields.getall("kept", []))):
            key, _, name = kept.partition("/")
            if (file := pending.get(key)) is not None and file.path.exists():
                self.files.append(file)
            else:
                missing.append(name)
        for sent in self.fields.getall("files", []):
            if isinstance(sent, web.FileField) and sent.filename:
                self.files.append(pending.add(sent.filename, sent.file, {one.name for one in self.files}))
        if missing:
            raise DomainError(
                ErrorCode.CONFLICT, f"The form has waited too long. Attach {listed(missing)} again."
            )

    async def attach(self, to: str | ItemDetail) -> str:
        """Sign the files for an audience or for the readers of an item, and return the text with their ids.

        A file that the text does not name comes last. Nothing is stored until the text is accepted.
        """
        if not self.files:
            return self.text
        audience, ref = (to, None) if isinstance(to, str) else (None, to.item)
        if not (isinstance(to, str) or takes_files(to)):
            raise DomainError(ErrorCode.CONFLICT, "This text cannot take files. Remove them below.")
        hidden, items = await asyncio.to_thread(hidden_names, self.text), self.items
        for file in self.files:
            wanted = PublishRequest(
                path=str(file.path),
                audience=PRIVATE if file.name in hidden else audience,
                widen=bool(self.values["widen"]),
            )
            self._uploads.append(await self._face.services.items.attaching.upload(wanted, ref))
            items[file.name] = self._uploads[-1].item
        text = await asyncio.to_thread(with_ids, self.text, items)
        for name, item in items.items():
            if item not in text:
                text = f"{text.rstrip()}\n\n{embedded(name, item)}\n".lstrip("\n")
        return text

    async def publish_files(self) -> list[str]:
        """Store the files, and return the warnings on them."""
        for upload in self._uploads:
            await upload.publish()
        await asyncio.to_thread(self._face.pending.remove, self.files)
        return [said for upload in self._uploads for said in upload.warnings]


Save = Callable[[Sheet], Awaitable[tuple[str, Sequence[str]]]]
"""Writes what a form holds. Returns the address to go to, and warnings to show there."""


async def submitted(request: web.Request, save: Save, template: str, **context: Any) -> web.StreamResponse:
    """Save a form. For a preview, or when it is refused, it comes back with all its texts and files."""
    face, status = request.app[FACE], 200
    sheet = Sheet(face, await face.form(request))
    try:
        await asyncio.to_thread(sheet.receive_files)
        if "preview" in sheet.values:
            context["preview"] = await preview_of(face, sheet.values, sheet.files)
        else:
            address, warnings = await save(sheet)
            warnings = (*warnings, *await sheet.publish_files())
            return face.saved(request, address, warnings, draft=sheet.values["draft"])
    except (DomainError, OSError) as error:
        context["refusal"], status = explained(error, request), 422
    return face.render(request, template, status=status, values=sheet.values, kept=sheet.files, **context)


def values_of(item: ItemDetail) -> Mapping[str, str]:
    """Fill the editor with an item."""
    base = " ".join(item.shown)
    return BLANK | {"title": item.title, "text": item.text or "", "tags": ", ".join(item.tags), "base": base}


async def has_visual_editor() -> bool:
    return await asyncio.to_thread(VISUAL_EDITOR.is_file)


def takes_files(item: ItemDetail) -> bool:
    return item.media_type == "text/markdown"


def typed_tags(typed: str) -> tuple[str, ...]:
    return tuple(tag for part in typed.split(",") if (tag := part.strip().lstrip("#")))
