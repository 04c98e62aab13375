"""Views that act on the items that are ticked in a list: the choice of an act, its plan, its outcome."""

from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import aclosing
from dataclasses import replace
from functools import partial
from typing import Any

from aiohttp import web

from pkn_protocol.amounts import count
from pkn_protocol.control.collections import UnmovedItem
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.selections import (
    RenameTagRequest,
    RestoreSelectionRequest,
    SelectedItem,
    SelectionChanged,
    SelectionRequest,
)
from pkn_protocol.control.work import RetractRequest, RetractSummary
from pkn_protocol.records.paths import TOP
from pknd.base.errors import DomainError
from pknd.frontends.web.common.form_errors import FieldError
from pknd.frontends.web.context import CONTEXT, WebContext, digest, form_field, local_address
from pknd.frontends.web.editors.draft_forms import parse_tags
from pknd.frontends.web.imports.sources import await_summary
from pknd.frontends.web.routing import WebRoute, post
from pknd.frontends.web.teams.collections import unmoved_warnings
from pknd.frontends.web.teams.folders import BulkRun, begin_bulk_run

_TRASH = "trash"
_OUTCOMES = {
    "tag": "tagged",
    "untag": "lost the tags",
    "rename": "got the new tag",
    "move": "moved",
    "share": "got the new readers",
    _TRASH: "went to the trash",
    "restore": "came back from the trash",
}


def routes() -> list[WebRoute]:
    return [post("/selection", _act_on_selection)]


async def _act_on_selection(request: web.Request) -> web.StreamResponse:
    """Offer the acts, then show the plan of one, and carry it out once that very plan is confirmed."""
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    items = tuple(item for item in (await request.post()).getall("item", ()) if isinstance(item, str))
    typed = {
        name: form_field(fields, name) for name in ("act", "tag", "new", "folder", "to", "shown", "back")
    }
    typed["back"] = local_address(typed["back"]) or "/"
    render = partial(context.render, request, "selection.html", items=items, typed=typed)
    if not items and typed["act"] != "rename":
        return context.redirect_with_warnings(request, typed["back"], ["tick some pages first"])
    if typed["act"] not in _OUTCOMES:
        return render()
    try:
        plan, steps = await _plan(context, items, typed)
    except DomainError as error:
        if not items:
            raise
        return render(status=422, trouble=error)
    if typed["shown"] != plan.shown or not plan.changed:
        return render(plan=plan)
    report = partial(_report_outcome, typed["back"], _OUTCOMES[typed["act"]], plan)
    return begin_bulk_run(
        request, BulkRun("Changing the pages", report, len(plan.changed)), _with_failures(steps)
    )


async def _plan(
    context: WebContext, items: tuple[str, ...], typed: Mapping[str, str]
) -> tuple[SelectionChanged, AsyncGenerator[Any]]:
    """Return an act's plan, and the steps that would carry it out."""
    selections = context.import_export.selections
    if typed["act"] == _TRASH:
        retraction = RetractRequest(items, trash=True)
        summary = await await_summary(selections.retract(replace(retraction, dry_run=True)))
        return _describe_trashing(summary), selections.retract(retraction)
    if typed["act"] == "restore":
        plan = await await_summary(selections.restore(RestoreSelectionRequest(items, dry_run=True)))
        return plan, selections.restore(RestoreSelectionRequest(items, confirmed=True, shown=plan.shown))
    if typed["act"] == "rename":
        renaming = RenameTagRequest(typed["tag"], typed["new"])
        plan = await await_summary(selections.rename_tag(replace(renaming, dry_run=True)))
        if not (plan.changed or plan.unchanged or plan.staying):
            raise FieldError("tag", f"no page has the tag {typed['tag']!r}", "choose one from the list")
        return plan, selections.rename_tag(replace(renaming, shown=plan.shown))
    tags = parse_tags(typed["tag"])
    if typed["act"] in ("tag", "untag") and not tags:
        raise DomainError(ErrorCode.BAD_REQUEST, "no tag is named", "type one")
    change = {
        "tag": SelectionRequest(items, add=tags),
        "untag": SelectionRequest(items, remove=tags),
        "move": SelectionRequest(items, folder=typed["folder"] or TOP),
        "share": SelectionRequest(items, audience=typed["to"]),
    }[typed["act"]]
    plan = await await_summary(selections.change(replace(change, dry_run=True)))
    return plan, selections.change(replace(change, confirmed=True, shown=plan.shown))


def _describe_trashing(summary: RetractSummary) -> SelectionChanged:
    lines = [f"{count(len(summary.items), 'page')} will go to the trash"]
    lines += dict.fromkeys(note for item in summary.items for note in item.notes)
    lines += (f"the attachment “{file.title}” {file.note}" for file in summary.attachments)
    return SelectionChanged(
        (*lines, *summary.warnings),
        tuple(SelectedItem(item.id, item.title) for item in summary.items),
        shown=digest(sorted(item.id for item in summary.items)),
    )


async def _with_failures(steps: AsyncGenerator[Any]) -> AsyncGenerator[object]:
    async with aclosing(steps):
        async for step in steps:
            for event in step.failed if isinstance(step, SelectionChanged) else (step,):
                yield event


async def _report_outcome(
    back: str, outcome: str, plan: SelectionChanged, request: web.Request, failed: Sequence[UnmovedItem]
) -> web.StreamResponse:
    changed = {item.item for item in plan.changed} - {item.id for item in failed}
    messages = [f"{count(len(changed), 'page')} {outcome}", *unmoved_warnings(failed)]
    return request.app[CONTEXT].redirect_with_warnings(request, back, messages)
