"""Views of bookmarks, followed feeds and followed folders."""

import asyncio
import json
import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping
from contextlib import aclosing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from urllib.parse import quote

from aiohttp import web

from pkn_protocol.control.bookmarks import BookmarkFilter
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.feeds import (
    AddFeedRequest,
    DownloadRequest,
    EntryFilter,
    RefreshFeedsRequest,
    SeenEntries,
)
from pkn_protocol.control.folders import FollowedFolder, FollowRequest, PruneRequest, ShareKeptRequest
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.status import SettingSource
from pkn_protocol.control.steps import NoticeCode, joined
from pkn_protocol.control.work import ImportRequest, Progress
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.frontends.web.common.usual_readers import choose_default_readers
from pknd.frontends.web.context import CONTEXT, WebContext, form_field, query_number, redirect_to
from pknd.frontends.web.editors.draft_forms import parse_tags
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.social.trust.own_circles import PRIVATE, PUBLIC

_Fields = Mapping[str, Any]
_View = Callable[..., Awaitable[web.Response]]
_FormAction = Callable[[WebContext, _Fields], Awaitable[dict[str, object]]]
_AUDIENCE_LABELS = {"private": "Only me", "trusted": "People I trust", "public": "Everyone"}
_UNTICKED_CODES = (NoticeCode.MERGE_CONFLICT, NoticeCode.UNSHOWN, NoticeCode.GUESS)
_ENTRIES_PER_PAGE = 30
_MAX_NUMBER_DIGITS = 9


def routes() -> list[WebRoute]:
    # Addresses below /feeds/ are those of served feeds, which need no cookie.
    return [
        get("/bookmarks", _show_bookmarks),
        post("/bookmarks", _form_handler(_show_bookmarks, keep=_add_bookmark)),
        get("/feeds", _show_feeds),
        post(
            "/feeds", _form_handler(_show_feeds, add=_add_feed, refresh=_refresh_feeds, remove=_remove_feed)
        ),
        get("/entries", _show_feed_entries, phone=True),
        post("/entries", _mark_entries_seen, phone=True, when_removed=True),
        get("/feeds.opml", _export_opml),
        post("/items/{item}/download", _download_media),
        get("/folders", _show_folders),
        post(
            "/folders",
            _form_handler(
                _show_folders,
                plan=_plan_folder,
                follow=_follow_folder,
                share=_share_restricted_files,
                prune=_prune_folder,
                unfollow=_unfollow_folder,
            ),
        ),
    ]


def _form_handler(view: _View, **actions: _FormAction) -> Callable[[web.Request], Awaitable[web.Response]]:
    """Build the handler for all forms of one view.

    A form's field `do` names which of `actions` to run. The view then shows the action's result. If the
    action fails, the view shows the error and the values that the user typed.
    """

    async def handle(request: web.Request) -> web.Response:
        context = request.app[CONTEXT]
        fields = await context.read_form(request)
        action = actions.get(form_field(fields, "do"))
        if action is None:
            raise DomainError(ErrorCode.BAD_REQUEST, "the form does not say what to do")
        try:
            outcome = await action(context, fields)
        except DomainError as error:
            return await view(request, status=422, trouble=error, typed=fields)
        return await view(request, **outcome) if outcome else redirect_to(request.path)

    return handle


async def _show_bookmarks(request: web.Request, **variables: Any) -> web.Response:
    context = request.app[CONTEXT]
    query = request.query
    tag = query.get("tag", "")
    offset = query.get("from", "")[:_MAX_NUMBER_DIGITS]
    bookmark_filter = BookmarkFilter(
        tags=(tag,) if tag else (),
        popular=bool(query.get("popular")),
        limit=_ENTRIES_PER_PAGE,
        offset=int(offset) if offset.isdecimal() else 0,
    )
    variables |= await _audience_context(request)
    if "url" in query and request.method == "GET":
        # Any site can fill this in. As a quotation its words cannot name readers by front matter.
        note = "\n".join(f"> {line}" for line in query.get("note", "").strip().splitlines())
        variables["typed"] = {name: query.get(name, "") for name in ("url", "title", "replace")} | {
            "note": note
        }
    bookmarks = await context.items.service.bookmarks(bookmark_filter)
    return context.render(
        request,
        "bookmarks.html",
        found=bookmarks,
        wanted=bookmark_filter,
        near=await context.known_people_with_counts(),
        **variables,
    )


async def _add_bookmark(context: WebContext, fields: _Fields) -> dict[str, object]:
    url = form_field(fields, "url").strip()
    publish_request = PublishRequest(
        url=url if "://" in url else f"https://{url}",
        title=form_field(fields, "title").strip() or None,
        text=form_field(fields, "note").strip() or None,
        tags=parse_tags(form_field(fields, "tags")),
        audience=form_field(fields, "to") or None,
        replace_page=bool(form_field(fields, "replace")),
        fetch=not form_field(fields, "offline"),
        widen=bool(form_field(fields, "widen")),
    )
    return {"kept": await context.items.service.publish(publish_request)}


async def _show_feeds(request: web.Request, **variables: Any) -> web.Response:
    context = request.app[CONTEXT]
    return context.render(
        request, "feeds.html", feeds=(await context.import_export.feeds.list_feeds()).feeds, **variables
    )


async def _show_feed_entries(request: web.Request) -> web.Response:
    context = request.app[CONTEXT]
    query = request.query
    entry_filter = EntryFilter(
        query.get("feed") or None, bool(query.get("unread")), _ENTRIES_PER_PAGE, query_number(query, "from")
    )
    entries = await context.import_export.feeds.list_entries(entry_filter)
    feeds = (await context.import_export.feeds.list_feeds()).feeds
    feed = next((candidate for candidate in feeds if str(candidate.number) == entry_filter.feed), None)
    return context.render(request, "entries.html", found=entries, wanted=entry_filter, feed=feed)


async def _mark_entries_seen(request: web.Request) -> web.Response:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    items = None if form_field(fields, "all") else tuple(form_field(fields, "items").split())
    await context.import_export.feeds.mark_seen(SeenEntries(request.query.get("feed"), items))
    return redirect_to(request.path_qs)


async def _add_feed(context: WebContext, fields: _Fields) -> dict[str, object]:
    tags = parse_tags(form_field(fields, "tags"))
    file = fields.get("list")
    if not isinstance(file, web.FileField):
        return {
            "added": await context.import_export.feeds.add(
                AddFeedRequest(form_field(fields, "address"), tags=tags)
            )
        }
    with TemporaryDirectory(prefix="pkn-upload-") as folder:
        copy = Path(folder, "feeds.opml")
        await asyncio.to_thread(lambda: copy.write_bytes(file.file.read()))
        try:
            return {"added": await context.import_export.feeds.add(AddFeedRequest(path=str(copy), tags=tags))}
        except DomainError as error:
            raise DomainError(
                error.code, error.message.replace(str(copy), "this file"), error.hint
            ) from error


async def _refresh_feeds(context: WebContext, fields: _Fields) -> dict[str, object]:
    feed = form_field(fields, "feed")
    return {
        "refreshed": await await_summary(
            context.import_export.feeds.refresh(RefreshFeedsRequest((feed,) if feed else ()))
        )
    }


async def _remove_feed(context: WebContext, fields: _Fields) -> dict[str, object]:
    await context.import_export.feeds.remove(
        form_field(fields, "feed"), entries=bool(form_field(fields, "entries"))
    )
    return {}


async def _export_opml(request: web.Request) -> web.Response:
    opml_export = await request.app[CONTEXT].import_export.feeds.export_opml()
    return web.Response(
        text=opml_export.opml, content_type="text/x-opml", headers={"Content-Disposition": "attachment"}
    )


async def _download_media(request: web.Request) -> web.Response:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    entry = request.match_info["item"]
    number = form_field(fields, "number")[:_MAX_NUMBER_DIGITS]
    download_request = DownloadRequest(
        entry, int(number) if number.isdecimal() else 1, "transcript" in fields
    )
    download_summary = await await_summary(context.import_export.feeds.download(download_request))
    # A recording or transcript leads on to its episode.
    address = f"/items/{download_summary.item}"
    return (
        context.redirect_with_warnings(request, f"/items/{quote(entry, safe='')}", download_summary.warnings)
        if download_summary.warnings
        else redirect_to(address)
    )


async def _show_folders(request: web.Request, **variables: Any) -> web.Response:
    context = request.app[CONTEXT]
    variables |= await _audience_context(request)
    # A folder's plan is shown first, so its form may preselect the only team even where a text's would not.
    teams = await _writable_circle_names(context)
    default = await context.social.settings.setting("default_audience")
    if len(circles := set(teams) - context.teams_of_two().keys()) == 1:
        variables["preselected"] = circles.pop()
    elif default.source is SettingSource.DEFAULT and variables["preselected"] not in teams:
        variables["preselected"] = PRIVATE
    variables |= {"teams": teams, "has_own_default": default.source is not SettingSource.DEFAULT}
    folders = (await context.import_export.folders.list_folders()).folders
    waiting = {folder.path: _list_waiting_files(folder) for folder in folders}
    return context.render(request, "folders.html", folders=folders, waiting=waiting, **variables)


@value_class
class _WaitingFile:
    """A file or folder that the user can agree to share."""

    path: str
    note: str
    is_ticked: bool


def _list_waiting_files(folder: FollowedFolder) -> list[_WaitingFile]:
    """List the files that wait for a yes. A merge conflict or unshown data needs the user's own tick."""
    held_back = [
        _WaitingFile(
            file.path, file.note, is_ticked=not any(code.matches(file.note) for code in _UNTICKED_CODES)
        )
        for file in folder.kept_back
    ]
    return held_back + [
        _WaitingFile(file.path, "it would go out with the marks of its merge conflict", is_ticked=False)
        for file in folder.failed
        if NoticeCode.MERGE_CONFLICT.matches(file.error)
    ]


async def _plan_folder(context: WebContext, fields: _Fields) -> dict[str, object]:
    """Show who would get which file, before anything is shared."""
    path = await asyncio.to_thread(_read_folder_path, fields)
    followed_folder = await _find_followed_folder(context, path)
    if not form_field(fields, "to") and followed_folder is not None:
        raise DomainError(
            ErrorCode.CONFLICT, "this folder is followed already", "choose its readers to change them"
        )
    import_request = ImportRequest(
        (path,),
        form_field(fields, "to") or None,
        dry_run=True,
        widen=True,
        pages=None if followed_folder is None else followed_folder.chosen_pages,
        folder=form_field(fields, "into") or None,
        as_followed=True,
        unshown=(),
        own_place=True,
    )
    return {
        "plan": await await_summary(context.import_export.work.import_paths(import_request)),
        "planned": import_request,
    }


async def _follow_folder(context: WebContext, fields: _Fields) -> dict[str, object]:
    path = await asyncio.to_thread(_read_folder_path, fields)
    audience = form_field(fields, "to") or None
    follow_request = FollowRequest(
        path,
        audience,
        pages={"page": True, "note": False}.get(form_field(fields, "kind")),
        widen=bool(form_field(fields, "widen")),
        folder=form_field(fields, "into") or None,
        folder_names={"yes": True, "no": False}.get(form_field(fields, "names")),
        continues=form_field(fields, "continue") == "yes",
        choice=None if audience == PUBLIC else audience,
        unshown=_read_agreed_files(fields),
        own_place=bool(form_field(fields, "planned")),
    )
    return {"followed": await await_summary(context.import_export.folders.follow(follow_request))}


def ticked_consents(fields: _Fields) -> tuple[str, ...]:
    """Return the consents for the single files that the user has ticked in a plan."""
    return tuple(form_field(fields, name) for name in fields if name.startswith("agreed-"))


def _read_agreed_files(fields: _Fields) -> tuple[str, ...] | None:
    """Return the files whose unshown data the user has agreed to share, or None if the form had no plan."""
    if not form_field(fields, "planned"):
        return None
    try:
        return (*map(str, json.loads(form_field(fields, "unshown") or "[]")), *ticked_consents(fields))
    except TypeError, ValueError:
        raise DomainError(ErrorCode.BAD_REQUEST, "the form is damaged", "look at the plan again") from None


async def _share_restricted_files(context: WebContext, fields: _Fields) -> dict[str, object]:
    """Share the ticked files of a followed folder, which pkn had held back until the user agrees."""
    # As JSON, since a form changes the line ends in a name.
    try:
        files = tuple(
            str(json.loads(form_field(fields, name))) for name in fields if name.startswith("file-")
        )
    except ValueError:
        files = ()
    if not files:
        raise DomainError(ErrorCode.BAD_REQUEST, "no file is chosen", "tick the files that you want to share")
    share_request = ShareKeptRequest(form_field(fields, "path"), files)
    return {"followed": await await_summary(context.import_export.folders.share_kept(share_request))}


async def _prune_folder(context: WebContext, fields: _Fields) -> dict[str, object]:
    """Trash or keep the items of the deleted files that the form has listed."""
    items = tuple(form_field(fields, "items").split())
    request = PruneRequest(form_field(fields, "path"), items, keep=bool(form_field(fields, "keep")))
    if failed := (await await_summary(context.import_export.folders.prune(request))).failed:
        raise DomainError(ErrorCode.CONFLICT, joined(failed[0].path, failed[0].error, ": "))
    return {}


async def _unfollow_folder(context: WebContext, fields: _Fields) -> dict[str, object]:
    await context.import_export.folders.unfollow(form_field(fields, "folder"))
    return {}


def _read_folder_path(fields: _Fields) -> str:
    # Explorer's "Copy as path" adds quotes.
    # Unlike pathlib's, these raise nothing for an unknown user or an overlong name.
    path = os.path.expanduser(form_field(fields, "path").strip().strip('"'))  # noqa: PTH111
    if not (Path(path).is_absolute() and os.path.isdir(path)):  # noqa: PTH112
        raise DomainError(
            ErrorCode.BAD_REQUEST, f'there is no folder "{path}"', "give its whole path, such as ~/notes"
        )
    return os.path.realpath(path)


async def _find_followed_folder(context: WebContext, path: str) -> FollowedFolder | None:
    return next(
        (
            folder
            for folder in (await context.import_export.folders.list_folders()).folders
            if folder.path == path
        ),
        None,
    )


async def _writable_circle_names(context: WebContext) -> list[str]:
    return [circle.name for circle in await context.writable_circles()]


async def _audience_context(request: web.Request) -> dict[str, object]:
    context = request.app[CONTEXT]
    default_audience = (await context.social.settings.setting("default_audience")).value
    preselected_audience = await choose_default_readers(request)
    return {
        "audiences": _AUDIENCE_LABELS
        | {name: f"The team {name}" for name in await _writable_circle_names(context)},
        "usual": default_audience,
        "preselected": "" if preselected_audience == default_audience else preselected_audience,
    }


async def await_summary[T](steps: AsyncGenerator[Progress | T]) -> T:
    """Run an operation to its end, skip its progress events, and return its summary."""
    async with aclosing(steps):
        [summary] = [step async for step in steps if not isinstance(step, Progress)]
    return summary
