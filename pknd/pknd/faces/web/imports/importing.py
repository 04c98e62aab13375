"""Import in the browser: choosing or dropping files, the plan, the progress and the account."""

from __future__ import annotations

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
from pknd.faces.web.common.trees import TreeView, folder_meant, tree_around
from pknd.faces.web.face import FACE, Face, field, go_to
from pknd.faces.web.imports.uploads import MAX_BYTES, MAX_FILES, UPLOADS, Upload, receive
from pknd.library.publishing.typed_folders import checked_optional_folder
from pknd.social.trust.own_circles import PRIVATE

_WAIT_SECONDS = 1.0
"""A small import is done by then, and needs no view of its progress."""


def routes() -> list[web.RouteDef]:
    return [
        web.get("/import", _choose),
        web.post("/import", _receive),
        web.get("/import/{key}", _show),
        web.post("/import/{key}", _decide),
    ]


async def _tree(face: Face, circle: str | None, path: str) -> TreeView:
    near = await face.speakers()
    author = None if circle or near.me is None else near.me.id
    wanted = TreeRequest(circle, author, path, limit=TreeView.rows)
    return TreeView(await face.library.collections.branch(wanted), near)


async def _target(request: web.Request) -> tuple[TreeView, ItemDetail | None]:
    """Find the folder that the address names, and the file that is to get a new version."""
    face, query, item, tree = request.app[FACE], request.query, None, None
    if ref := query.get("item"):
        item = await face.library.items.show(ref, fetch=False, timeout_s=0, related=False)
        tree = await tree_around(face, item, await face.speakers())
    tree = tree or await _tree(face, query.get("circle") or None, query.get("path", TOP))
    if tree.circle and not tree.is_writable:
        message = f"you are a reader in {tree.circle}, so you cannot import there"
        raise DomainError(ErrorCode.NOT_YOURS, message, "ask an admin to make you a writer")
    return tree, item


async def _choose(request: web.Request) -> web.StreamResponse:
    tree, item = await _target(request)
    return request.app[FACE].render(
        request, "import/choose.html", tree=tree, item=item, most_files=MAX_FILES, most_bytes=MAX_BYTES
    )


async def _receive(request: web.Request) -> web.StreamResponse:
    face, uploads = request.app[FACE], request.app[UPLOADS]
    tree, item = await _target(request)
    folder, top = await receive(request)
    inner = await asyncio.to_thread(lambda: [one for one in top if one.is_dir()])
    # Files are named one by one, since only then is an export recognised.
    paths = [folder] if inner and len(top) > 1 else top
    wanted = ImportRequest(
        tuple(map(str, paths)),
        tree.circle or PRIVATE,
        dry_run=True,
        widen=True,
        pages=tree.circle is not None,
        folder=tree.folder.path[1:] or None,
        folder_names=True,
    )
    key = await uploads.add(upload := Upload(folder, wanted, tree.circle))
    upload.lacks_hidden_files = bool(inner) and _is_webkit(request.headers.get("User-Agent", ""))
    if item is not None and not inner and len(top) == 1:
        upload.item = item.item
        return go_to(f"/import/{key}")
    # The first folder of an empty tree is the wiki itself.
    if paths == inner and tree.levels[0].children:
        into = await face.transfer.work.uploads.choose_destination(
            inner[0], tree.circle or PRIVATE, tree.folder.path
        )
        wanted = replace(wanted, folder=into[1:] or None)
    uploads.run(key, wanted, request)
    return go_to(f"/import/{key}")


def _is_webkit(agent: str) -> bool:
    """Recognise Safari and the other browsers on its engine. Chrome only claims to be one."""
    return "AppleWebKit/" in agent and "Chrome/" not in agent


async def _show(request: web.Request, status: int = 200, refusal: DomainError | None = None) -> web.Response:
    face, upload = request.app[FACE], request.app[UPLOADS][request.match_info["key"]]
    if upload.work is not None:
        await asyncio.wait([upload.work], timeout=_WAIT_SECONDS)
    wanted, item, name = upload.request, None, PurePath(upload.request.paths[0]).name
    if upload.item is not None:
        item = await face.library.items.show(upload.item, fetch=False, timeout_s=0, related=False)
    return face.render(
        request,
        "import/upload.html" if item is None else "import/version.html",
        status=status,
        tree=await _tree(face, upload.circle, checked_optional_folder(wanted.folder) or TOP),
        item=item,
        upload=upload,
        refusal=refusal or upload.trouble,
        name=name if len(wanted.paths) == 1 and name != upload.folder.name else "",
        obstacle=item and _obstacle(item, name),
        hidden_path=f"{upload.folder}{os.sep}",
    )


async def _decide(request: web.Request) -> web.StreamResponse:
    face, uploads, key = request.app[FACE], request.app[UPLOADS], request.match_info["key"]
    fields = await face.form(request)
    upload, act = uploads[key], field(fields, "do")
    before = upload.request
    if not before.dry_run:
        # The button was pressed twice.
        return go_to(request.path)
    if act == "cancel":
        await uploads.discard(key)
        back = f"/items/{upload.item}" if upload.item else (await _tree(face, upload.circle, TOP)).address()
        return go_to(back)
    try:
        if act == "version" and upload.item is not None:
            return await _new_version(request, key, upload.item)
        typed = await folder_meant(face, upload.circle, field(fields, "into").strip())
        into = checked_optional_folder(typed or None) if "into" in fields else before.folder
        if (into or "").strip("/") != (before.folder or ""):
            upload.names_folder = not (await _tree(face, upload.circle, into or TOP)).folder.children
    except DomainError as error:
        return await _show(request, 422, error)
    if not upload.is_busy:
        former = tuple(one if "://" in one else f"https://{one}" for one in field(fields, "former").split())
        wanted = replace(before, folder=(into or "").strip("/") or None, former_addresses=former)
        # Another folder has other namesakes, so it needs its own plan.
        if act == "import" and upload.summary is not None and wanted.folder == before.folder:
            continues, widen = field(fields, "continue") == "yes", bool(field(fields, "widen"))
            wanted = replace(wanted, dry_run=False, continues=continues, widen=widen)
        upload.item, upload.is_held_back = None, act == "import" and wanted.dry_run
        uploads.run(key, wanted, request)
    return go_to(request.path)


async def _new_version(request: web.Request, key: str, ref: str) -> web.Response:
    face, uploads = request.app[FACE], request.app[UPLOADS]
    item = await face.library.items.show(ref, fetch=False, timeout_s=0, related=False)
    [path] = uploads[key].request.paths
    if _obstacle(item, Path(path).name):
        return await _show(request, 422)
    published = await face.library.items.edit(ref, EditRequest(path=path, title=item.title, tags=item.tags))
    await uploads.discard(key)
    return face.saved(
        request, f"/items/{quote(published.item)}", ("the new version is saved", *published.warnings)
    )


def _obstacle(item: ItemDetail, name: str) -> str | None:
    """Say why an uploaded file cannot be an item's next version."""
    if item.kind != "file" or item.trashed:
        return "Only a file outside of the trash can be replaced."
    if item.editing != DIRECTLY:
        return "Only the person who added a file, or an admin of its team, can replace it."
    # A file keeps its name, so another format would open in the wrong program.
    old, new = (PurePath(one).suffix.lower().replace("jpeg", "jpg") for one in (item.name or name, name))
    return None if old == new else "It has another format."
