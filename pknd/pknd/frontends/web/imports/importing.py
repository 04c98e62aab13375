"""Views of an import in the browser: choosing or dropping files, the plan, the progress and the report."""

import asyncio
import os
from dataclasses import replace
from pathlib import Path, PurePath
from urllib.parse import quote

from aiohttp import web

from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import DIRECTLY, EditRequest, ItemDetail
from pkn_protocol.control.work import ImportRequest
from pkn_protocol.records.paths import TOP
from pknd.base.errors import DomainError
from pknd.frontends.web.common.trees import TreeView, load_item_tree
from pknd.frontends.web.context import CONTEXT, WebContext, form_field, redirect_to
from pknd.frontends.web.imports import folder_readers
from pknd.frontends.web.imports.sources import ticked_consents
from pknd.frontends.web.imports.uploads import MAX_BYTES, MAX_FILES, UPLOADS, Upload, receive_upload
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.items.publishing.typed_folders import checked_optional_folder
from pknd.items.publishing.uploads import is_empty_file
from pknd.items.sources.converted_files import is_word_file
from pknd.social.circles.members.offered_teams import list_offered_teams
from pknd.social.trust.audiences import AUDIENCES, find_audience
from pknd.social.trust.own_circles import PRIVATE

_WAIT_FOR_IMPORT_SECONDS = 1.0
"""How long a view waits for a running import. A small import ends in time, and needs no progress view."""


def routes() -> list[WebRoute]:
    return [
        get("/import", _show_file_chooser),
        post("/import", _receive_upload, upload=True),
        get("/import/{key}", _show_upload),
        post("/import/{key}", _handle_upload_button),
        *folder_readers.routes(),
    ]


async def _load_tree(context: WebContext, circle: str | None, path: str) -> TreeView:
    known_people = await context.known_people()
    author = None if circle or known_people.me is None else known_people.me.id
    tree_request = TreeRequest(circle, author, path, limit=TreeView.row_limit)
    return TreeView(await context.items.collections.branch(tree_request), known_people)


async def _find_upload_destination(request: web.Request) -> tuple[TreeView, ItemDetail | None]:
    """Find the destination of an upload from the URL's query.

    Return the destination folder, and the existing file that the upload is to replace, if any.
    """
    context = request.app[CONTEXT]
    query = request.query
    item = None
    tree = None
    if ref := query.get("item"):
        item = await context.items.service.show(ref, fetch=False, timeout_s=0, related=False)
        tree = await load_item_tree(context, item, await context.known_people())
    tree = tree or await _load_tree(context, query.get("circle") or None, query.get("path", TOP))
    if tree.circle and not tree.is_writable:
        message = f"you are a reader in {tree.circle}, so you cannot import there"
        raise DomainError(ErrorCode.NOT_YOURS, message, "ask an admin to make you a writer")
    return tree, item


async def _show_file_chooser(request: web.Request) -> web.StreamResponse:
    tree, item = await _find_upload_destination(request)
    return request.app[CONTEXT].render(
        request, "import/choose.html", tree=tree, item=item, most_files=MAX_FILES, most_bytes=MAX_BYTES
    )


async def _receive_upload(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    uploads = request.app[UPLOADS]
    tree, item = await _find_upload_destination(request)
    folder, top_level_paths = await receive_upload(request)
    top_level_folders = await asyncio.to_thread(lambda: [path for path in top_level_paths if path.is_dir()])
    # Files are named one by one, since only then is an export recognised.
    paths = [folder] if top_level_folders and len(top_level_paths) > 1 else top_level_paths
    import_request = ImportRequest(
        tuple(map(str, paths)),
        tree.circle or PRIVATE,
        dry_run=True,
        widen=True,
        folder=tree.folder.path[1:] or None,
        folder_names=True,
        unshown=(),
        own_place=True,
        documents=True,
    )
    key = await uploads.add(upload := Upload(folder, import_request, tree.circle))
    upload.has_documents = await asyncio.to_thread(lambda: any(map(is_word_file, folder.rglob("*"))))
    upload.lacks_hidden_files = bool(top_level_folders) and _is_webkit(request.headers.get("User-Agent", ""))
    if item is not None and not top_level_folders and len(top_level_paths) == 1:
        upload.item = item.item
        return redirect_to(f"/import/{key}")
    # The first folder of an empty team is the wiki itself.
    if paths == top_level_folders and (tree.circle is None or tree.levels[0].children):
        target_folder, audience = await context.import_export.work.uploads.choose_destination(
            top_level_folders[0], tree.circle, tree.folder.path
        )
        import_request = replace(import_request, audience=audience, folder=target_folder[1:] or None)
    uploads.start_import(key, import_request, request)
    return redirect_to(f"/import/{key}")


def _is_webkit(user_agent: str) -> bool:
    """Tell whether a browser uses WebKit, as Safari does.

    Chrome's user agent names WebKit too, although Chrome does not use it.
    """
    return "AppleWebKit/" in user_agent and "Chrome/" not in user_agent


async def _show_upload(
    request: web.Request, status: int = 200, form_error: DomainError | None = None
) -> web.Response:
    """Show the state of an upload: the import's plan, its progress or its report.

    For an upload that is meant to replace a file, ask the user to confirm the replacement.
    """
    context = request.app[CONTEXT]
    upload = request.app[UPLOADS][request.match_info["key"]]
    if upload.task is not None:
        await asyncio.wait([upload.task], timeout=_WAIT_FOR_IMPORT_SECONDS)
    import_request = upload.request
    folder = checked_optional_folder(import_request.folder) or TOP
    item = None
    name = PurePath(upload.request.paths[0]).name
    if upload.item is not None:
        item = await context.items.service.show(upload.item, fetch=False, timeout_s=0, related=False)
    is_new_folder = await context.items.collections.is_new_folder(import_request.audience or PRIVATE, folder)
    return context.render(
        request,
        "import/upload.html" if item is None else "import/version.html",
        status=status,
        tree=await _load_tree(context, upload.circle, folder),
        item=item,
        upload=upload,
        trouble=form_error if item is None else None,
        form_error=upload.error if item is None else form_error,
        is_new_folder=is_new_folder,
        name=name if len(import_request.paths) == 1 and name != upload.folder.name else "",
        obstacle=item
        and await asyncio.to_thread(_explain_why_not_replaceable, item, Path(import_request.paths[0])),
        hidden_path=f"{upload.folder}{os.sep}",
    )


async def _handle_upload_button(request: web.Request) -> web.StreamResponse:
    """Act on the button pressed for an upload: cancel, replace a file, plan again, or import."""
    context = request.app[CONTEXT]
    uploads = request.app[UPLOADS]
    key = request.match_info["key"]
    fields = await context.read_form(request)
    upload = uploads[key]
    action = form_field(fields, "do")
    planned_request = upload.request
    if not planned_request.dry_run:
        # The button was pressed twice.
        return redirect_to(request.path)
    if action == "cancel":
        await uploads.discard(key)
        return_address = (
            f"/items/{upload.item}"
            if upload.item
            else (await _load_tree(context, upload.circle, TOP)).address()
        )
        return redirect_to(return_address)
    try:
        if form_field(fields, "to"):
            # Without a tick, the earlier plan's readers must not get the files.
            find_audience(context.social.people.view, form_field(fields, "to"))
        if action == "version" and upload.item is not None:
            return await _publish_new_version(request, key, upload.item)
        target_folder = planned_request.folder
        if "into" in fields:
            readers = upload.circle or form_field(fields, "to")
            target_folder = await context.items.collections.find_destination(
                readers, form_field(fields, "into").strip()
            )
        if (target_folder or "").strip("/") != (planned_request.folder or ""):
            upload.has_new_folder_name = not (
                await _load_tree(context, upload.circle, target_folder or TOP)
            ).folder.children
    except DomainError as error:
        return await _show_upload(request, 422, error)
    if not upload.is_busy:
        former_addresses = tuple(
            address if "://" in address else f"https://{address}"
            for address in form_field(fields, "former").split()
        )
        import_request = replace(
            planned_request,
            folder=(target_folder or "").strip("/") or None,
            former_addresses=former_addresses,
            pages=True if form_field(fields, "convert") else None,
        )
        if "asks_documents" in fields:
            import_request = replace(import_request, documents="documents" in fields)
        audience = form_field(fields, "to")
        offered_audiences = (*AUDIENCES, *list_offered_teams(context.social.people.view))
        if upload.circle is None and (audience in offered_audiences or "to_person" in fields):
            import_request = replace(import_request, audience=audience)
        # Other names may clash in another folder, so it needs its own plan.
        if (
            action == "import"
            and upload.summary is not None
            and import_request.folder == planned_request.folder
            and import_request.audience == planned_request.audience
            and import_request.pages == planned_request.pages
            and import_request.documents == planned_request.documents
        ):
            continues = form_field(fields, "continue") == "yes"
            widen = bool(form_field(fields, "widen"))
            import_request = replace(
                import_request,
                dry_run=False,
                continues=continues,
                widen=widen,
                unshown=ticked_consents(fields),
            )
            if form_field(fields, "unshown"):
                import_request = replace(
                    import_request,
                    unshown=tuple(file.consent or file.path for file in upload.summary.unshown),
                )
        upload.item = None
        upload.was_replanned = action == "import" and import_request.dry_run
        uploads.start_import(key, import_request, request)
    return redirect_to(request.path)


async def _publish_new_version(request: web.Request, key: str, ref: str) -> web.Response:
    context = request.app[CONTEXT]
    uploads = request.app[UPLOADS]
    item = await context.items.service.show(ref, fetch=False, timeout_s=0, related=False)
    [path] = uploads[key].request.paths
    if await asyncio.to_thread(_explain_why_not_replaceable, item, Path(path)):
        return await _show_upload(request, 422)
    published = await context.items.service.edit(
        ref, EditRequest(path=path, title=item.title, tags=item.tags)
    )
    await uploads.discard(key)
    return context.redirect_with_warnings(
        request, f"/items/{quote(published.item)}", ("the new version is saved", *published.warnings)
    )


def _explain_why_not_replaceable(item: ItemDetail, path: Path) -> str | None:
    """Say why an uploaded file cannot be an item's next version, or return None if it can. Blocking."""
    name = path.name
    if item.kind != "file" or item.trashed:
        return "Only a file outside of the trash can be replaced."
    if item.editing != DIRECTLY:
        return "Only the person who added a file, or an admin of its team, can replace it."
    if is_empty_file(path):
        return "It is empty."
    # A file keeps its name, so another format would open in the wrong program.
    old_suffix, new_suffix = (
        PurePath(file_name).suffix.lower().replace("jpeg", "jpg") for file_name in (item.name or name, name)
    )
    return None if old_suffix == new_suffix else "It has another format."
