"""Handlers of the forms below an item: comments, ratings, tags, sharing and verdicts.

A verdict is a review mark, such as "Still true".
"""

from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from aiohttp import web

from pkn_protocol.control.errors import ErrorCode, http_status
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.questions import KeepRequest
from pkn_protocol.control.recognition import CorrectRequest
from pkn_protocol.control.remarks import CommentRequest, ShareRequest, TagRequest
from pkn_protocol.control.steps import NoticeCode
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.records.quotes import RESOLVED
from pknd.base.errors import DomainError
from pknd.frontends.web.common.words import as_sentence
from pknd.frontends.web.consent import take_question
from pknd.frontends.web.context import CONTEXT, WebContext, form_field, local_address, redirect_to
from pknd.frontends.web.editors.draft_forms import parse_tags
from pknd.frontends.web.routing import WebRoute, get, post
from pknd.items.publishing.preconditions import WriteConflict
from pknd.items.remarks.quotes import QuoteMissingError
from pknd.items.remarks.seen_readers import ReadersChangedError


def routes() -> list[WebRoute]:
    return [
        post("/items/{item}/comments", _post_comment, phone=True, when_removed=True),
        post("/items/{item}/rating", _item_form_handler(_rate_item), phone=True),
        post("/items/{item}/tags", _item_form_handler(_change_tags), phone=True),
        post("/items/{item}/correct", _item_form_handler(_correct_words)),
        post("/items/{item}/share", _share_item),
        post("/items/{item}/verdict", _post_verdict, phone=True),
        get("/unconfirmed", _list_texts_needing_review, phone=True),
    ]


FormAction = Callable[[WebContext, str, Mapping[str, Any]], Awaitable[str]]
"""A function that applies a submitted form to an item.

It returns a query or #fragment, which is appended to the item's URL for the redirect.
"""


def _item_form_handler(action: FormAction) -> Callable[[web.Request], Awaitable[web.StreamResponse]]:
    """Build a handler that runs `action` on a submitted form, and then redirects to the item's view."""

    async def handle(request: web.Request) -> web.StreamResponse:
        context = request.app[CONTEXT]
        ref = request.match_info["item"]
        fields = await context.read_form(request)
        address_suffix = await action(context, ref, fields)
        return redirect_to(f"/items/{ref}{address_suffix}")

    return handle


async def _correct_words(context: WebContext, ref: str, fields: Mapping[str, Any]) -> str:
    await context.items.corrections.correct(
        ref, CorrectRequest(form_field(fields, "wrong"), form_field(fields, "right"))
    )
    return ""


async def _post_comment(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    ref = request.match_info["item"]
    fields: Mapping[str, Any] = await context.read_form(request)
    if request.headers.get("Accept") == "application/json":
        return await _post_comment_as_json(context, ref, fields)
    try:
        comment_id, warnings = await _write_comment(context, ref, fields)
    except ReadersChangedError as error:
        return context.render(
            request, "unsent.html", status=409, form_error=error, text=form_field(fields, "text")
        )
    except DomainError as error:
        if error.code in (ErrorCode.RETRACTED, ErrorCode.NO_SUCH_ITEM):
            return _show_text_of_lost_page(request, form_field(fields, "text"), error)
        if error.code != ErrorCode.CONFLICT:
            raise
        # A section may wait for a removal. The text must outlast that.
        kept_fields = {
            name: form_field(fields, name) for name in ("edit", "reply_to", "onward", "tell_author")
        }
        reason, text = error.line(), form_field(fields, "text")
        # The quote may have been erased, so neither the form nor the reason repeats it.
        if isinstance(error, QuoteMissingError):
            reason = await _explain_missing_quote(context, ref, fields)
        if form_field(fields, "quote"):
            reason += ". Another try puts your comment on the whole page"
        return context.render(
            request, "comment_refused.html", status=409, ref=ref, kept=kept_fields, reason=reason, text=text
        )
    # Warnings stand at the top. A resolved thread is folded away, and the reader goes on in the text.
    fragment = "" if warnings or form_field(fields, "mark") == RESOLVED else f"#c-{comment_id}"
    return context.redirect_with_warnings(request, f"/items/{ref}{fragment}", warnings)


def _show_text_of_lost_page(request: web.Request, text: str, error: DomainError) -> web.StreamResponse:
    """Give back a comment whose page, or whose thread, has gone while the user wrote."""
    if not text:
        raise error
    return request.app[CONTEXT].render(
        request,
        "comment_refused.html",
        status=http_status(error.code),
        ref=request.match_info["item"],
        kept={},
        reason="what you commented on was deleted, or is no longer shared with you",
        text=text,
        is_gone=True,
    )


async def _explain_missing_quote(context: WebContext, ref: str, fields: Mapping[str, Any]) -> str:
    item = await context.items.service.show(ref, fetch=False, timeout_s=0)
    if set(form_field(fields, "base").split()) != set(item.shown or [item.id]):
        return "the passage has changed since you selected it"
    return (
        "the page’s own text does not have the selected words. "
        "If your browser has translated the page, select them in the original"
    )


async def _post_comment_as_json(
    context: WebContext, ref: str, fields: Mapping[str, Any]
) -> web.StreamResponse:
    """Save a comment that was written beside the editor, and answer in JSON.

    So the editor stays open, and keeps the comment's text if the comment is refused.
    """
    try:
        _, warnings = await _write_comment(context, ref, fields)
    except DomainError as error:
        reply = {"saved": False, "message": as_sentence(error.message)}
        if consent := take_question():
            reply["consent"] = consent
        return web.json_response(reply)
    return web.json_response({"saved": True, "message": " ".join(map(as_sentence, warnings))})


async def _write_comment(
    context: WebContext, ref: str, fields: Mapping[str, Any]
) -> tuple[str, tuple[str, ...]]:
    """Write or change a comment, and return its id with the warnings."""
    if edited_id := form_field(fields, "edit"):
        changed = await context.items.service.edit(edited_id, EditRequest(text=form_field(fields, "text")))
        comment_id = edited_id
        warnings = changed.warnings
    else:
        # The form has promised the readers of the item that it names. An item's id is its first version's.
        comment_request = CommentRequest(
            form_field(fields, "text"),
            form_field(fields, "reply_to") or None,
            mark=form_field(fields, "mark") or None,
            base=tuple(form_field(fields, "base").split()) or (ref,),
            quote=form_field(fields, "quote") or None,
            before=form_field(fields, "before"),
            after=form_field(fields, "after"),
            onward=form_field(fields, "onward") == "yes",
            tell_author=form_field(fields, "tell_author") == "yes",
            link=form_field(fields, "link") or None,
        )
        new_comment = await context.items.remarks.comment(ref, comment_request)
        comment_id = new_comment.id
        warnings = new_comment.warnings
    # The form has said who reads the comment.
    return comment_id, tuple(warning for warning in warnings if not NoticeCode.PASSED_ON.matches(warning))


async def _rate_item(context: WebContext, ref: str, fields: Mapping[str, Any]) -> str:
    value = form_field(fields, "value")
    if value not in {"", "1", "2", "3", "4", "5"}:
        raise DomainError(ErrorCode.BAD_REQUEST, "a rating is a number from 1 to 5")
    await context.items.remarks.rate(ref, int(value) if value else None, (ref,))
    return "#useful"


async def _change_tags(context: WebContext, ref: str, fields: Mapping[str, Any]) -> str:
    remove = form_field(fields, "remove")
    tag_request = TagRequest(
        add=parse_tags(form_field(fields, "tag")), remove=(remove,) if remove else (), shown=(ref,)
    )
    await context.items.tagger.change(ref, tag_request)
    # The field stays open for the next tag.
    return "#tags" if remove else "?tagging#tags"


async def _share_item(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    ref = request.match_info["item"]
    fields = await context.read_form(request)
    share_request = ShareRequest(
        form_field(fields, "to") or "trusted",
        form_field(fields, "note").strip(),
        form_field(fields, "onward") == "yes",
    )
    try:
        shared = await context.search.referrals.share(ref, share_request)
    except WriteConflict as error:
        return _show_write_conflict(request, error, share_request.note)
    if shared.kind == Kind.QUESTION:
        return redirect_to(local_address(form_field(fields, "back")) or f"/items/{ref}")
    # An entry of a feed has become an item of its own.
    return redirect_to(f"/items/{shared.id}" if shared.kind == Kind.BOOKMARK else f"/items/{ref}#shared")


def _show_write_conflict(request: web.Request, error: WriteConflict, text: str) -> web.StreamResponse:
    """Show the note that the user typed with a refused share or review mark, so that it is not lost.

    Unlike a refused comment, the note gets no button that sends it again.
    """
    if not text:
        raise error
    ref = request.match_info["item"]
    return request.app[CONTEXT].render(
        request, "comment_refused.html", status=409, ref=ref, kept={}, reason=error.line(), text=text
    )


async def _post_verdict(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    comment_request = CommentRequest(
        form_field(fields, "text"),
        reply_to=form_field(fields, "answer") or None,
        mark=form_field(fields, "mark"),
        base=tuple(form_field(fields, "base").split()),
        onward=form_field(fields, "onward") == "yes",
        tell_author=form_field(fields, "tell_author") == "yes",
    )
    try:
        if form_field(fields, "keep") and comment_request.reply_to:
            keep_request = KeepRequest(comment_request.text, comment_request.onward)
            written = await context.search.kept_notes.keep_note(comment_request.reply_to, keep_request)
        else:
            written = await context.items.remarks.comment(request.match_info["item"], comment_request)
    except ReadersChangedError as error:
        if not comment_request.text:
            raise
        return context.render(request, "unsent.html", status=409, form_error=error, text=comment_request.text)
    except WriteConflict as error:
        return _show_write_conflict(request, error, comment_request.text)
    has_other_readers = comment_request.reply_to or comment_request.tell_author
    return context.redirect_with_warnings(
        request, f"/items/{written.item}", written.warnings if has_other_readers else ()
    )


async def _list_texts_needing_review(request: web.Request) -> web.StreamResponse:
    """List a circle's texts that are due for a review.

    These are marked as out of date, or nobody has changed or confirmed them for a year.
    """
    context = request.app[CONTEXT]
    circle = request.query.get("circle") or None
    list_filter = ListFilter(audience=circle, cursor=request.query.get("after") or None, unconfirmed=True)
    listing = await context.items.service.list_items(list_filter)
    return context.render(
        request, "unconfirmed.html", circle=circle, found=listing, near=await context.known_people()
    )
