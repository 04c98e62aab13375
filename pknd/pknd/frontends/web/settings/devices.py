"""The view that lists, renames, invites and removes the user's own machines."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from functools import partial

from aiohttp import web

from pkn_protocol.amounts import count
from pkn_protocol.control.device_removal import RemoveDeviceRequest, ReviewRequest, WithheldChange
from pkn_protocol.control.devices import InviteDeviceRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NoticeCode
from pknd.base.errors import DomainError
from pknd.frontends.web.context import CONTEXT, form_field, query_number, redirect_to
from pknd.frontends.web.pages.differences import DiffBlock, parse_diff_blocks
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.frontends.web.teams.circles import confirm_or_raise
from pknd.social.people.devices import find_device

_CHANGES_PER_VIEW = 50
_REMOVAL_FIELDS = ("fate", "since", "by_date", "as_of", "words", "back")
_REMOVAL_WARNING_TEXTS = {
    NoticeCode.NO_TIME_OF_LOSS: (
        "Could somebody else have used it?",
        "Then go back and say when it was lost.",
    ),
    NoticeCode.ONLY_DATES: (
        "Look through the changes that stay",
        "A thief could have given a change an earlier date. Undo any that is not yours.",
    ),
    NoticeCode.CONTENT_NOT_HERE: (
        "Some of its pages have not fully arrived",
        "Open them here first, while a colleague is online.",
    ),
}
"""The heading and advice that the page shows for each warning about a device's removal.

They replace the warning's own text, which is worded for the command line.
"""


def routes() -> list[WebRoute]:
    return [
        get("/devices", _show_devices),
        post("/devices/invite", _invite_device),
        post("/devices/{device}/name", _rename_device),
        get("/devices/{device}/remove", _remove_device),
        post("/devices/{device}/remove", _remove_device, when_removed=True),
        get("/devices/{device}/review", _review_device),
        post("/devices/{device}/review", _review_device, when_removed=True),
    ]


async def _show_devices(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    invitations = (await context.network.invitations.list_invitations()).invitations
    return context.render(
        request,
        "devices.html",
        devices=(await context.network.devices.devices()).devices,
        invitations=[
            invitation
            for invitation in invitations
            if invitation.kind == "device" and invitation.state == "open"
        ],
        waiting=await context.network.device_reviews.count_waiting(),
        has_secret=(await context.items.identity.identity()).author_secret_on_disk,
        are_words_unseen=await context.items.identity.are_recovery_words_unseen(),
    )


async def _invite_device(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    recovery_words = form_field(fields, "words")
    server = form_field(fields, "server").strip()
    identity = context.items.identity
    if await identity.has_secret_on_disk() and await identity.are_recovery_words_unseen():
        words = (await identity.recovery_words()).split()
        return context.render(request, "recovery.html", recovery=words, then_invite=True, server=server)
    invitation = await context.network.device_invitations.invite_device(
        InviteDeviceRequest(words=recovery_words or None, server=server or None)
    )
    return redirect_to(f"/invitations/{invitation.number}")


async def _rename_device(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    await context.network.devices.rename_device(request.match_info["device"], form_field(fields, "name"))
    return redirect_to("/devices")


async def _remove_device(request: web.Request) -> web.StreamResponse:
    """Ask what happened to a device, show the plan for its removal, and remove it once confirmed.

    To confirm, the form sends back the time at which the plan was made.
    """
    context = request.app[CONTEXT]
    plan = None
    failure = None
    fields = await context.read_form(request) if request.method == "POST" else None
    form_values = {name: form_field(fields or {}, name) for name in _REMOVAL_FIELDS}
    device = find_device((await context.network.devices.devices()).devices, request.match_info["device"])
    if fields and not form_values["back"]:
        remove_device = context.network.device_removal.remove_device
        try:
            removal = _parse_removal(form_values)
            plan = await remove_device(device.id, replace(removal, dry_run=True, as_of=None))
            if removal.as_of is not None:
                plan = await remove_device(device.id, removal)
        except DomainError as error:
            failure = error
    return context.render(
        request,
        "device_removal.html",
        status=422 if failure else 200,
        device=device,
        typed=form_values,
        plan=plan,
        warnings=[_reword_warning(warning) for warning in plan.warnings] if plan else [],
        trouble=failure,
        has_secret=await context.items.identity.has_secret_on_disk(),
    )


async def _review_device(request: web.Request) -> web.StreamResponse:
    """Show a removed device's pending changes with their texts, and take the user's answers."""
    context = request.app[CONTEXT]
    review = partial(context.network.device_reviews.review, request.match_info["device"])
    fields = await context.read_form(request) if request.method == "POST" else {}
    answers = {
        name.removeprefix("is-"): form_field(fields, name) for name in fields if name.startswith("is-")
    }
    words = form_field(fields, "words")
    skip = query_number(fields or request.query, "skip")
    address = f"{request.path}?skip={skip}"
    failure = None
    if fields:
        # A button for all covers only the changes that the form has shown, and that have no other answer.
        for_all = form_field(fields, "all")
        rest = dict.fromkeys(form_field(fields, f"all-{for_all}").split(), for_all)
        chosen = rest | {cid: answer for cid, answer in answers.items() if answer}
        mine, not_mine = (
            tuple(cid for cid, answer in chosen.items() if answer == wanted)
            for wanted in ("mine", "not-mine")
        )
        if for_all == "not-mine" and not_mine and form_field(fields, "sure") != "yes":
            question = f"everybody discards {count(len(not_mine), 'change')}, which cannot be undone"
            unconfirmed = DomainError(ErrorCode.UNCONFIRMED, question)
            return confirm_or_raise(request, unconfirmed, fields.items(), back=address)
        try:
            await review(ReviewRequest(mine, not_mine, words=words or None))
            return redirect_to(address)
        except DomainError as error:
            failure = error
    records = (await review(ReviewRequest())).records
    if skip >= len(records):
        skip = 0
    shown = slice(skip, skip + _CHANGES_PER_VIEW)
    ids = tuple(change.id for change in records[shown])
    result = await review(ReviewRequest(show=ids))
    changes = [change for change in result.records if change.id in ids]
    return context.render(
        request,
        "device_review.html",
        status=422 if failure else 200,
        device=result,
        waiting=changes,
        diffs=await asyncio.to_thread(_parse_diffs, changes),
        skip=skip,
        next_skip=shown.stop if shown.stop < len(result.records) else None,
        answers=answers,
        words=words,
        trouble=failure,
        has_secret=await context.items.identity.has_secret_on_disk(),
    )


def _parse_diffs(changes: Sequence[WithheldChange]) -> dict[str, list[DiffBlock]]:
    return {change.id: list(parse_diff_blocks(change.diff)) for change in changes if change.diff}


def _parse_removal(form_values: Mapping[str, str]) -> RemoveDeviceRequest:
    is_lost = form_values["fate"] != "broken"
    try:
        since = int(datetime.fromisoformat(form_values["since"]).timestamp() * 1000) if is_lost else None
        as_of = int(form_values["as_of"]) if form_values["as_of"] else None
    except ValueError, OverflowError, OSError:
        raise DomainError(ErrorCode.BAD_REQUEST, "give the day and the time when you last had it") from None
    return RemoveDeviceRequest(
        since,
        bool(form_values["by_date"]),
        as_of=as_of,
        words=form_values["words"] or None,
    )


def _reword_warning(warning: str) -> tuple[str, str]:
    return next(
        (wording for code, wording in _REMOVAL_WARNING_TEXTS.items() if code.matches(warning)), (warning, "")
    )
