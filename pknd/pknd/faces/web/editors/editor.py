"""The form of the editor that Write, Edit, Join and Suggest share. Their templates extend editor.html."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from io import BytesIO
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
from pknd.faces.web.editors.draft_forms import STORED, form_of, happened, values_in
from pknd.faces.web.editors.preview import preview_of
from pknd.faces.web.face import FACE, Face, field
from pknd.library.drafts.rebasing import RebaseStatus
from pknd.library.publishing.uploads import embed_markdown, hidden_names, replace_names_with_ids
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.private_drafts import DraftFile, PrivateDraft

BLANK = dict.fromkeys(
    (
        *("title", "text", "tags", "folder", "kind", "to", "base", "merged", "message", "secret", "widen"),
        *("origin", "onward"),
        *("item", "draft", "stamp", "seen", "place", "start", "in_team", "cause", "live", "head"),
    ),
    "",
)
"""The fields of an empty editor."""
_ARRIVING = "Words of the page were erased, and the remaining text has not arrived. Try again soon."
VISUAL_EDITOR = Path(__file__).parents[1] / "static" / "built" / "editor.js"
"""It is missing if npm's packages could not be had when pkn was built."""


class Sheet:
    """A form of the editor as it was sent. `values` has all its texts, and fills a form that comes back."""

    def __init__(
        self, face: Face, fields: MultiMapping[Any], instead: Mapping[str, str] | None = None
    ) -> None:
        self._face = face
        self.fields = fields
        self.values = BLANK | {name: field(fields, name) for name in fields} | dict(instead or {})
        self.form = form_of(face, self.values)
        present = self.form.draft.content
        self.title, self.tags, self.text = present.title, present.tags, present.text
        self.files: list[PendingFile] = []
        self.items: dict[str, str] = {}
        """The item of each file that `attach` has signed, by its name."""
        self._uploads: list[Upload] = []

    def take(self, draft: PrivateDraft) -> None:
        """Go on with the form's draft as it was brought up to its page."""
        self.values |= values_in(draft) | {"head": ""}
        self.title, self.tags, self.text = draft.content.title, draft.content.tags, draft.content.text

    async def keep(self) -> None:
        """Store the form's draft with its files."""
        files = {
            DraftFile(one.name, one.size, True): await asyncio.to_thread(one.path.read_bytes)
            for one in self.files
        }
        outcome = await self._face.library.drafts.save(self.form, [one.name for one in files], files)
        self.values |= {"draft": outcome.draft.id, "seen": outcome.draft.stamp}
        if outcome.status is RebaseStatus.MERGED:
            self.take(outcome.draft)

    async def receive_files(self) -> None:
        """Gather the files that waited, those of the draft, and the new ones."""
        kept = (str(one).partition("/") for one in self.fields.getall("kept", []))
        drafts, draft = self._face.library.drafts, self.values["draft"]
        stored = {name: await drafts.read_file(draft, name) for key, _, name in kept if key == STORED}
        await asyncio.to_thread(self._receive_files, stored)

    def _receive_files(self, stored: Mapping[str, bytes | None]) -> None:
        pending, missing = self._face.pending, []
        for kept in dict.fromkeys(map(str, self.fields.getall("kept", []))):
            key, _, name = kept.partition("/")
            if (file := pending.get(key)) is not None and file.path.exists():
                self.files.append(file)
            elif (data := stored.get(name)) is not None:
                self.files.append(pending.add(name, BytesIO(data), ()))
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
        self._uploads.clear()
        for file in self.files:
            wanted = PublishRequest(
                path=str(file.path),
                audience=PRIVATE if file.name in hidden else audience,
                widen=bool(self.values["widen"]),
            )
            self._uploads.append(await self._face.library.items.attaching.prepare_upload(wanted, ref))
            items[file.name] = self._uploads[-1].item
        text = await asyncio.to_thread(replace_names_with_ids, self.text, items)
        for name, item in items.items():
            if item not in text:
                text = f"{text.rstrip()}\n\n{embed_markdown(name, item)}\n".lstrip("\n")
        return text

    async def publish_files(self) -> list[str]:
        """Store the files, and return the warnings on them."""
        for upload in self._uploads:
            await upload.publish()
        await asyncio.to_thread(self._face.pending.remove, self.files)
        return [said for upload in self._uploads for said in upload.warnings]


Save = Callable[[Sheet], Awaitable[tuple[str, Sequence[str]]]]
"""Writes what a form holds. Returns the address to go to, and warnings to show there."""


async def submitted(
    request: web.Request,
    save: Save,
    template: str,
    instead: Mapping[str, str] | None = None,
    /,
    **context: Any,
) -> web.StreamResponse:
    """Save a form. For a preview, or when it is refused, it comes back with all its texts and files.

    `instead` takes the place of some of its fields.
    """
    face, status = request.app[FACE], 200
    sheet = Sheet(face, await face.form(request), instead)
    try:
        await sheet.receive_files()
        if "later" in sheet.values:
            await sheet.keep()
            return leave(request, "/drafts", ())
        if "preview" not in sheet.values:
            return await _published(request, sheet, save)
        await sheet.keep()
        context["preview"] = await preview_of(face, sheet.values, sheet.files)
    except (DomainError, OSError) as error:
        if _is_by_script(request):
            # The script now sends the form in the ordinary way.
            await asyncio.to_thread(face.pending.remove, sheet.files)
            return web.json_response({"returns": True})
        context["refusal"], status = explained(error, request), 422
        try:
            await sheet.keep()
        except (DomainError, OSError):
            context["is_unsaved"] = True
    context |= {"values": sheet.values, "kept": sheet.files, "opening": "draft"}
    return face.render(request, template, status=status, **context)


async def _published(request: web.Request, sheet: Sheet, save: Save) -> web.StreamResponse:
    drafts = request.app[FACE].library.drafts
    outcome = await drafts.rebase_form(sheet.form)
    if outcome.status is RebaseStatus.WAITS:
        raise DomainError(ErrorCode.CONFLICT, _ARRIVING)
    if outcome.status is RebaseStatus.MERGED:
        sheet.take(outcome.draft)
        if outcome.draft.base is None:
            raise DomainError(
                ErrorCode.CONFLICT, f"Nothing is published yet. {happened(outcome.draft.cause)}"
            )
    address, warnings = await save(sheet)
    if outcome.status is RebaseStatus.MERGED:
        warnings = (happened(outcome.draft.cause), *warnings)
    try:
        warnings = (*warnings, *await sheet.publish_files())
        await drafts.delete(outcome)
    except (DomainError, OSError) as error:
        # A form that came back would publish the text twice.
        problem = explained(error, request).message
        warnings = (
            *warnings,
            f"the text is published, but its files may be missing, and its draft stays: {problem}",
        )
    return leave(request, address, warnings)


def _is_by_script(request: web.Request) -> bool:
    return request.headers.get("Accept") == "application/json"


def leave(request: web.Request, address: str, warnings: Sequence[str]) -> web.StreamResponse:
    """Send the browser from an editor to an address, whose view shows the warnings."""
    redirect = request.app[FACE].saved(request, address, warnings)
    return web.json_response({"address": address}) if _is_by_script(request) else redirect


def values_of(item: ItemDetail) -> Mapping[str, str]:
    """Fill the editor with an item."""
    base = " ".join(item.shown)
    return BLANK | {"title": item.title, "text": item.text or "", "tags": ", ".join(item.tags), "base": base}


async def has_visual_editor() -> bool:
    return await asyncio.to_thread(VISUAL_EDITOR.is_file)


def takes_files(item: ItemDetail) -> bool:
    return item.media_type == "text/markdown"
