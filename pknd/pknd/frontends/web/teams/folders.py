"""Making a folder, moving one to the trash and restoring it."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Sequence
from contextlib import aclosing
from functools import partial

from aiohttp import web
from cachetools import LRUCache

from pkn_protocol.control.collections import TreeRequest, UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.readers import RestoreRequest
from pkn_protocol.control.work import Progress
from pkn_protocol.records.paths import trail
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks
from pknd.frontends.control.replies import SHUTDOWN_SECONDS
from pknd.frontends.web.common.trees import TreeView
from pknd.frontends.web.context import CONTEXT, digest, form_field, redirect_to
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.teams.collections import first_existing_folder, folder_request, unmoved_warnings
from pknd.items.reading.folders import MAX_FOLDER_NAME_CHARS

_PROGRESS_DELAY_SECONDS = 0.5
"""How long to wait for a background job before its progress is shown.

The job for a small folder ends in time, and needs no progress view.
"""
_MAX_REMEMBERED_BULK_RUNS = 16
FinishHandler = Callable[[web.Request, Sequence[UnmovedItem]], Awaitable[web.StreamResponse]]


class BulkRun:
    """A background job on many items, which goes on if the browser leaves.

    `on_finish` makes the response once the job is done.
    """

    def __init__(
        self, heading: str, on_finish: FinishHandler, total: int, unmoved: Sequence[UnmovedItem] = ()
    ) -> None:
        self.heading = heading
        self.on_finish = on_finish
        self.progress = Progress(0, total)
        self.unmoved = list(unmoved)

    async def track_steps(self, steps: AsyncGenerator[object]) -> None:
        async with aclosing(steps):
            async for step in steps:
                if isinstance(step, Progress):
                    self.progress = step
                elif isinstance(step, UnmovedItem):
                    self.unmoved.append(step)


_BULK_TASKS_APP_KEY = web.AppKey("folder tasks", Tasks)
_BULK_RUNS_APP_KEY: web.AppKey[LRUCache[str, tuple[BulkRun, asyncio.Task[None]]]] = web.AppKey("folder runs")


async def bulk_run_context(app: web.Application) -> AsyncIterator[None]:
    """Give an application its registry of `BulkRun` jobs, and stop the jobs when the application closes."""
    app[_BULK_TASKS_APP_KEY], app[_BULK_RUNS_APP_KEY] = Tasks(), LRUCache(_MAX_REMEMBERED_BULK_RUNS)
    yield
    await app[_BULK_TASKS_APP_KEY].stop(grace=SHUTDOWN_SECONDS, timeout_s=SHUTDOWN_SECONDS)


def routes() -> list[WebRoute]:
    return [
        get("/folder/new", _create_folder, phone=True),
        post("/folder/new", _create_folder, phone=True),
        get("/folder/trash", _trash_folder, phone=True),
        post("/folder/trash", _trash_folder, phone=True),
        post("/folder/restore", _restore_folder, phone=True),
        get("/folder/progress", _show_progress, phone=True),
    ]


async def _writable_tree(request: web.Request) -> TreeView:
    context = request.app[CONTEXT]
    known_people = await context.known_people()
    tree = TreeView(
        await context.items.collections.branch(folder_request(request.query, known_people)), known_people
    )
    if not tree.is_writable:
        raise DomainError(ErrorCode.NOT_YOURS, "you can only read here, so you cannot change folders")
    return tree


async def _create_folder(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    tree = await _writable_tree(request)
    if request.method == "GET":
        return context.render(request, "collection/new.html", tree=tree, most=MAX_FOLDER_NAME_CHARS)
    name = form_field(await context.read_form(request), "name")
    path = await context.items.collections.folders.create(tree.circle, tree.folder.path, name)
    return redirect_to(tree.address(path))


async def _trash_folder(request: web.Request) -> web.StreamResponse:
    """Show what moving a folder to the trash would do, and do it once the user confirms.

    The confirmation does not count if the folder's set of pages has changed meanwhile.
    """
    context = request.app[CONTEXT]
    tree = await _writable_tree(request)
    confirmed_digest = (
        form_field(await context.read_form(request), "shown") if request.method == "POST" else None
    )
    folders = context.items.collections.folders
    plan = await folders.plan_trash(tree.circle, tree.folder.path)
    plan_digest = digest(sorted(item.item for item in plan.to_trash))
    if confirmed_digest != plan_digest:
        return context.render(
            request,
            "collection/trash.html",
            tree=tree,
            plan=plan,
            shown=plan_digest,
            has_changed=confirmed_digest is not None,
        )
    label = tree.folder.label
    tree_request = folder_request(request.query, await context.known_people())
    run = BulkRun(
        f"Moving {label} to the trash",
        partial(_report_outcome, f"“{label}” went to the trash", tree_request),
        len(plan.to_trash),
        plan.staying,
    )
    return begin_bulk_run(request, run, context.items.trasher.trash_folder(plan))


async def _restore_folder(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    folders = context.items.collections.folders
    fields = await context.read_form(request)
    trashed, items = await folders.find_trashed(form_field(fields, "key"))
    restorer = context.items.restorer
    is_private = "private" in fields
    plan = () if is_private else await restorer.describe_readers(items)
    if plan and form_field(fields, "shown") != digest(plan):
        return context.render(request, "restore_readers.html", plan=plan, shown=digest(plan), key=trashed.key)
    tree_request = folder_request(
        {"circle": trashed.circle or "", "path": trashed.path}, await context.known_people()
    )
    run = BulkRun(
        f"Restoring {trashed.label}",
        partial(_report_outcome, f"“{trashed.label}” came back from the trash", tree_request),
        len(items),
    )
    steps = restorer.restore_many(items, RestoreRequest(confirmed=True, private=is_private))
    return begin_bulk_run(request, run, steps)


def begin_bulk_run(request: web.Request, run: BulkRun, steps: AsyncGenerator[object]) -> web.Response:
    """Start a bulk run in the background, and redirect to its progress."""
    key = request.app[CONTEXT].random_bytes(8).hex()
    request.app[_BULK_RUNS_APP_KEY][key] = run, request.app[_BULK_TASKS_APP_KEY].begin(run.track_steps(steps))
    return redirect_to(f"/folder/progress?key={key}")


async def _show_progress(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    runs = request.app[_BULK_RUNS_APP_KEY]
    key = request.query.get("key", "")
    if key not in runs:
        return redirect_to("/trash")
    run, task = runs[key]
    await asyncio.wait([task], timeout=_PROGRESS_DELAY_SECONDS)
    if not task.done():
        response = context.render(request, "collection/progress.html", run=run)
        response.headers["Refresh"] = "1"
        return response
    runs.pop(key, None)
    task.result()
    return await run.on_finish(request, run.unmoved)


async def _report_outcome(
    outcome: str, folder: TreeRequest, request: web.Request, unmoved: Sequence[UnmovedItem]
) -> web.StreamResponse:
    context = request.app[CONTEXT]
    _, address = await first_existing_folder(
        context, await context.known_people(), folder, *reversed(trail(folder.folder))
    )
    return context.redirect_with_warnings(
        request,
        address,
        [f"{'not all of' if unmoved else 'the folder'} {outcome}", *unmoved_warnings(unmoved)],
    )
