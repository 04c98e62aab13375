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
    deliveries,
    device_removal,
    devices,
    discovering,
    drafts,
    enclosures,
    exporting,
    feeds,
    folders,
    invitations,
    items,
    mailboxes,
    meaning,
    news,
    pages,
    people,
    phones,
    query,
    questions,
    readers,
    recognition,
    remarks,
    review,
    roles,
    shelf,
    sign_offs,
    status,
    summaries,
    titles,
    work,
)
from pkn_protocol.control.items import EditRequest, ItemDetail
from pknd.base.log import LogHistory
from pknd.faces.control.contents import byte_range, send_content
from pknd.faces.control.requests import number_of, read_arguments
from pknd.faces.control.router import Router
from pknd.faces.services import Services
from pknd.formats.capture.syntax.comments import without_comments
from pknd.library.reading.shelf import TEMPLATES_FOLDER

_MAX_REMEMBERED_BASES = 1_000
_Written = TypeVar("_Written", items.Published, remarks.Remark)


class EditBases:
    """Memory of the joined texts that clients got, for those that know `base` but not `shown`.

    Such a client names one version as the base of its edit. The others would stay beside the edit, and
    bring back the lines that the user changed or deleted.
    """

    def __init__(self) -> None:
        self._shown: FIFOCache[str, tuple[str, ...]] = FIFOCache(_MAX_REMEMBERED_BASES)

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
            await to.library.identity.remove_author_secret()
            return status.RecoveryWords(None, True)
        return status.RecoveryWords(await to.library.identity.recovery_words(), False)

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
            waiting = await to.network.deliveries.drain_before_shutdown()
            return status.Stopping(True, os.getpid(), waiting, tuple(to.network.mailboxes.list_problems()))
        finally:
            to.stop()

    bind = router.bind
    bind(status.STATUS, to.status.status)
    bind(status.ALERTS, alerts)
    bind(status.IDENTITY, to.library.identity.identity)
    bind(status.RECOVERY_WORDS, recovery_words)
    bind(status.LOG, lambda asked: LogHistory().entries(lines=asked.lines, follow=asked.follow))
    bind(status.SETTINGS, to.social.settings.settings)
    bind(status.SETTING, to.social.settings.setting)
    bind(status.SET_SETTING, lambda key, asked: to.social.settings.set(key, asked.value))
    bind(status.UNSET_SETTING, to.social.settings.unset)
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
        detail = await to.library.items.show(
            await to.library.items.resolve_trashed_title(ref) if asked.trash else ref,
            fetch=asked.fetch,
            timeout_s=_seconds(asked),
            hidden=asked.hidden,
            related=True,
            page=asked.page,
        )
        bases.note(detail)
        detail = await to.library.remarks.quotes.locate_quotes(detail)
        if asked.hidden:
            return detail
        comments = (replace(one, text=without_comments(one.text)) for one in detail.comments)
        shared = await asyncio.to_thread(lambda: tuple(comments)) if detail.comments else ()
        return replace(detail, comments=shared, hidden_comments=())

    async def payload(request: web.Request) -> web.StreamResponse:
        ref, wait = await read_arguments(items.PAYLOAD, request)
        first, last = byte_range(request)
        content = await to.library.items.payload(
            ref, timeout_s=_seconds(wait), first=first, last=last, hidden=True
        )
        return await send_content(request, content)

    def merge(ref: str, wait: items.Wait, asked: pages.MergeRequest) -> Awaitable[pages.Merged]:
        return to.library.editing.merge(ref, asked, timeout_s=_seconds(wait))

    def changes(ref: str, asked: pages.Comparison) -> Awaitable[pages.Changes]:
        return to.library.editing.compare_versions(ref, asked.before, asked.after, timeout_s=_seconds(asked))

    async def located(writing: Awaitable[_Written]) -> _Written:
        written = await writing
        return replace(written, undelivered=await to.network.deliveries.status_of_record(written.id))

    def publish(asked: items.PublishRequest) -> Awaitable[items.Published]:
        return located(to.library.items.publish(asked))

    bind = router.bind
    bind(items.PUBLISH, publish)
    bind(items.ITEM, show)
    router.handle(items.PAYLOAD, payload)
    bind(items.FETCH, lambda ref, wait: to.library.items.fetch(ref, timeout_s=_seconds(wait)))
    bind(items.HISTORY, lambda ref, asked: to.library.items.history(ref, asked.page))
    bind(items.EDIT, lambda ref, asked: located(to.library.items.edit(ref, bases.completed(asked))))
    bind(
        items.RETRACT,
        lambda ref, asked: to.library.items.retract(
            ref, archive=asked.archive, trash=asked.trash, others=asked.others
        ),
    )
    bind(work.RETRACT_ALL, to.library.items.retract_all)
    router.bind_any(pages.MERGE, merge, whole=True)
    bind(comments.DECLINE, to.library.editing.decline)
    bind(readers.CHANGE_READERS, to.library.audience_changer.change)
    bind(pages.CUT, lambda ref, asked: located(to.library.editing.cut(ref, asked)))
    bind(shelf.FROM_TEMPLATE, lambda ref, asked: located(to.library.templates.publish(ref, asked)))
    bind(pages.CHANGES, changes)
    bind(pages.DROP_HISTORY, to.library.items.old_versions.drop)
    bind(pages.PLAN_DROP, to.library.items.old_versions.preview_drop)
    bind(comments.COMMENT, to.library.items.show_comment)
    bind(remarks.ADD_COMMENT, lambda ref, asked: located(to.library.remarks.comment(ref, asked)))
    bind(enclosures.PREVIEW_ENCLOSURE, to.finding.note_answers.preview)
    bind(enclosures.ENCLOSE, lambda ref, asked: located(to.finding.note_answers.send(ref, asked)))
    bind(enclosures.INTRODUCE, lambda ref, asked: located(to.finding.introductions.introduce(ref, asked)))
    bind(remarks.RATE, lambda ref, asked: to.library.remarks.rate(ref, asked.value, asked.shown))
    bind(remarks.UNRATE, lambda ref: to.library.remarks.rate(ref, None))
    bind(remarks.TAG, to.library.remarks.tag)
    bind(recognition.AGAIN, to.library.recognition.recognise_again)
    bind(recognition.CORRECT, to.library.corrections.correct)
    bind(remarks.SHARE, to.finding.referrals.share)
    bind(questions.QUESTIONS, to.finding.questions.list_questions)
    bind(questions.CLOSE, to.finding.questions.close)
    bind(questions.REOPEN, to.finding.questions.reopen)
    bind(questions.SKIP, to.finding.questions.skip)
    bind(questions.UNSKIP, lambda ref: to.finding.questions.skip(ref, is_skipped=False))
    bind(questions.KEEP, lambda ref, asked: located(to.finding.kept_notes.keep_note(ref, asked)))


def _shelf(router: Router, to: Services) -> None:
    async def listed(found: Awaitable[list[shelf.Shelved]]) -> shelf.ShelvedItems:
        return shelf.ShelvedItems(tuple(await found))

    bind = router.bind
    bind(shelf.PINNED, lambda circle: listed(to.library.shelf.pinned(circle)))
    bind(shelf.PIN, lambda ref: to.library.shelf.set_pinned(ref, enabled=True))
    bind(shelf.UNPIN, lambda ref: to.library.shelf.set_pinned(ref, enabled=False))
    bind(shelf.TEMPLATES, lambda circle: listed(to.library.shelf.templates(circle)))
    bind(
        shelf.SET_TEMPLATE,
        lambda ref: to.library.shelf.set_pinned(ref, enabled=True, mark_folder=TEMPLATES_FOLDER),
    )
    bind(
        shelf.UNSET_TEMPLATE,
        lambda ref: to.library.shelf.set_pinned(ref, enabled=False, mark_folder=TEMPLATES_FOLDER),
    )
    bind(shelf.FAVOURITES, lambda: listed(to.library.shelf.favourites()))
    bind(shelf.SET_FAVOURITE, lambda ref: to.library.shelf.set_favourite(ref, enabled=True))
    bind(shelf.UNSET_FAVOURITE, lambda ref: to.library.shelf.set_favourite(ref, enabled=False))


def _signing(router: Router, to: Services) -> None:
    bind = router.bind
    bind(sign_offs.TO_READ, to.library.sign_offs.inbox_requests)
    bind(sign_offs.RECORD, to.library.sign_offs.report)
    bind(sign_offs.ASK, to.library.sign_offs.ask_to_read)
    bind(sign_offs.REMIND, to.library.sign_offs.remind)
    bind(sign_offs.END_REQUEST, to.library.sign_offs.end_request)
    bind(sign_offs.TO_SIGN, to.library.sign_offs.find_text_to_sign)
    bind(sign_offs.NOTE_SHOWN, to.library.sign_offs.mark_read)
    bind(sign_offs.SIGN, to.library.sign_offs.sign)
    bind(sign_offs.APPROVE, to.library.sign_offs.approve)
    bind(sign_offs.CHANGES_SINCE, to.library.sign_offs.changes_since_signed)
    bind(sign_offs.TABLE, to.library.sign_offs.export_table)
    bind(sign_offs.PROOF, to.library.sign_offs.export_proof)


def _finding(router: Router, to: Services) -> None:
    async def watch(asked: news.WatchedRequest) -> news.Watched:
        if asked.item:
            await to.finding.copies.open_item(asked.item)
        return await to.finding.watch_list.start_watching(asked)

    bind = router.bind
    bind(collections.TREE, to.library.collections.tree)
    bind(collections.MOVE, to.library.collections.move)
    bind(summaries.ITEMS, to.library.items.list_items)
    bind(bookmarks.BOOKMARKS, to.library.items.bookmarks)
    bind(drafts.DRAFTS, to.library.drafts.list_all)
    bind(drafts.DISCARD_DRAFT, to.library.drafts.discard)
    bind(items.TAGS, lambda asked: to.library.items.tags(author=asked.author, limit=asked.limit))
    bind(titles.TITLES, to.library.items.titles)
    bind(query.QUERY, to.finding.queries.query)
    router.bind_any(discovering.WHO, to.finding.expert_search.find_experts, whole=False)
    router.bind_any(discovering.SOLVED_LIKE, to.finding.expert_search.find_similar_solved, whole=False)
    bind(meaning.OFFER_MODEL, to.finding.model_offers.take_offer)
    bind(
        discovering.RELATED, lambda ref, asked: to.finding.expert_search.find_related(ref, limit=asked.limit)
    )
    bind(
        news.NEWS,
        lambda asked: to.finding.news.news(
            limit=asked.limit, bundled=asked.bundle, circle=asked.circle, seen=asked.seen
        ),
    )
    bind(
        news.FOLLOW_NEWS,
        lambda asked: to.finding.news.follow(limit=asked.limit, bundled=asked.bundle, circle=asked.circle),
    )
    bind(news.MARK_SEEN, lambda asked: to.finding.news.mark_seen(asked.upto, asked.circle, asked.entries))
    bind(news.WATCH, to.finding.news.stream_matches)
    bind(news.WATCHES, to.finding.news.list_watches)
    bind(news.SAVE_WATCH, to.finding.news.save_question)
    bind(news.REMOVE_WATCH, to.finding.news.remove_question)
    bind(news.BEGIN_WATCHING, watch)
    bind(news.END_WATCHING, to.finding.watch_list.stop_watching)


def _transfer(router: Router, to: Services) -> None:
    async def import_paths(
        asked: work.ImportRequest,
    ) -> AsyncGenerator[work.Progress | work.ImportSummary, None]:
        async with aclosing(to.transfer.work.import_paths(asked)) as events:
            async for event in events:
                if isinstance(event, work.ImportSummary) and not event.dry_run:
                    groups = await to.network.deliveries.undelivered()
                    waiting = tuple(group for group in groups if group.audience in event.by_audience)
                    yield replace(event, undelivered=waiting)
                else:
                    yield event

    bind = router.bind
    bind(work.IMPORT, import_paths)
    bind(work.VERIFY, to.transfer.work.verify)
    bind(folders.FOLDERS, to.transfer.folders.list_folders)
    bind(folders.FOLLOW, to.transfer.folders.follow)
    bind(folders.SHARE_KEPT, to.transfer.folders.share_kept)
    bind(folders.UNFOLLOW, lambda asked: to.transfer.folders.unfollow(asked.path))
    bind(exporting.EXPORT_MARKDOWN, to.transfer.exports.export_markdown)
    bind(exporting.EXPORT_SITE, to.transfer.exports.export_site)
    bind(exporting.EXPORT_BUNDLE, to.transfer.exports.export_bundle)
    bind(feeds.FEEDS, to.transfer.feeds.list_feeds)
    bind(feeds.ENTRIES, to.transfer.feeds.list_entries)
    bind(feeds.MARK_ENTRIES, to.transfer.feeds.mark_seen)
    bind(feeds.ADD_FEED, to.transfer.feeds.add)
    bind(feeds.FEEDS_AS_OPML, to.transfer.feeds.export_opml)
    bind(feeds.REFRESH_FEEDS, to.transfer.feeds.refresh)
    bind(feeds.DOWNLOAD, to.transfer.feeds.download)
    bind(feeds.REMOVE_FEED, lambda ref, asked: to.transfer.feeds.remove(ref, entries=asked.entries))
    bind(feeds.EXPORT_FEED, to.transfer.own_feeds.export)
    bind(feeds.SERVED_FEEDS, to.transfer.own_feeds.list_served)
    bind(feeds.SERVE_FEED, to.transfer.own_feeds.serve)
    bind(feeds.STOP_FEED, lambda ref: to.transfer.own_feeds.stop(number_of("a served feed", ref)))


def _people(router: Router, to: Services) -> None:
    bind = router.bind
    bind(people.PEOPLE, to.social.people.people)
    bind(people.PERSON, to.social.people.person)
    bind(people.READABLE, to.social.people.summarise_readable)
    bind(readers.MAKE_PRIVATE, to.library.trusted_notes.make_private)
    bind(people.TRUST, lambda ref, asked: to.social.people.trust(ref, petname=asked.petname))
    bind(people.UNTRUST, to.social.people.untrust)
    bind(people.BLOCK, to.social.people.block)
    bind(people.UNBLOCK, to.social.people.unblock)
    bind(people.VOUCH, lambda ref, asked: to.social.people.vouch(ref, withdraw=asked.withdraw))
    bind(circles.CIRCLES, to.social.circles.circles)
    bind(circles.CIRCLE, to.social.circles.circle)
    bind(circles.NEW_CIRCLE, to.social.circles.create)
    bind(circles.ADD_TO_CIRCLE, to.social.circles.add)
    bind(circles.REMOVE_FROM_CIRCLE, to.social.circles.remove)
    bind(circles.NAME_ADMINS, to.social.circles.promote)
    bind(roles.SET_ROLE, to.social.roles.set_role)
    bind(circles.END_LINKS, to.social.circles.revoke_links)
    bind(circles.ACCEPT_IN_CIRCLE, to.social.circles.accept_withheld)
    bind(circles.DELETE_CIRCLE, to.social.circles.delete)
    bind(circles.LEAVE_CIRCLE, to.social.circles.leave)
    bind(circles.SET_SEARCHES, to.social.circles.set_searches)
    bind(circles.JOIN_CIRCLE, to.social.circles.join)
    bind(circles.CONTINUE_CIRCLE, to.social.circles.continue_circle)


def _network(router: Router, to: Services) -> None:
    bind = router.bind
    bind(people.PEERS, to.network.directory.list_peers)
    bind(people.NETWORK, to.network.directory.network_status)
    bind(people.PEER, to.network.directory.find_peer)
    # A user who interrupts `pkn connect` wants the dialling to end.
    router.bind_any(people.CONNECT, to.network.directory.connect, whole=False)
    bind(devices.DEVICES, to.network.devices.devices)
    bind(devices.INVITE_DEVICE, to.network.device_invitations.invite_device)
    bind(devices.DUPLICATES, to.library.duplicates.find_duplicates)
    bind(devices.RENAME_DEVICE, lambda ref, asked: to.network.devices.rename_device(ref, asked.name))
    bind(device_removal.REMOVE_DEVICE, to.network.device_removal.remove_device)
    bind(invitations.INVITATIONS, to.network.invitations.list_invitations)
    bind(invitations.INVITE, to.network.invitations.invite)
    bind(
        invitations.REMOVE_INVITATION,
        lambda ref: to.network.invitations.remove(number_of("an invitation", ref)),
    )
    bind(invitations.JOINS, to.network.joins.list_joins)
    bind(invitations.JOIN, to.mailboxes.join)
    bind(mailboxes.MAILBOX, to.mailboxes.mailbox)
    bind(mailboxes.USE_MAILBOX, to.mailboxes.use)
    bind(mailboxes.STOP_MAILBOX, to.mailboxes.stop)
    bind(mailboxes.END_MAILBOX, to.mailboxes.end)
    bind(mailboxes.DECIDE_GUEST, to.mailboxes.decide)
    bind(deliveries.DELIVER, to.network.deliveries.flush_and_count)
    bind(invitations.GIVE_UP_JOIN, lambda ref: to.network.joins.give_up(number_of("an invitation", ref)))


def _seconds(wait: items.Wait | items.ShowOptions) -> float:
    return wait.timeout_ms / 1000
