"""The view that lists, renames, invites and removes the user's own machines."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime

from aiohttp import web

from pkn_protocol.control.device_removal import RemoveDeviceRequest
from pkn_protocol.control.devices import InviteDeviceRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NoticeCode
from pknd.base.errors import DomainError
from pknd.faces.web.face import FACE, field, go_to
from pknd.social.people.devices import find_device

_FIELDS = ("fate", "since", "by_date", "force", "as_of", "words", "back")
_WARNINGS = {
    NoticeCode.NO_TIME_OF_LOSS: (
        "Could somebody else have used it?",
        "Then go back and say when it was lost.",
    ),
    NoticeCode.ARRIVED_AFTER_LOSS: (
        "Some changes are dated earlier but arrived later",
        "Go back to keep them.",
    ),
    NoticeCode.ONLY_DATES: (
        "Look through the changes that stay",
        "A thief could have given a change an earlier date. Undo any that is not yours.",
    ),
    NoticeCode.CONTENT_NOT_HERE: (
        "Some of its pages have not fully arrived",
        "Open them here first, while a colleague is online.",
    ),
    NoticeCode.TEAMS_MAY_LACK: (
        "Check that all your teams are back",
        "Changes from that computer that have not arrived here are deleted for your colleagues too.",
    ),
}
"""A heading and its advice, in place of the command's sentence."""


def routes() -> list[web.RouteDef]:
    return [
        web.get("/devices", _show),
        web.post("/devices/invite", _invite),
        web.post("/devices/{device}/name", _rename),
        web.get("/devices/{device}/remove", _remove),
        web.post("/devices/{device}/remove", _remove),
    ]


async def _show(
    request: web.Request, *, trouble: DomainError | None = None, words: str = ""
) -> web.StreamResponse:
    face = request.app[FACE]
    invitations = (await face.network.invitations.list_invitations()).invitations
    return face.render(
        request,
        "devices.html",
        status=422 if trouble else 200,
        devices=(await face.network.devices.devices()).devices,
        invitations=[one for one in invitations if one.kind == "device" and one.state == "open"],
        has_secret=(await face.library.identity.identity()).author_secret_on_disk,
        trouble=trouble,
        words=words,
    )


async def _invite(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    words = field(await face.form(request), "words")
    try:
        made = await face.network.device_invitations.invite_device(InviteDeviceRequest(words=words or None))
    except DomainError as error:
        return await _show(request, trouble=error, words=words)
    return go_to(f"/invitations/{made.number}")


async def _rename(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    try:
        await face.network.devices.rename_device(request.match_info["device"], field(fields, "name"))
    except DomainError as error:
        return await _show(request, trouble=error)
    return go_to("/devices")


async def _remove(request: web.Request) -> web.StreamResponse:
    """Ask what happened, show the plan, and carry it out once the form brings the plan's time."""
    face, plan, trouble = request.app[FACE], None, None
    fields = await face.form(request) if request.method == "POST" else None
    typed = {name: field(fields or {}, name) for name in _FIELDS}
    device = find_device((await face.network.devices.devices()).devices, request.match_info["device"])
    if fields and not typed["back"]:
        remove = face.network.device_removal.remove_device
        try:
            wanted = _removal(typed)
            plan = await remove(device.id, replace(wanted, dry_run=True, as_of=None))
            if wanted.as_of is not None:
                plan = await remove(device.id, wanted)
        except DomainError as error:
            trouble = error
    return face.render(
        request,
        "device_removal.html",
        status=422 if trouble else 200,
        device=device,
        typed=typed,
        plan=plan,
        warnings=[_reworded(warning) for warning in plan.warnings] if plan else [],
        trouble=trouble,
        is_early=trouble is not None and NoticeCode.NOT_CAUGHT_UP.matches(trouble.hint),
        has_secret=await face.library.identity.has_secret_on_disk(),
    )


def _removal(typed: Mapping[str, str]) -> RemoveDeviceRequest:
    is_lost = typed["fate"] != "broken"
    try:
        since = int(datetime.fromisoformat(typed["since"]).timestamp() * 1000) if is_lost else None
        as_of = int(typed["as_of"]) if typed["as_of"] else None
    except (ValueError, OverflowError, OSError):
        raise DomainError(ErrorCode.BAD_REQUEST, "give the day and the time when you last had it") from None
    return RemoveDeviceRequest(
        since, bool(typed["by_date"]), as_of=as_of, force=bool(typed["force"]), words=typed["words"] or None
    )


def _reworded(warning: str) -> tuple[str, str]:
    return next((words for code, words in _WARNINGS.items() if code.matches(warning)), (warning, ""))
