"""The view of an item, and its content for the browser."""

import asyncio
from contextlib import aclosing
from dataclasses import replace

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode, http_status
from pkn_protocol.control.items import ItemDetail, Version
from pknd.base.errors import DomainError
from pknd.frontends.control.contents import read_byte_range, send_content
from pknd.frontends.web.common.events import send_changes
from pknd.frontends.web.common.paging import Paging, requested_page
from pknd.frontends.web.common.trees import load_item_tree
from pknd.frontends.web.common.usual_readers import choose_default_readers
from pknd.frontends.web.common.words import describe_dimensions, informative_tags
from pknd.frontends.web.context import CONTEXT, ON_PHONE, REVISION, WebContext, digest, redirect_to
from pknd.frontends.web.editors.draft_forms import encode_draft_base
from pknd.frontends.web.news.inbox import mark_item_news_read
from pknd.frontends.web.news.watching import page_watch_button
from pknd.frontends.web.pages import documents
from pknd.frontends.web.pages.differences import suggestion_blocks
from pknd.frontends.web.pages.formatted import FormattedText, format_item_text, format_web_page
from pknd.frontends.web.pages.late_passages import load_late_passage
from pknd.frontends.web.pages.linked_texts import CommentLinks
from pknd.frontends.web.pages.players import enhance_players
from pknd.frontends.web.pages.threads import build_threads
from pknd.frontends.web.pages.versions import mark_as_read, may_edit, render_item_view
from pknd.frontends.web.questions.conversation import load_question_context, without_preamble
from pknd.frontends.web.routing import WebRoute, get
from pknd.items.links.resolved import PICTURE_TYPES, player_tag_of
from pknd.items.links.targets import item_id_in_link
from pknd.items.live.service import Writer
from pknd.social.trust.audiences import match_circles, past_notice

_FETCH_SECONDS = 5.0
_CONTENT_FETCH_TIMEOUT_SECONDS = 30.0
_MAX_WHOLE_PHOTO_BYTES = 500_000
_PHONE_PHOTO_PIXELS = 1280
_INLINE_MEDIA_TYPES = ("audio/", "video/", "application/pdf", "application/ogg")
"""The media types, besides pictures, that open in the browser. Everything else is downloaded."""
_CONTENT_POLICY = "default-src 'none'; img-src 'self'; media-src 'self'; style-src 'unsafe-inline'; sandbox"
"""The Content-Security-Policy for an item's content.

It keeps a script in an SVG picture from running when the picture is opened by itself.
"""
_PDF_SECURITY_POLICY = "default-src 'none'; style-src 'unsafe-inline'"
"""The Content-Security-Policy for PDFs.

It allows inline styles, because WebKit applies the policy to its own PDF viewer too. Without its styles, that
viewer shrinks to a small box.
"""


def routes() -> list[WebRoute]:
    return [
        get("/items/{item}", _show_item, phone=True),
        get("/items/{item}/links", _show_backlinks, phone=True),
        get("/items/{item}/similar", _show_similar_pages, phone=True),
        get("/items/{item}/events", _stream_item_changes, phone=True),
        get("/items/{item}/content", _send_item_content, phone=True),
        get("/items/{item}/small", _send_thumbnail, phone=True),
        *documents.routes(),
    ]


async def _show_item(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    items = context.items.service
    ref = request.match_info["item"]
    page = await _comments_page_number(request)
    try:
        detail = await items.show(ref, fetch=True, timeout_s=_FETCH_SECONDS, page=page)
        if await mark_item_news_read(request, detail.item):
            # A view that is older than this change would ask again at once.
            request[REVISION] = context.revision()
            detail = await items.show(ref, fetch=False, timeout_s=0, page=page)
    except DomainError as error:
        # A hint leads to the item that took its place.
        is_deleted = error.code == ErrorCode.RETRACTED and not error.hint
        if not (is_deleted or error.code == ErrorCode.NO_SUCH_ITEM) or not item_id_in_link(f"pkn:{ref}"):
            raise
        return context.render(
            request,
            "absent.html",
            status=http_status(error.code),
            is_deleted=is_deleted,
            has_blocks=bool(context.social.people.view.blocked),
        )
    if detail.episode and not (request.query or detail.comment_count or detail.trashed):
        return redirect_to(f"/items/{detail.episode}")
    detail = without_preamble(detail)
    known_people = await context.known_people_for(detail)
    author = known_people.signer(detail)
    has_changed_since_read = await mark_as_read(request, detail)
    document = await documents.render_document(context, detail)
    if detail.spoken and detail.media_type == "text/plain":
        text = FormattedText()
    elif detail.earlier_text is not None:
        earlier = replace(detail, text=detail.earlier_text)
        text = await format_item_text(context, earlier, has_byline=True, with_controls=False)
    else:
        text = document.text or await format_item_text(context, detail, has_byline=True)
        text = FormattedText(await enhance_players(context, detail, text.html), text.outline)
    view_hashes = _hash_item_view_parts(context, detail)
    delivery_stages = await context.network.deliveries.stages_of_page(detail)
    readership = await context.network.readership.of_item(detail)
    writers = _other_writers(context, detail)
    has_suggestions = any(comment.suggestion for comment in detail.comments)
    return context.render(
        request,
        "item.html",
        item=detail,
        near=known_people,
        tree=await load_item_tree(context, detail, known_people),
        by=author,
        document=document,
        text=text.html,
        late_passage=await load_late_passage(request, detail, text.html),
        web_page=await format_web_page(context, detail),
        contents=text.outline,
        has_changed=has_changed_since_read and detail.versions > 1 and not (author.own or detail.moved_to),
        readers=await context.describe_readers(detail, known_people),
        is_passing_on="passing" in request.query,
        is_tagging="tagging" in request.query,
        marks=await context.items.shelf.marks(detail.item),
        bell=await page_watch_button(context, detail.item),
        tags=informative_tags(detail.tags, detail.folder),
        circles=await context.joined_circles()
        if detail.from_feed or (detail.audience == "public" and not author.own)
        else (),
        usual=await choose_default_readers(request)
        if detail.from_feed or detail.audience == "public"
        else None,
        threads=await build_threads(context, detail, known_people, text.html),
        around=await load_question_context(context, detail),
        comment_base=await encode_draft_base(context, detail, with_text=False),
        replying=request.query.get("reply"),
        paging=Paging(page, detail.comment_count),
        suggested=await asyncio.to_thread(suggestion_blocks, detail.comments) if has_suggestions else {},
        with_links=await CommentLinks.load(context, detail),
        beside=await _unmerged_versions(context, detail, ref),
        rating=next((rating.value for rating in detail.ratings.by if rating.own), None),
        is_picture=detail.media_type in PICTURE_TYPES,
        players=[(recording, player_tag_of(recording.media_type)) for recording in detail.recordings],
        stages=delivery_stages,
        readership=readership,
        writers=writers,
        digest=digest((view_hashes, delivery_stages, readership, writers)),
        links_digest=view_hashes[0],
        comments_digest=view_hashes[1],
        blocks_digest=view_hashes[2],
        lacks_past=_describe_missing_past(context, detail),
        may_edit=may_edit(detail),
        may_recognise=detail.recognition is not None
        and await context.items.recognition.can_recognise_again(
            (detail.recordings[0] if detail.recordings else detail).id
        ),
        measures=describe_dimensions(detail),
    )


async def _comments_page_number(request: web.Request) -> int:
    if comment := request.query.get("comment"):
        return await request.app[CONTEXT].items.service.find_comment_page(request.match_info["item"], comment)
    return requested_page(request)


async def _unmerged_versions(context: WebContext, item: ItemDetail, ref: str) -> list[Version]:
    """List the current versions that could not be merged into the text."""
    if len(item.heads) > len(item.shown) and ref != item.item:
        item = await context.items.service.show(item.item, fetch=False, timeout_s=0)
    if len(item.heads) < 2 or not (unmerged_ids := set(item.heads).difference(item.shown)):
        return []
    return [
        version
        for version in (await context.items.service.history(item.item)).versions
        if version.id in unmerged_ids
    ]


async def _show_backlinks(request: web.Request) -> web.StreamResponse:
    """List the pages that link to an item."""
    context = request.app[CONTEXT]
    page = requested_page(request)
    item = await context.items.service.show(request.match_info["item"], fetch=False, timeout_s=0, page=page)
    paging = Paging(page, item.backlink_count)
    return await render_item_view(request, "linked.html", item, references=item.backlinks, paging=paging)


async def _show_similar_pages(request: web.Request) -> web.StreamResponse:
    """List the pages that are similar to an item.

    This search takes longer than all the rest of the item's view. So that view fetches the list afterwards,
    as an HTML fragment, by adding `part` to the query.
    """
    context = request.app[CONTEXT]
    ref = request.match_info["item"]
    item = await context.items.service.show(ref, fetch=False, timeout_s=0, related=True)
    if "part" not in request.query:
        return await render_item_view(request, "linked.html", item, references=item.related, paging=None)
    listed_titles = {backlink.title for backlink in item.backlinks if not backlink.stranger}
    listed_titles |= {comment.note.title for comment in item.comments if comment.note}
    similar_items = [related_item for related_item in item.related if related_item.title not in listed_titles]
    return context.render(request, "item/similar.html", references=similar_items)


def _other_writers(context: WebContext, item: ItemDetail) -> list[Writer]:
    """List the colleagues who have the page open in the editor."""
    return (
        []
        if item.trashed
        else [writer for writer in context.items.live.current_writers(item.item) if not writer.own]
    )


def _describe_missing_past(context: WebContext, item: ItemDetail) -> str | None:
    view = context.social.people.view
    circles = match_circles(view.circles, view, item.audience) if item.in_circle else ()
    return past_notice(view, circles[0]) if circles else None


def _hash_item_view_parts(context: WebContext, item: ItemDetail) -> tuple[str, str, str, str]:
    """Return hashes of an item's links, of its comments, of the blocked people, and of the rest.

    An open view compares them to detect changes.
    """
    return (
        digest(" ".join(f"{href} {target}" for href, target in item.targets.items())),
        digest((item.comments, item.comment_count, item.verdicts, item.sign_offs, item.conversation)),
        digest(sorted(context.social.people.view.blocked)),
        digest((item.id, item.heads, item.shown, item.awaited, item.text_state, item.ratings, item.tags_by))
        + digest(
            (item.recordings, item.transcripts, len(item.spoken), item.passing, item.sent_copies, item.origin)
        )
        + digest(item.trashed)
        + digest([(linked.id, linked.title) for linked in item.backlinks]),
    )


async def _stream_item_changes(request: web.Request) -> web.StreamResponse:
    items = request.app[CONTEXT].items.service
    ref = request.match_info["item"]
    page = requested_page(request)

    async def read_digest() -> str:
        try:
            detail = await items.show(ref, fetch=False, timeout_s=_FETCH_SECONDS, page=page)
        except DomainError as error:
            if error.code not in (ErrorCode.RETRACTED, ErrorCode.NO_SUCH_ITEM):
                raise
            return "gone"
        context = request.app[CONTEXT]
        delivery_stages = await context.network.deliveries.stages_of_page(detail)
        readership = await context.network.readership.of_item(detail)
        return digest(
            (
                _hash_item_view_parts(context, detail),
                delivery_stages,
                readership,
                _other_writers(context, detail),
            )
        )

    return await send_changes(request, read_digest)


async def _send_item_content(request: web.Request) -> web.StreamResponse:
    """Send an item's content. Types that a browser could run are downloaded instead of shown."""
    first_byte, last_byte = read_byte_range(request)
    items = request.app[CONTEXT].items.service
    ref = request.match_info["item"]
    content = await items.payload(
        ref,
        timeout_s=_CONTENT_FETCH_TIMEOUT_SECONDS,
        first=first_byte,
        last=last_byte,
        saves="save" in request.query,
        is_download="save" in request.query,
    )
    # A download, or a picture that is opened alone, stays whole.
    is_shown_on_phone = ON_PHONE in request.app and request.headers.get("Accept", "").startswith("image/")
    is_large_photo = content.media_type == "image/jpeg" and content.size > _MAX_WHOLE_PHOTO_BYTES
    is_inline = content.media_type in PICTURE_TYPES or content.media_type.startswith(_INLINE_MEDIA_TYPES)
    security_policy = _CONTENT_POLICY if content.media_type != "application/pdf" else _PDF_SECURITY_POLICY
    async with aclosing(content.chunks):
        if is_shown_on_phone and is_large_photo and "save" not in request.query:
            copy = await items.scale_photo(ref, _PHONE_PHOTO_PIXELS, timeout_s=_CONTENT_FETCH_TIMEOUT_SECONDS)
            if copy is not None:
                return _jpeg_response(copy)
        return await send_content(
            request, content, inline=is_inline and "save" not in request.query, policy=security_policy
        )


async def _send_thumbnail(request: web.Request) -> web.StreamResponse:
    """Send a thumbnail for lists, or the cover of a recording."""
    thumbnail = await request.app[CONTEXT].items.service.thumbnail(request.match_info["item"])
    if thumbnail is None:
        raise DomainError(ErrorCode.NO_PAYLOAD, "There is no picture of it on this computer.")
    return _jpeg_response(thumbnail)


def _jpeg_response(jpeg: bytes) -> web.Response:
    headers = {"Content-Security-Policy": _CONTENT_POLICY}
    return web.Response(body=jpeg, content_type="image/jpeg", headers=headers)
