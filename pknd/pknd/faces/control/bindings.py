"""The service behind each route."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncGenerator, Awaitable
from contextlib import aclosing
from dataclasses import replace
from typing import TypeVar

from aiohttp import web
from cachetools import FIFOCache

from pkn_protocol.control import (
    bookmarks,
    circles,
    collections,
    comments,
    device_removal,
    devices,
    discovering,
    drafts,
    exporting,
    feeds,
    folders,
    invitations,
    items,
    mailboxes,
    news,
    pages,
    people,
    phones,
    query,
    readers,
    remarks,
    review,
    roles,
    shelf,
    sign_offs,
    status,
    summaries,
    work,
)
from pkn_protocol.control.items import EditRequest, ItemDetail
from pknd.faces.control.contents import byte_range, send_content
from pknd.faces.control.requests import number_of, read_arguments
from pknd.faces.control.router import Router
from pknd.faces.services import Services
from pknd.formats.capture.syntax.comments import without_comments
from pknd.library.reading.shelf import TEMPLATES

_MOST_KEPT = 1_000
_Written = TypeVar("_Written", items.Published, remarks.Remark)


class EditBases:
    """Memory of the joined texts that clients got, for those that know `base` but not `shown`.

    Such a client names one version as the base of its edit. The others would stay beside the edit, and
    bring back the lines that the user changed or deleted.
    """

    def __init__(self) -> None:
        self._shown: FIFOCache[str, tuple[str, ...]] = FIFOCache(_MOST_KEPT)

    def note(self, detail: ItemDetail) -> None:
        self._shown.pop(detail.id, None)
        # A newer version may have come while an editor was open on this one.
        if len(detail.shown) > 1 and detail.shown[0] == detail.id:
            self._shown[detail.id] = detail.shown

    def completed(self, request: EditRequest) -> EditRequest:
        return replace(request, shown=request.shown or self._shown.get(request.base or "", ()))


def bind_all(router: Router, services: Services) -> None:
    """Bind every route of the control API."""
    for part in (_daemon, _items, _shelf, _signing, _finding, _transfer, _people, _network):
        part(router, services)


def _daemon(router: Router, to: Services) -> None:
    async def alerts() -> status.Alerts:
        return status.Alerts(await to.status.alerts(thorough=True))

    async def recovery_words(asked: status.RecoveryWordsRequest) -> status.RecoveryWords:
        if asked.confirm:
            await to.identity.remove_author_secret()
            return status.RecoveryWords(None, True)
        return status.RecoveryWords(await to.identity.recovery_words(), False)

    async def open_browser() -> status.BrowserAddress:
        return status.BrowserAddress(await to.browser.open())

    async def open_invitation(asked: invitations.OfferRequest) -> status.BrowserAddress:
        return status.BrowserAddress(await to.browser.offer(asked.invitation))

    async def close_browser() -> status.BrowserAddress:
        await to.browser.shut()
        return status.BrowserAddress(None)

    async def unpair(number: str) -> phones.Phone:
        return await to.phones.unpair(number_of("a paired browser", number))

    async def shut_down() -> status.Stopping:
        try:
            return status.Stopping(True, os.getpid(), await to.deliveries.at_parting())
        finally:
            to.lifecycle.stop()

    bind = router.bind
    bind(status.STATUS, to.status.status)
    bind(status.ALERTS, alerts)
    bind(status.IDENTITY, to.identity.identity)
    bind(status.RECOVERY_WORDS, recovery_words)
    bind(status.LOG, lambda asked: to.log.entries(lines=asked.lines, follow=asked.follow))
    bind(status.SETTINGS, to.config.settings)
    bind(status.SETTING, to.config.setting)
    bind(status.SET_SETTING, lambda key, asked: to.config.set(key, asked.value))
    bind(status.UNSET_SETTING, to.config.unset)
    bind(status.OPEN_BROWSER, open_browser)
    bind(invitations.OPEN_INVITATION, open_invitation)
    bind(status.CLOSE_BROWSER, close_browser)
    bind(phones.PHONES, to.phones.phones)
    bind(phones.PAIR_PHONE, to.phones.pair)
    bind(phones.UNPAIR_PHONE, unpair)
    router.bind_any(status.SHUT_DOWN, shut_down, whole=False)
    bind(review.REVIEW, to.review.review)
    bind(review.RESUME, lambda asked: to.review.resume(asked.digest))


def _items(router: Router, to: Services) -> None:
    bases = EditBases()

    async def show(ref: str, asked: items.ShowOptions) -> items.ItemDetail:
        detail = await to.items.show(
            ref,
            fetch=asked.fetch,
            timeout_s=_seconds(asked),
            hidden=asked.hidden,
            related=True,
            page=asked.page,
        )
        bases.note(detail)
        detail = await to.remarks.quotes.placed(detail)
        if asked.hidden:
            return detail
        comments = (replace(one, text=without_comments(one.text)) for one in detail.comments)
        shared = await asyncio.to_thread(lambda: tuple(comments)) if detail.comments else ()
        return replace(detail, comments=shared, hidden_comments=())

    async def payload(request: web.Request) -> web.StreamResponse:
        ref, wait = await read_arguments(items.PAYLOAD, request)
        first, last = byte_range(request)
        content = await to.items.payload(ref, timeout_s=_seconds(wait), first=first, last=last, hidden=True)
        return await send_content(request, content)

    def merge(ref: str, wait: items.Wait, asked: pages.MergeRequest) -> Awaitable[pages.Merged]:
        return to.editing.merge(ref, asked, timeout_s=_seconds(wait))

    def changes(ref: str, asked: pages.Comparison) -> Awaitable[pages.Changes]:
        return to.editing.changes(ref, asked.before, asked.after, timeout_s=_seconds(asked))

    async def located(writing: Awaitable[_Written]) -> _Written:
        written = await writing
        return replace(written, undelivered=await to.deliveries.of_record(written.id))

    def publish(asked: items.PublishRequest) -> Awaitable[items.Published]:
        return located(to.items.publish(asked))

    bind = router.bind
    bind(items.PUBLISH, publish)
    bind(items.ITEM, show)
    router.handle(items.PAYLOAD, payload)
    bind(items.FETCH, lambda ref, wait: to.items.fetch(ref, timeout_s=_seconds(wait)))
    bind(items.HISTORY, lambda ref, asked: to.items.history(ref, asked.page))
    bind(items.EDIT, lambda ref, asked: located(to.items.edit(ref, bases.completed(asked))))
    bind(
        items.RETRACT,
        lambda ref, asked: to.items.retract(
            ref, archive=asked.archive, trash=asked.trash, others=asked.others
        ),
    )
    bind(work.RETRACT_ALL, to.items.retract_all)
    router.bind_any(pages.MERGE, merge, whole=True)
    bind(comments.DECLINE, to.editing.decline)
    bind(readers.CHANGE_READERS, to.readers.change)
    bind(pages.CUT, lambda ref, asked: located(to.editing.cut(ref, asked)))
    bind(shelf.FROM_TEMPLATE, lambda ref, asked: located(to.templates.publish(ref, asked)))
    bind(pages.CHANGES, changes)
    bind(pages.DROP_HISTORY, to.items.old_versions.drop)
    bind(comments.COMMENT, to.items.comment)
    bind(remarks.ADD_COMMENT, lambda ref, asked: located(to.remarks.comment(ref, asked)))
    bind(remarks.RATE, lambda ref, asked: to.remarks.rate(ref, asked.value, asked.shown))
    bind(remarks.UNRATE, lambda ref: to.remarks.rate(ref, None))
    bind(remarks.TAG, to.remarks.tag)
    bind(remarks.SHARE, to.referrals.share)


def _shelf(router: Router, to: Services) -> None:
    async def listed(found: Awaitable[list[shelf.Shelved]]) -> shelf.ShelvedItems:
        return shelf.ShelvedItems(tuple(await found))

    bind = router.bind
    bind(shelf.PINNED, lambda circle: listed(to.shelf.pinned(circle)))
    bind(shelf.PIN, lambda ref: to.shelf.pin(ref, wanted=True))
    bind(shelf.UNPIN, lambda ref: to.shelf.pin(ref, wanted=False))
    bind(shelf.TEMPLATES, lambda circle: listed(to.shelf.templates(circle)))
    bind(shelf.SET_TEMPLATE, lambda ref: to.shelf.pin(ref, wanted=True, among=TEMPLATES))
    bind(shelf.UNSET_TEMPLATE, lambda ref: to.shelf.pin(ref, wanted=False, among=TEMPLATES))
    bind(shelf.FAVOURITES, lambda: listed(to.shelf.favourites()))
    bind(shelf.SET_FAVOURITE, lambda ref: to.shelf.star(ref, wanted=True))
    bind(shelf.UNSET_FAVOURITE, lambda ref: to.shelf.star(ref, wanted=False))


def _signing(router: Router, to: Services) -> None:
    bind = router.bind
    bind(sign_offs.TO_READ, to.sign_offs.to_read)
    bind(sign_offs.RECORD, to.sign_offs.record)
    bind(sign_offs.ASK, to.sign_offs.ask)
    bind(sign_offs.REMIND, to.sign_offs.remind)
    bind(sign_offs.END_REQUEST, to.sign_offs.end)
    bind(sign_offs.TO_SIGN, to.sign_offs.to_sign)
    bind(sign_offs.NOTE_SHOWN, to.sign_offs.note_shown)
    bind(sign_offs.SIGN, to.sign_offs.sign)
    bind(sign_offs.APPROVE, to.sign_offs.approve)
    bind(sign_offs.CHANGES_SINCE, to.sign_offs.changes)
    bind(sign_offs.TABLE, to.sign_offs.table)
    bind(sign_offs.PROOF, to.sign_offs.proof)


def _finding(router: Router, to: Services) -> None:
    bind = router.bind
    bind(collections.TREE, to.collections.tree)
    bind(collections.MOVE, to.collections.move)
    bind(summaries.ITEMS, to.items.listed)
    bind(bookmarks.BOOKMARKS, to.items.bookmarks)
    bind(drafts.DRAFTS, to.drafts.listed)
    bind(drafts.DISCARD_DRAFT, to.drafts.discard)
    bind(items.TAGS, lambda asked: to.items.tags(author=asked.author, limit=asked.limit))
    bind(query.QUERY, to.query.query)
    router.bind_any(discovering.WHO, to.discovering.who, whole=False)
    bind(discovering.RELATED, lambda ref, asked: to.discovering.related(ref, limit=asked.limit))
    bind(
        news.NEWS,
        lambda asked: to.news.news(
            limit=asked.limit, bundled=asked.bundle, circle=asked.circle, seen=asked.seen
        ),
    )
    bind(
        news.FOLLOW_NEWS,
        lambda asked: to.news.follow(limit=asked.limit, bundled=asked.bundle, circle=asked.circle),
    )
    bind(news.MARK_SEEN, lambda asked: to.news.seen(asked.upto, asked.circle))
    bind(news.WATCH, to.news.watch)
    bind(news.WATCHES, to.news.watches)
    bind(news.SAVE_WATCH, to.news.save)
    bind(news.REMOVE_WATCH, to.news.remove)
    bind(news.BEGIN_WATCHING, to.watching.begin)
    bind(news.END_WATCHING, to.watching.end)


def _transfer(router: Router, to: Services) -> None:
    async def import_paths(
        asked: work.ImportRequest,
    ) -> AsyncGenerator[work.Progress | work.ImportSummary, None]:
        async with aclosing(to.work.import_paths(asked)) as events:
            async for event in events:
                if isinstance(event, work.ImportSummary) and not event.dry_run:
                    groups = await to.deliveries.undelivered()
                    waiting = tuple(group for group in groups if group.audience in event.by_audience)
                    yield replace(event, undelivered=waiting)
                else:
                    yield event

    bind = router.bind
    bind(work.IMPORT, import_paths)
    bind(work.VERIFY, to.work.verify)
    bind(folders.FOLDERS, to.folders.listed)
    bind(folders.FOLLOW, to.folders.follow)
    bind(folders.UNFOLLOW, lambda asked: to.folders.unfollow(asked.path))
    bind(exporting.EXPORT_MARKDOWN, to.exports.markdown)
    bind(exporting.EXPORT_SITE, to.exports.site)
    bind(exporting.EXPORT_BUNDLE, to.exports.bundle)
    bind(feeds.FEEDS, to.feeds.feeds)
    bind(feeds.ADD_FEED, to.feeds.add)
    bind(feeds.FEEDS_AS_OPML, to.feeds.exported)
    bind(feeds.REFRESH_FEEDS, to.feeds.refresh)
    bind(feeds.DOWNLOAD, to.feeds.download)
    bind(feeds.REMOVE_FEED, lambda ref, asked: to.feeds.remove(ref, entries=asked.entries))
    bind(feeds.EXPORT_FEED, to.own_feeds.export)
    bind(feeds.SERVED_FEEDS, to.own_feeds.served)
    bind(feeds.SERVE_FEED, to.own_feeds.serve)
    bind(feeds.STOP_FEED, lambda ref: to.own_feeds.stop(number_of("a served feed", ref)))


def _people(router: Router, to: Services) -> None:
    bind = router.bind
    bind(people.PEOPLE, to.people.people)
    bind(people.PERSON, to.people.person)
    bind(people.READABLE, to.people.readable)
    bind(readers.MAKE_PRIVATE, to.notebook.make_private)
    bind(people.TRUST, lambda ref, asked: to.people.trust(ref, petname=asked.petname))
    bind(people.UNTRUST, to.people.untrust)
    bind(people.BLOCK, to.people.block)
    bind(people.UNBLOCK, to.people.unblock)
    bind(people.VOUCH, lambda ref, asked: to.people.vouch(ref, withdraw=asked.withdraw))
    bind(circles.CIRCLES, to.circles.circles)
    bind(circles.CIRCLE, to.circles.circle)
    bind(circles.NEW_CIRCLE, to.circles.new)
    bind(circles.ADD_TO_CIRCLE, to.circles.add)
    bind(circles.REMOVE_FROM_CIRCLE, to.circles.remove)
    bind(circles.NAME_ADMINS, to.circles.admin)
    bind(roles.SET_ROLE, to.roles.set_role)
    bind(circles.END_LINKS, to.circles.unlink)
    bind(circles.ACCEPT_IN_CIRCLE, to.circles.accept)
    bind(circles.DELETE_CIRCLE, to.circles.delete)
    bind(circles.LEAVE_CIRCLE, to.circles.leave)
    bind(circles.JOIN_CIRCLE, to.circles.join)
    bind(circles.CONTINUE_CIRCLE, to.circles.continue_)


def _network(router: Router, to: Services) -> None:
    bind = router.bind
    bind(people.PEERS, to.peers.peers)
    bind(people.PEER, to.peers.peer)
    # A user who interrupts `pkn connect` wants the dialling to end.
    router.bind_any(people.CONNECT, to.peers.connect, whole=False)
    bind(devices.DEVICES, to.devices.devices)
    bind(devices.INVITE_DEVICE, to.device_invitations.invite_device)
    bind(devices.DUPLICATES, to.duplicates.duplicates)
    bind(devices.RENAME_DEVICE, lambda ref, asked: to.devices.rename_device(ref, asked.name))
    bind(device_removal.REMOVE_DEVICE, to.device_removal.remove_device)
    bind(invitations.INVITATIONS, to.invitations.invitations)
    bind(invitations.INVITE, to.invitations.invite)
    bind(invitations.REMOVE_INVITATION, lambda ref: to.invitations.remove(number_of("an invitation", ref)))
    bind(invitations.JOINS, to.joins.joins)
    bind(invitations.JOIN, to.mailboxes.join)
    bind(mailboxes.MAILBOX, to.mailboxes.mailbox)
    bind(mailboxes.USE_MAILBOX, to.mailboxes.use)
    bind(mailboxes.STOP_MAILBOX, to.mailboxes.stop)
    bind(mailboxes.END_MAILBOX, to.mailboxes.end)
    bind(invitations.GIVE_UP_JOIN, lambda ref: to.joins.give_up(number_of("an invitation", ref)))


def _seconds(wait: items.Wait | items.ShowOptions) -> float:
    return wait.timeout_ms / 1000
