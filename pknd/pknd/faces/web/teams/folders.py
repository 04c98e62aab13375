"""Making a folder, moving one to the trash and restoring it."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Sequence
from contextlib import aclosing
from functools import partial

from aiohttp import web
from cachetools import LRUCache

from pkn_protocol.control.collections import TreeRequest, UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.work import Progress
from pkn_protocol.records.paths import trail
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks
from pknd.faces.control.replies import CLOSE_SECONDS
from pknd.faces.web.common.trees import TreeView
from pknd.faces.web.face import FACE, digest, field, go_to
from pknd.faces.web.teams.collections import first_folder, folder_request, left_behind
from pknd.library.reading.folders import MAX_FOLDER_NAME_CHARS

_WAIT_SECONDS = 0.5
"""A small folder is done by then, and needs no view of its progress."""
_MAX_RUNS = 16
End = Callable[[web.Request, Sequence[UnmovedItem]], Awaitable[web.StreamResponse]]


class Run:
    """Work on many items, which goes on if the browser leaves. `end` answers when it is done."""

    def __init__(self, heading: str, end: End, total: int, left: Sequence[UnmovedItem] = ()) -> None:
        self.heading, self.end = heading, end
        self.progress, self.left = Progress(0, total), list(left)

    async def follow(self, steps: AsyncGenerator[object, None]) -> None:
        async with aclosing(steps):
            async for step in steps:
                if isinstance(step, Progress):
                    self.progress = step
                elif isinstance(step, UnmovedItem):
                    self.left.append(step)


_TASKS = web.AppKey("folder tasks", Tasks)
_RUNS: web.AppKey[LRUCache[str, tuple[Run, asyncio.Task[None]]]] = web.AppKey("folder runs")


async def keep_runs(app: web.Application) -> AsyncIterator[None]:
    app[_TASKS], app[_RUNS] = Tasks(), LRUCache(_MAX_RUNS)
    yield
    await app[_TASKS].stop(grace=CLOSE_SECONDS, patience=CLOSE_SECONDS)


def routes() -> list[web.RouteDef]:
    return [
        web.get("/folder/new", _new),
        web.post("/folder/new", _new),
        web.get("/folder/trash", _trash),
        web.post("/folder/trash", _trash),
        web.post("/folder/restore", _restore),
        web.get("/folder/progress", _progress),
    ]


async def _tree(request: web.Request) -> TreeView:
    face = request.app[FACE]
    near = await face.speakers()
    tree = TreeView(await face.library.collections.branch(folder_request(request.query, near)), near)
    if not tree.is_writable:
        raise DomainError(ErrorCode.NOT_YOURS, "you can only read here, so you cannot change folders")
    return tree


async def _new(request: web.Request) -> web.StreamResponse:
    face, tree, name, refusal = request.app[FACE], await _tree(request), "", None
    if request.method == "POST":
        name = field(await face.form(request), "name")
        try:
            return go_to(
                tree.address(
                    await face.library.collections.folders.create(tree.circle, tree.folder.path, name)
                )
            )
        except DomainError as error:
            refusal = error
    return face.render(
        request,
        "collection/new.html",
        status=422 if refusal else 200,
        tree=tree,
        name=name,
        refusal=refusal,
        most=MAX_FOLDER_NAME_CHARS,
    )


async def _trash(request: web.Request) -> web.StreamResponse:
    """Show the plan. Its form carries it out, unless the folder has other pages by then."""
    face, tree = request.app[FACE], await _tree(request)
    seen = field(await face.form(request), "shown") if request.method == "POST" else None
    folders = face.library.collections.folders
    plan = await folders.plan_trash(tree.circle, tree.folder.path)
    shown = digest(sorted(one.item for one in plan.to_trash))
    if seen != shown:
        return face.render(
            request, "collection/trash.html", tree=tree, plan=plan, shown=shown, has_changed=seen is not None
        )
    label, wanted = tree.folder.label, folder_request(request.query, await face.speakers())
    run = Run(
        f"Moving {label} to the trash",
        partial(_ended, f"“{label}” went to the trash", wanted),
        len(plan.to_trash),
        plan.staying,
    )
    return begin_run(request, run, folders.trash(plan))


async def _restore(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    folders = face.library.collections.folders
    found, items = await folders.find_trashed(field(await face.form(request), "key"))
    wanted = folder_request({"circle": found.circle or "", "path": found.path}, await face.speakers())
    run = Run(
        f"Restoring {found.label}",
        partial(_ended, f"“{found.label}” came back from the trash", wanted),
        len(items),
    )
    return begin_run(request, run, folders.restore(items))


def begin_run(request: web.Request, run: Run, steps: AsyncGenerator[object, None]) -> web.Response:
    key = request.app[FACE].random_bytes(8).hex()
    request.app[_RUNS][key] = run, request.app[_TASKS].begin(run.follow(steps))
    return go_to(f"/folder/progress?key={key}")


async def _progress(request: web.Request) -> web.StreamResponse:
    face, runs, key = request.app[FACE], request.app[_RUNS], request.query.get("key", "")
    if key not in runs:
        return go_to("/trash")
    run, task = runs[key]
    await asyncio.wait([task], timeout=_WAIT_SECONDS)
    if not task.done():
        response = face.render(request, "collection/progress.html", run=run)
        response.headers["Refresh"] = "1"
        return response
    runs.pop(key, None)
    task.result()
    return await run.end(request, run.left)


async def _ended(
    outcome: str, folder: TreeRequest, request: web.Request, left: Sequence[UnmovedItem]
) -> web.StreamResponse:
    face = request.app[FACE]
    _, address = await first_folder(face, await face.speakers(), folder, *reversed(trail(folder.folder)))
    return face.saved(
        request, address, [f"{'not all of' if left else 'the folder'} {outcome}", *left_behind(left)]
    )
