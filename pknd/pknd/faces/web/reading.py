"""The view of an item, and its content for the browser."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from aiohttp import web
from markupsafe import Markup

from pkn_protocol.control.errors import ErrorCode, http_status
from pkn_protocol.control.items import Comment, ItemDetail
from pkn_protocol.control.people import Trust
from pkn_protocol.control.threads import in_threads, standing, unfolded, without_decisions
from pkn_protocol.control.verdicts import Verdict
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.faces.control.contents import byte_range, send_content
from pknd.faces.web.differences import suggested_places
from pknd.faces.web.editing import may_tick
from pknd.faces.web.events import send_changes
from pknd.faces.web.face import FACE, Face, Near, digest
from pknd.faces.web.inbox import read_entries
from pknd.faces.web.linked_texts import CommentLinks, clean, links_of_item, with_embeds
from pknd.faces.web.trees import tree_around
from pknd.faces.web.versions import may_edit
from pknd.faces.web.words import Speaker, measures
from pknd.formats.html.tasks import with_buttons
from pknd.formats.html.wordings import with_choices, with_remark
from pknd.library.links.embeds import Text, assembled
from pknd.library.links.resolved import PICTURES, player_of
from pknd.library.links.targets import named_item
from pknd.library.versions.unshown import unshown_in

_FETCH_SECONDS = 5.0
_CONTENT_SECONDS = 30.0
_IN_PLACE = ("audio/", "video/", "application/pdf", "application/ogg")
"""Other contents that open in the browser; everything else is saved."""
_CONTENT_POLICY = "default-src 'none'; img-src 'self'; media-src 'self'; style-src 'unsafe-inline'; sandbox"
"""A picture that is opened by itself may hold a script (SVG): it does not run."""


@value_class
class Said:
    """A comment in its thread; `to` names the person whom it answers."""

    comment: Comment
    by: Speaker
    to: str | None
    standing: str


@value_class
class Threads:
    """`folded` are the comments that are shown when asked for."""

    shown: tuple[Said, ...]
    folded: tuple[Said, ...]


def threads(comments: Sequence[Comment], near: Near, verdicts: Sequence[Verdict] = ()) -> Threads:
    """Order comments: the threads of near people first, and answers below what they answer."""
    ordered = [comment for _, comment in in_threads(without_decisions(comments), verdicts)]
    speakers = {comment.id: near.commenter(comment) for comment in comments}
    open_ones = unfolded(ordered) | {one.answer for one in verdicts}
    said = [
        Said(
            comment,
            speakers[comment.id],
            speakers[comment.reply_to].name if comment.reply_to in speakers else None,
            standing(comment, verdicts),
        )
        for comment in ordered
    ]
    return Threads(
        tuple(one for one in said if one.comment.id in open_ones),
        tuple(one for one in said if one.comment.id not in open_ones),
    )


def routes() -> list[web.RouteDef]:
    return [
        web.get("/items/{item}", _item),
        web.get("/items/{item}/events", _events),
        web.get("/items/{item}/content", _content),
        web.get("/items/{item}/small", _small),
    ]


async def _item(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    ref = request.match_info["item"]
    try:
        detail = await face.services.items.show(ref, fetch=True, timeout_s=_FETCH_SECONDS)
    except DomainError as error:
        # A hint leads to the item that took its place.
        is_deleted = error.code == ErrorCode.RETRACTED and not error.hint
        if not (is_deleted or error.code == ErrorCode.NO_SUCH_ITEM) or not named_item(f"pkn:{ref}"):
            raise
        return face.render(request, "absent.html", status=http_status(error.code), is_deleted=is_deleted)
    near, history = await asyncio.gather(face.speakers_of(detail), face.services.items.history(ref))
    by = near.by_id(
        detail.author,
        detail.author_name,
        claimed=detail.author_claimed,
        own=detail.trust is Trust.SELF,
    )
    await read_entries(request, detail.item)
    current = detail
    if len(detail.heads) > len(detail.shown) and ref != detail.item:
        current = await face.services.items.show(detail.item, fetch=False, timeout_s=0)
    beside = set(current.heads).difference(current.shown)
    everybody = threads(detail.comments, near, detail.verdicts)
    return face.render(
        request,
        "item.html",
        item=detail,
        near=near,
        tree=await tree_around(face, detail, near),
        by=by,
        text=await rendered(face, detail, has_byline=True),
        readers=await face.readers(detail, near),
        circles=await face.circles() if detail.audience == "public" and not by.own else (),
        threads=everybody,
        suggested=await asyncio.to_thread(suggested_places, detail.comments),
        with_links=await CommentLinks.of(face, detail),
        versions=history.versions,
        beside=[one for one in history.versions if one.id in beside],
        rating=next((one.value for one in detail.ratings.by if one.own), None),
        is_picture=detail.media_type in PICTURES,
        player=player_of(detail.media_type),
        digest=_digest(detail),
        may_edit=may_edit(detail),
        measures=measures(detail),
    )


def _digest(item: ItemDetail) -> str:
    return digest(
        (
            item.id,
            item.heads,
            item.shown,
            item.awaited,
            item.text_state,
            item.targets,
            item.comments,
            item.ratings,
            item.tags_by,
        )
    )


async def _events(request: web.Request) -> web.StreamResponse:
    items, ref = request.app[FACE].services.items, request.match_info["item"]

    async def current() -> str:
        return _digest(await items.show(ref, fetch=False, timeout_s=_FETCH_SECONDS))

    return await send_changes(request, current)


async def rendered(face: Face, item: ItemDetail, *, has_byline: bool = False) -> Markup | None:
    """Render an item's text; None where it is not here, or says no more than the title."""
    if item.text is None or item.text.strip() == item.title:
        return None
    # No text can know the mark, so an embedded note cannot tick the tasks around it.
    mark = face.random_bytes(8).hex()
    markup = await face.renderer.text(
        item.text, item.media_type, item.title, tasks=mark if may_tick(item) else ""
    )
    markup = markup if has_byline else with_remark(markup, unshown_in(item))
    text = await with_embeds(face, Text(item.item, item.title, markup, links_of_item(item)), item.audience)

    def finished(written: str) -> Markup:
        return with_choices(with_buttons(assembled(text, clean), written, mark), written, mark, item.item)

    return await asyncio.to_thread(finished, item.text)


async def _content(request: web.Request) -> web.StreamResponse:
    """The bytes of a content. What a browser could run is saved instead of shown."""
    first, last = byte_range(request)
    content = await request.app[FACE].services.items.payload(
        request.match_info["item"],
        timeout_s=_CONTENT_SECONDS,
        first=first,
        last=last,
        saves="save" in request.query,
    )
    shown = content.media_type in PICTURES or content.media_type.startswith(_IN_PLACE)
    policy = _CONTENT_POLICY if content.media_type != "application/pdf" else "default-src 'none'"
    return await send_content(request, content, shown=shown and "save" not in request.query, policy=policy)


async def _small(request: web.Request) -> web.StreamResponse:
    """A small picture for lists, or the cover of a recording."""
    found = await request.app[FACE].services.items.small_picture(request.match_info["item"])
    if found is None:
        raise DomainError(ErrorCode.NO_PAYLOAD, "There is no picture of it on this machine.")
    return web.Response(
        body=found, content_type="image/jpeg", headers={"Content-Security-Policy": _CONTENT_POLICY}
    )
