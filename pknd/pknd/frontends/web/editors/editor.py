"""The editor's form, which is shared by the views that write, edit, merge and suggest.

The templates of those views extend editor.html.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from io import SEEK_END, BytesIO
from pathlib import Path
from typing import Any

from aiohttp import web
from multidict import MultiMapping

from pkn_protocol.amounts import join_with_and
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail, PublishRequest
from pknd.base.errors import DomainError
from pknd.base.services import Upload
from pknd.frontends.control.replies import explain_error
from pknd.frontends.web.common.pending import PendingFile, choose_file_name
from pknd.frontends.web.consent import take_question
from pknd.frontends.web.context import CONTEXT, WebContext, form_field
from pknd.frontends.web.editors.draft_forms import (
    describe_cause,
    draft_to_values,
    parse_draft_form,
)
from pknd.frontends.web.editors.preview import render_preview
from pknd.items.drafts.rebasing import RebaseStatus
from pknd.items.publishing.uploads import embed_markdown, hidden_names, replace_names_with_ids
from pknd.social.trust.own_circles import PRIVATE
from pknd.storage.store.private_drafts import DraftFile, PrivateDraft

BLANK_VALUES = dict.fromkeys(
    (
        *("title", "text", "tags", "folder", "kind", "to", "base", "merged", "message", "secret", "widen"),
        *("origin", "onward", "tell_author", "copied_from", "opened"),
        *("item", "draft", "stamp", "seen", "place", "start", "in_team", "cause", "live", "head"),
    ),
    "",
)
"""The fields of an empty editor."""
_TEXT_MISSING_MESSAGE = (
    "Words of the page were erased, and the remaining text has not arrived. Try again soon."
)
VISUAL_EDITOR_SCRIPT = Path(__file__).parents[1] / "static" / "built" / "editor.js"
"""The built script of the visual editor. It is missing if npm's packages were unavailable at the build."""


class EditorForm:
    """The editor's form as the browser sent it, with its files."""

    def __init__(
        self, context: WebContext, fields: MultiMapping[Any], overrides: Mapping[str, str] | None = None
    ) -> None:
        self._context = context
        self.fields = fields
        self.values = (
            BLANK_VALUES | {name: form_field(fields, name) for name in fields} | dict(overrides or {})
        )
        """All text fields of the form, by name. They fill the form if it is shown again."""
        self.draft_form = parse_draft_form(context, self.values)
        content = self.draft_form.draft.content
        self.title = content.title
        self.tags = content.tags
        self.text = content.text
        self.files: list[PendingFile] = []
        self.item_by_file_name: dict[str, str] = {}
        """The item id of each file that `attach_files` has signed, by the file's name."""
        self._uploads: list[Upload] = []

    def adopt_draft(self, draft: PrivateDraft) -> None:
        """Replace the form's text and values by those of `draft`.

        `draft` is the form's own draft, after it was rebased onto the page's current state.
        """
        self.values |= draft_to_values(draft) | {"head": ""}
        self.title = draft.content.title
        self.tags = draft.content.tags
        self.text = draft.content.text

    async def save_draft(self) -> None:
        """Store the form's draft with its files."""
        files = {
            DraftFile(file.name, file.size, True): await asyncio.to_thread(file.path.read_bytes)
            for file in self.files
        }
        outcome = await self._context.items.drafts.save(self.draft_form, [file.name for file in files], files)
        self.values |= {"draft": outcome.draft.id, "seen": outcome.draft.stamp}
        if outcome.status is RebaseStatus.MERGED:
            self.adopt_draft(outcome.draft)

    async def receive_files(self) -> None:
        """Collect the form's files: pending uploads, files stored with the draft, and new uploads."""
        # The field `kept` lists the files that were attached earlier, each as KEY/NAME.
        kept_files = (str(value).partition("/") for value in self.fields.getall("kept", []))
        drafts = self._context.items.drafts
        draft_id = self.values["draft"]
        names = [name for key, _, name in kept_files if self._context.pending_files.get(key) is None]
        if await asyncio.to_thread(lambda: any(map(_is_empty, self._list_uploads()))):
            names += [file.name for file in await drafts.list_files(draft_id)]
        draft_files = {name: await drafts.read_file(draft_id, name) for name in names}
        await asyncio.to_thread(self._collect_files, draft_files)

    def _list_uploads(self) -> list[web.FileField]:
        uploads = self.fields.getall("files", [])
        return [upload for upload in uploads if isinstance(upload, web.FileField) and upload.filename]

    def _collect_files(self, draft_files: Mapping[str, bytes | None]) -> None:
        pending_files = self._context.pending_files
        missing = []
        empty_names = []
        for kept_file in dict.fromkeys(map(str, self.fields.getall("kept", []))):
            key, _, name = kept_file.partition("/")
            if (file := pending_files.get(key)) is not None and file.path.exists():
                self.files.append(file)
            elif (data := draft_files.get(name)) is not None and _has_expected_size(key, data):
                self.files.append(pending_files.add(name, BytesIO(data), ()))
            else:
                missing.append(name)
        kept_names = {file.name for file in self.files}
        for upload in self._list_uploads():
            used_names = {file.name for file in self.files}
            if not _is_empty(upload):
                self.files.append(pending_files.add(upload.filename, upload.file, used_names))
            # A browser that repeats a form may have lost the bytes of its files.
            elif (data := draft_files.get(choose_file_name(upload.filename, used_names))) is not None:
                self.files.append(pending_files.add(upload.filename, BytesIO(data), used_names))
            elif upload.filename not in kept_names:
                empty_names.append(f'"{upload.filename}"')
        if missing:
            raise DomainError(
                ErrorCode.CONFLICT, f"The form has waited too long. Attach {join_with_and(missing)} again."
            )
        if empty_names:
            problem = (
                f"{join_with_and(empty_names)} arrived empty. Attach it again, or send the text without it."
            )
            raise DomainError(ErrorCode.CONFLICT, problem)

    async def attach_files(self, readers: str | ItemDetail) -> str:
        """Sign the form's files, and return the text with each file's name replaced by its item id.

        `readers` is the files' audience, or an item whose audience they get. A file that the text does not
        mention is embedded at the end of the text. No file is stored until the text is accepted.
        """
        if not self.files:
            return self.text
        audience, ref = (readers, None) if isinstance(readers, str) else (None, readers.item)
        if not (isinstance(readers, str) or can_take_files(readers)):
            raise DomainError(ErrorCode.CONFLICT, "This text cannot take files. Remove them below.")
        hidden_file_names = await asyncio.to_thread(hidden_names, self.text)
        items = self.item_by_file_name
        self._uploads.clear()
        for file in self.files:
            publish_request = PublishRequest(
                path=str(file.path),
                audience=PRIVATE if file.name in hidden_file_names else audience,
                widen=bool(self.values["widen"]),
            )
            self._uploads.append(
                await self._context.items.service.attaching.prepare_upload(publish_request, ref)
            )
            items[file.name] = self._uploads[-1].item
        text = await asyncio.to_thread(replace_names_with_ids, self.text, items)
        for name, item in items.items():
            if item not in text:
                text = f"{text.rstrip()}\n\n{embed_markdown(name, item)}\n".lstrip("\n")
        return text

    async def publish_files(self) -> list[str]:
        """Store the files that `attach_files` has signed, and return the warnings about those files."""
        for upload in self._uploads:
            await upload.publish()
        await asyncio.to_thread(self._context.pending_files.remove, self.files)
        return [warning for upload in self._uploads for warning in upload.warnings]


def _has_expected_size(key: str, data: bytes) -> bool:
    """Check a draft's file against a key such as "size512". Another tab may have replaced the file."""
    return not key.startswith("size") or key == f"size{len(data)}"


def _is_empty(upload: web.FileField) -> bool:
    """Tell whether an uploaded file has no bytes. Blocking."""
    size = upload.file.seek(0, SEEK_END)
    upload.file.seek(0)
    return size == 0


SaveForm = Callable[[EditorForm], Awaitable[tuple[str, Sequence[str]]]]
"""A function that publishes a form's content. It returns the address to go to, and warnings to show there."""


async def handle_editor_form(
    request: web.Request,
    save: SaveForm,
    template: str,
    overrides: Mapping[str, str] | None = None,
    /,
    **variables: Any,
) -> web.StreamResponse:
    """Handle a sent editor form: publish it through `save`, keep it as a draft, or preview it.

    After a preview or an error the form is shown again, with all its texts and files. `overrides` replaces
    some of its fields.
    """
    context = request.app[CONTEXT]
    status = 200
    form = EditorForm(context, await context.read_form(request), overrides)
    try:
        await form.receive_files()
        if "later" in form.values:
            await form.save_draft()
            return leave_editor(request, "/drafts", ())
        if "preview" not in form.values:
            return await _publish_form(request, form, save)
        await form.save_draft()
        variables["preview"] = await render_preview(context, form.values, form.files)
    except (DomainError, OSError) as error:
        if _wants_json(request):
            # The script now sends the form in the ordinary way.
            await asyncio.to_thread(context.pending_files.remove, form.files)
            return web.json_response({"returns": True, "files": [file.name for file in form.files]})
        variables["form_error"], status = explain_error(error, request), 422
        variables["consent"] = take_question()
        try:
            await form.save_draft()
        except DomainError, OSError:
            variables["is_unsaved"] = True
    variables |= {"values": form.values, "kept": form.files, "opening": "draft"}
    return context.render(request, template, status=status, **variables)


async def _publish_form(request: web.Request, form: EditorForm, save: SaveForm) -> web.StreamResponse:
    drafts = request.app[CONTEXT].items.drafts
    outcome = await drafts.rebase_form(form.draft_form)
    if outcome.status is RebaseStatus.WAITS:
        raise DomainError(ErrorCode.CONFLICT, _TEXT_MISSING_MESSAGE)
    if outcome.status is RebaseStatus.MERGED:
        form.adopt_draft(outcome.draft)
        if outcome.draft.base is None:
            raise DomainError(
                ErrorCode.CONFLICT, f"Nothing is published yet. {describe_cause(outcome.draft.cause)}"
            )
    address, warnings = await save(form)
    if outcome.status is RebaseStatus.MERGED:
        warnings = (describe_cause(outcome.draft.cause), *warnings)
    try:
        warnings = (*warnings, *await form.publish_files())
        await drafts.delete(outcome)
    except (DomainError, OSError) as error:
        # A form that came back would publish the text twice.
        problem = explain_error(error, request).message
        warnings = (
            *warnings,
            f"the text is published, but its files may be missing, and its draft stays: {problem}",
        )
    return leave_editor(request, address, warnings)


def _wants_json(request: web.Request) -> bool:
    return request.headers.get("Accept") == "application/json"


def leave_editor(request: web.Request, address: str, warnings: Sequence[str]) -> web.StreamResponse:
    """Send the browser from an editor to an address, whose view shows the warnings."""
    redirect = request.app[CONTEXT].redirect_with_warnings(request, address, warnings)
    return web.json_response({"address": address}) if _wants_json(request) else redirect


def item_to_values(item: ItemDetail) -> Mapping[str, str]:
    """Return the form values that fill the editor with an item."""
    base = " ".join(item.shown)
    return BLANK_VALUES | {
        "title": item.title,
        "text": item.text or "",
        "tags": ", ".join(item.tags),
        "base": base,
    }


async def has_visual_editor() -> bool:
    return await asyncio.to_thread(VISUAL_EDITOR_SCRIPT.is_file)


def can_take_files(item: ItemDetail) -> bool:
    return item.media_type == "text/markdown"
