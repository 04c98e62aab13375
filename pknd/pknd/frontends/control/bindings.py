"""The binding of each route of the control API to the service that answers it."""

import asyncio
import os
from collections.abc import AsyncGenerator, Awaitable
from contextlib import aclosing
from dataclasses import replace

from aiohttp import web
from cachetools import FIFOCache

from pkn_protocol.control import (
    assistants,
    backups,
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
    looking,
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
    selections,
    shelf,
    sign_offs,
    status,
    summaries,
    titles,
    visibility,
    work,
)
from pkn_protocol.control.items import EditRequest, ItemDetail
from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.search.typed_query import read_query
from pknd.base.log import LogHistory
from pknd.formats.capture.syntax.comments import without_comments
from pknd.frontends.block_plan import plan_block
from pknd.frontends.control.contents import read_byte_range, send_content
from pknd.frontends.control.requests import parse_number_ref, read_arguments
from pknd.frontends.control.router import Router
from pknd.frontends.services import Services
from pknd.items.reading.org_notes import with_text_as_markdown
from pknd.items.reading.shelf import TEMPLATES_FOLDER

_MAX_CACHED_EDIT_BASES = 1_000


class EditBases:
    """Cache of which versions were merged into each text that a client has read.

    An edit request should list these versions in its field `shown`. Some clients omit `shown`, and name only
    one version, in `base`. Without this cache, the other versions would remain current beside the edit. They
    would then bring back the lines that the user changed or deleted.
    """

    def __init__(self) -> None:
        self._merged_versions_by_base: FIFOCache[str, tuple[str, ...]] = FIFOCache(_MAX_CACHED_EDIT_BASES)

    def remember(self, detail: ItemDetail) -> None:
        """Remember which versions were merged into an item's text, when the item is sent to a client."""
        self._merged_versions_by_base.pop(detail.id, None)
        # A newer version may have come while an editor was open on this one.
        if len(detail.shown) > 1 and detail.shown[0] == detail.id:
            self._merged_versions_by_base[detail.id] = detail.shown

    def fill_in_shown(self, request: EditRequest) -> EditRequest:
        """Add the remembered versions to an edit request that has no `shown`."""
        return replace(
            request, shown=request.shown or self._merged_versions_by_base.get(request.base or "", ())
        )


def bind_all_routes(router: Router, services: Services) -> None:
    """Bind every route of the control API."""
    for bind_group in (
        _bind_daemon_routes,
        _bind_item_routes,
        _bind_pin_favourite_routes,
        _bind_sign_off_routes,
        _bind_search_news_routes,
        _bind_import_export_routes,
        _bind_people_routes,
        _bind_network_routes,
        _bind_assistant_routes,
    ):
        bind_group(router, services)


def _bind_daemon_routes(router: Router, services: Services) -> None:
    async def alerts() -> status.Alerts:
        return status.Alerts(await services.status.alerts(thorough=True))

    async def recovery_words(request: status.RecoveryWordsRequest) -> status.RecoveryWords:
        if request.confirm:
            await services.items.identity.remove_author_secret()
            return status.RecoveryWords(None, True, await services.items.identity.are_recovery_words_unseen())
        return status.RecoveryWords(await services.items.identity.recovery_words(), False)

    async def open_browser(request: status.BrowserRequest) -> status.BrowserAddress:
        target = "/"
        if request.item is not None:
            item = await services.items.service.show(request.item, fetch=False, timeout_s=0)
            target = f"/items/{item.item}"
        return status.BrowserAddress(await services.browser.open(target, any_account=request.any_account))

    async def open_invitation(request: invitations.OfferRequest) -> status.BrowserAddress:
        return status.BrowserAddress(await services.browser.open_join_form(request.invitation))

    async def close_browser() -> status.BrowserAddress:
        await services.browser.stop_and_sign_out()
        return status.BrowserAddress(None)

    async def unpair(number: str) -> phones.Phone:
        return await services.phones.unpair(parse_number_ref("a paired browser", number))

    async def shut_down() -> status.Stopping:
        try:
            network = services.network
            undelivered = await network.deliveries.drain_before_shutdown()
            warnings = (
                *await network.revocations.drain_before_shutdown(),
                *network.mailboxes.list_problems(),
            )
            return status.Stopping(True, os.getpid(), undelivered, warnings)
        finally:
            services.stop()

    bind = router.bind
    bind(status.STATUS, services.status.status)
    bind(status.ALERTS, alerts)
    bind(status.IDENTITY, services.items.identity.identity)
    bind(status.RECOVERY_WORDS, recovery_words)
    bind(backups.CHECK_WORDS, services.safety.check_words)
    bind(backups.REREAD_BACKUPS, services.safety.reread)
    bind(backups.RESTORE_NOTE, services.import_export.backup_notes.restore_note)
    bind(status.LOG, lambda request: LogHistory().entries(lines=request.lines, follow=request.follow))
    bind(status.SETTINGS, services.social.settings.settings)
    bind(status.SETTING, services.social.settings.setting)
    bind(status.SET_SETTING, lambda key, request: services.social.settings.set(key, request.value))
    bind(status.UNSET_SETTING, services.social.settings.unset)
    bind(status.OPEN_BROWSER, open_browser)
    bind(invitations.OPEN_INVITATION, open_invitation)
    bind(status.CLOSE_BROWSER, close_browser)
    bind(phones.PHONES, services.phones.phones)
    bind(phones.PAIR_PHONE, services.phones.pair)
    bind(phones.UNPAIR_PHONE, unpair)
    router.bind_untyped(status.SHUT_DOWN, shut_down, shielded=False)
    bind(review.REVIEW, services.review.review)
    bind(review.RESUME, lambda request: services.review.resume(request.digest))


def _bind_item_routes(router: Router, services: Services) -> None:
    bases = EditBases()

    async def show(ref: str, request: items.ShowOptions) -> items.ItemDetail:
        reader = services.items.assistant_reader
        sees_all = request.private_items is PrivateItems.ALL
        if request.trash and sees_all:
            ref = await services.items.service.resolve_trashed_title(ref)
        detail = await services.items.service.show(
            await reader.resolve(ref, request.private_items),
            fetch=request.fetch,
            timeout_s=_timeout_seconds(request),
            hidden=request.hidden,
            related=sees_all,
            page=request.page,
        )
        if not (sees_all and request.hidden):
            detail = replace(detail, properties=())
        if not sees_all:
            detail = await reader.without_private(detail, request.private_items, request.page)
        bases.remember(detail)
        if readership := await services.network.readership.of_item(detail):
            stages = await services.network.deliveries.stages_of_page(detail)
            file_stage = stages.text if detail.kind == "file" else stages.files
            detail = replace(detail, readership=readership, file_stage=file_stage)
        quotes = services.items.remarks.quotes
        detail = await quotes.locate_quotes(detail)
        if request.markdown:
            detail = await with_text_as_markdown(detail, quotes.renderer, services.items.service.memo)
        if request.hidden:
            return detail
        comments = (replace(comment, text=without_comments(comment.text)) for comment in detail.comments)
        visible_comments = await asyncio.to_thread(lambda: tuple(comments)) if detail.comments else ()
        return replace(detail, comments=visible_comments, hidden_comments=(), comments_before_trash=())

    async def send_payload(request: web.Request) -> web.StreamResponse:
        ref, wait_options = await read_arguments(items.PAYLOAD, request)
        first_byte, last_byte = read_byte_range(request)
        content = await services.items.service.payload(
            ref,
            timeout_s=_timeout_seconds(wait_options),
            first=first_byte,
            last=last_byte,
            hidden=True,
            is_download=True,
        )
        return await send_content(request, content)

    def merge(ref: str, wait: items.Wait, request: pages.MergeRequest) -> Awaitable[pages.Merged]:
        return services.items.editing.merge(ref, request, timeout_s=_timeout_seconds(wait))

    def changes(ref: str, request: pages.Comparison) -> Awaitable[pages.Changes]:
        return services.items.editing.compare_versions(
            ref, request.before, request.after, timeout_s=_timeout_seconds(request), fetch=request.fetch
        )

    async def with_undelivered[Written: (items.Published, remarks.Remark)](
        writing: Awaitable[Written],
    ) -> Written:
        """Await a write, and add to its result the delivery status of the record that was written."""
        written = await writing
        return replace(written, undelivered=await services.network.deliveries.status_of_record(written.id))

    async def retract(ref: str, request: items.RetractOptions) -> items.Retracted:
        result = await services.items.service.deleting.delete_one(ref, request)
        return await services.network.readership.add_holders(result)

    async def retract_all(
        request: work.RetractRequest,
    ) -> AsyncGenerator[work.Progress | work.RetractSummary]:
        async with aclosing(services.import_export.selections.retract(request)) as events:
            async for event in events:
                if isinstance(event, work.RetractSummary):
                    yield await services.network.readership.add_holders(event)
                else:
                    yield event

    def publish(request: items.PublishRequest) -> Awaitable[items.Published]:
        return with_undelivered(services.items.service.publish(request))

    bind = router.bind
    bind(items.PUBLISH, publish)
    bind(items.ITEM, show)
    router.add_handler(items.PAYLOAD, send_payload)
    bind(items.FETCH, lambda ref, wait: services.items.service.fetch(ref, timeout_s=_timeout_seconds(wait)))
    bind(items.HISTORY, lambda ref, request: services.items.service.history(ref, request.page))
    bind(
        items.EDIT,
        lambda ref, request: with_undelivered(services.items.service.edit(ref, bases.fill_in_shown(request))),
    )
    bind(items.RETRACT, retract)
    bind(work.RETRACT_ALL, retract_all)
    router.bind_untyped(pages.MERGE, merge, shielded=True)
    bind(comments.DECLINE, services.items.editing.decline)
    bind(readers.CHANGE_READERS, services.items.audience_changer.change)
    bind(readers.RESTORE, services.items.restorer.restore)
    bind(pages.CUT, lambda ref, request: with_undelivered(services.items.editing.cut(ref, request)))
    bind(
        shelf.FROM_TEMPLATE,
        lambda ref, request: with_undelivered(services.items.templates.publish(ref, request)),
    )
    bind(pages.CHANGES, changes)
    bind(pages.DROP_HISTORY, services.items.service.old_versions.drop)
    bind(pages.PLAN_DROP, services.items.service.old_versions.preview_drop)
    bind(comments.COMMENT, services.items.service.show_comment)
    bind(
        remarks.ADD_COMMENT,
        lambda ref, request: with_undelivered(services.items.remarks.comment(ref, request)),
    )
    bind(enclosures.PREVIEW_ENCLOSURE, services.search.note_answers.preview)
    bind(
        enclosures.ENCLOSE,
        lambda ref, request: with_undelivered(services.search.note_answers.send(ref, request)),
    )
    bind(
        enclosures.INTRODUCE,
        lambda ref, request: with_undelivered(services.search.introductions.introduce(ref, request)),
    )
    bind(remarks.RATE, lambda ref, request: services.items.remarks.rate(ref, request.value, request.shown))
    bind(remarks.UNRATE, lambda ref: services.items.remarks.rate(ref, None))
    bind(remarks.TAG, services.items.tagger.change)
    bind(recognition.AGAIN, services.items.recognition.recognise_again)
    bind(recognition.CORRECT, services.items.corrections.correct)
    bind(remarks.SHARE, lambda ref, request: with_undelivered(services.search.referrals.share(ref, request)))
    bind(questions.QUESTIONS, services.search.questions.list_questions)
    bind(questions.CLOSE, services.search.questions.close)
    bind(questions.REOPEN, services.search.questions.reopen)
    bind(questions.SKIP, services.search.questions.skip)
    bind(questions.UNSKIP, lambda ref: services.search.questions.skip(ref, is_skipped=False))
    bind(
        questions.KEEP,
        lambda ref, request: with_undelivered(services.search.kept_notes.keep_note(ref, request)),
    )


def _bind_pin_favourite_routes(router: Router, services: Services) -> None:
    """Bind the routes of pinned pages, templates and favourites."""

    async def as_reply(listing: Awaitable[list[shelf.Shelved]]) -> shelf.ShelvedItems:
        return shelf.ShelvedItems(tuple(await listing))

    bind = router.bind
    bind(shelf.PINNED, lambda circle: as_reply(services.items.shelf.pinned(circle)))
    bind(shelf.PIN, lambda ref: services.items.shelf.set_pinned(ref, enabled=True))
    bind(shelf.UNPIN, lambda ref: services.items.shelf.set_pinned(ref, enabled=False))
    bind(shelf.TEMPLATES, lambda circle: as_reply(services.items.shelf.templates(circle)))
    bind(
        shelf.SET_TEMPLATE,
        lambda ref: services.items.shelf.set_pinned(ref, enabled=True, mark_folder=TEMPLATES_FOLDER),
    )
    bind(
        shelf.UNSET_TEMPLATE,
        lambda ref: services.items.shelf.set_pinned(ref, enabled=False, mark_folder=TEMPLATES_FOLDER),
    )
    bind(shelf.FAVOURITES, lambda: as_reply(services.items.shelf.favourites()))
    bind(shelf.SET_FAVOURITE, lambda ref: services.items.shelf.set_favourite(ref, enabled=True))
    bind(shelf.UNSET_FAVOURITE, lambda ref: services.items.shelf.set_favourite(ref, enabled=False))


def _bind_sign_off_routes(router: Router, services: Services) -> None:
    bind = router.bind
    bind(sign_offs.TO_READ, services.items.sign_offs.inbox_requests)
    bind(sign_offs.RECORD, services.items.sign_offs.report)
    bind(sign_offs.ASK, services.items.sign_offs.ask_to_read)
    bind(sign_offs.REMIND, services.items.sign_offs.remind)
    bind(sign_offs.END_REQUEST, services.items.sign_offs.end_request)
    bind(sign_offs.TO_SIGN, services.items.sign_offs.find_text_to_sign)
    bind(sign_offs.NOTE_SHOWN, services.items.sign_offs.mark_read)
    bind(sign_offs.SIGN, services.items.sign_offs.sign)
    bind(sign_offs.APPROVE, services.items.sign_offs.approve)
    bind(sign_offs.CHANGES_SINCE, services.items.sign_offs.changes_since_signed)
    bind(sign_offs.TABLE, services.items.sign_offs.export_table)
    bind(sign_offs.PROOF, services.items.sign_offs.export_proof)


def _bind_search_news_routes(router: Router, services: Services) -> None:
    """Bind the routes that list, search and watch items, and the routes of folder trees, drafts and news."""

    async def begin_watching(request: news.WatchedRequest) -> news.Watched:
        if request.item:
            item = await services.search.copies.resolve_title(request.item)
            await services.search.copies.open_item(item)
        return await services.search.watch_list.start_watching(request)

    bind = router.bind
    bind(collections.TREE, services.items.collections.tree)
    bind(collections.MOVE, services.items.collections.move)
    bind(summaries.ITEMS, services.items.service.list_items)
    bind(bookmarks.BOOKMARKS, services.items.service.bookmarks)
    bind(drafts.DRAFTS, services.items.drafts.list_all)
    bind(drafts.DISCARD_DRAFT, services.items.drafts.discard)
    bind(items.TAGS, lambda request: services.items.service.tags(author=request.author, limit=request.limit))
    bind(titles.TITLES, services.items.service.titles)
    bind(query.QUERY, services.search.queries.query)
    bind(query.SPAN, services.search.spans.read)
    bind(query.PLACE, services.search.spans.place)

    async def find_experts(request: discovering.WhoRequest) -> discovering.Experts:
        experts = await services.search.expert_search.find_experts(request)
        team = None if request.question else read_query(request.query).required("team")
        queries = services.search.queries
        recipients = queries.choose_recipients(queries.default_scope, team)
        names = recipients.likely_recipient_names(request.query)
        return replace(experts, query_would_ask=names, askable=recipients.askable_audiences())

    router.bind_untyped(discovering.WHO, find_experts, shielded=False)
    router.bind_untyped(
        discovering.SOLVED_LIKE, services.search.expert_search.find_similar_solved, shielded=False
    )
    bind(meaning.OFFER_MODEL, services.search.model_offers.take_offer)
    bind(
        discovering.RELATED,
        lambda ref, request: services.search.expert_search.find_related(
            ref, limit=request.limit, private_items=request.private_items
        ),
    )
    bind(
        news.NEWS,
        lambda request: services.search.news.news(
            limit=request.limit,
            bundled=request.bundle,
            circle=request.circle,
            seen=request.seen,
            private_items=request.private_items,
        ),
    )
    bind(
        news.FOLLOW_NEWS,
        lambda request: services.search.news.follow(
            limit=request.limit,
            bundled=request.bundle,
            circle=request.circle,
            private_items=request.private_items,
        ),
    )
    bind(
        news.MARK_SEEN,
        lambda request: services.search.news.mark_seen(
            request.upto, request.circle, request.entries, request.searches_upto
        ),
    )
    bind(news.WATCH, services.search.news.stream_matches)
    bind(news.WATCHES, services.search.news.list_watches)
    bind(news.SAVE_WATCH, services.search.news.save_search)
    bind(news.REMOVE_WATCH, services.search.news.remove_search)
    bind(looking.KEEP_LOOKING, services.search.ongoing_searches.begin)
    bind(looking.OPEN_SEARCH, services.search.ongoing_searches.open)
    bind(looking.STOP_LOOKING, services.search.ongoing_searches.erase)
    bind(news.BEGIN_WATCHING, begin_watching)
    bind(news.END_WATCHING, services.search.watch_list.stop_watching)


def _bind_import_export_routes(router: Router, services: Services) -> None:
    """Bind the routes of imports, exports, followed folders and feeds."""

    async def import_paths(
        request: work.ImportRequest,
    ) -> AsyncGenerator[work.Progress | work.ImportSummary]:
        async with aclosing(services.import_export.work.import_paths(request)) as events:
            async for event in events:
                if isinstance(event, work.ImportSummary) and not event.dry_run:
                    groups = await services.network.deliveries.undelivered()
                    undelivered = tuple(group for group in groups if group.audience in event.by_audience)
                    yield replace(event, undelivered=undelivered)
                else:
                    yield event

    bind = router.bind
    bind(work.IMPORT, import_paths)
    bind(work.VERIFY, services.import_export.work.verify)
    bind(folders.FOLDERS, services.import_export.folders.list_folders)
    bind(folders.ITEM_FILE, services.import_export.item_files.find)
    bind(folders.IMPORT_ITEM_FILE, services.import_export.item_files.import_now)
    bind(folders.FOLLOW, services.import_export.folders.follow)
    bind(folders.PRUNE, services.import_export.folders.prune)
    bind(folders.SHARE_KEPT, services.import_export.folders.share_kept)
    bind(folders.UNFOLLOW, lambda request: services.import_export.folders.unfollow(request.path))
    bind(exporting.EXPORT_MARKDOWN, services.import_export.exports.export_markdown)
    bind(exporting.EXPORT_SITE, services.import_export.exports.export_site)
    bind(exporting.EXPORT_BUNDLE, services.import_export.exports.export_bundle)
    bind(feeds.FEEDS, services.import_export.feeds.list_feeds)
    bind(feeds.ENTRIES, services.import_export.feeds.list_entries)
    bind(feeds.MARK_ENTRIES, services.import_export.feeds.mark_seen)
    bind(feeds.ADD_FEED, services.import_export.feeds.add)
    bind(feeds.FEEDS_AS_OPML, services.import_export.feeds.export_opml)
    bind(feeds.REFRESH_FEEDS, services.import_export.feeds.refresh)
    bind(feeds.DOWNLOAD, services.import_export.feeds.download)
    bind(
        feeds.REMOVE_FEED,
        lambda ref, request: services.import_export.feeds.remove(ref, entries=request.entries),
    )
    bind(feeds.EXPORT_FEED, services.import_export.own_feeds.export)
    bind(feeds.SERVED_FEEDS, services.import_export.own_feeds.list_served)
    bind(feeds.SERVE_FEED, services.import_export.own_feeds.serve)
    bind(
        feeds.STOP_FEED,
        lambda ref: services.import_export.own_feeds.stop(parse_number_ref("a served feed", ref)),
    )


def _bind_people_routes(router: Router, services: Services) -> None:
    bind = router.bind
    bind(people.PEOPLE, services.social.people.people)
    bind(people.PERSON, services.social.people.person)
    bind(people.READABLE, services.social.people.summarise_readable)
    bind(readers.FOLDER_READERS, services.import_export.folder_readers.change)
    bind(selections.CHANGE_SELECTION, services.import_export.selections.change)
    bind(selections.RESTORE_SELECTION, services.import_export.selections.restore)
    bind(selections.RENAME_TAG, services.import_export.selections.rename_tag)
    bind(readers.MAKE_PRIVATE, services.items.trusted_notes.make_private)
    bind(
        people.TRUST,
        lambda ref, request: services.social.people.trust(
            ref, petname=request.petname, replaces=request.replaces
        ),
    )
    bind(people.UNTRUST, services.social.people.untrust)
    bind(people.BLOCK_PLAN, lambda ref: plan_block(services, ref))
    bind(people.BLOCK, services.social.people.block)
    bind(people.UNBLOCK, services.social.people.unblock)
    bind(people.VOUCH, lambda ref, request: services.social.people.vouch(ref, withdraw=request.withdraw))
    bind(circles.CIRCLES, services.social.circles.circles)
    bind(circles.CIRCLE, services.social.circles.circle)
    bind(circles.NEW_CIRCLE, services.social.circles.create)
    bind(circles.ADD_TO_CIRCLE, services.social.circles.add)
    bind(circles.RENAME_CIRCLE, services.social.circles.rename)
    bind(circles.REMOVE_FROM_CIRCLE, services.social.circles.remove)
    bind(circles.NAME_ADMINS, services.social.circles.promote)
    bind(roles.SET_ROLE, services.social.roles.set_role)
    bind(circles.ADMIT_GUESTS, services.social.circles.admit_guests)
    bind(circles.REFUSE_GUESTS, services.social.circles.refuse_guests)
    bind(circles.END_LINKS, services.social.circles.revoke_links)
    bind(circles.ACCEPT_IN_CIRCLE, services.social.circles.accept_pending)
    bind(circles.DELETE_CIRCLE, services.social.circles.delete)
    bind(circles.LEAVE_CIRCLE, services.social.circles.leave)
    bind(circles.SET_SEARCHES, services.social.circles.set_searches)
    bind(circles.SET_FRIENDS, services.social.circles.set_friends)
    bind(circles.JOIN_CIRCLE, services.social.circles.join)
    bind(circles.CONTINUE_CIRCLE, services.social.circles.continue_circle)


def _bind_network_routes(router: Router, services: Services) -> None:
    bind = router.bind
    bind(people.PEERS, services.network.peer_list.list_peers)
    bind(people.NETWORK, services.network.peer_list.network_status)
    bind(visibility.VISIBILITY, services.network.discoverability.describe)
    bind(visibility.SET_VISIBILITY, services.network.discoverability.choose)
    bind(people.PEER, services.network.peer_list.find_peer)
    # A user who interrupts `pkn connect` wants the dialling to end.
    router.bind_untyped(people.CONNECT, services.network.peer_list.connect, shielded=False)
    bind(devices.DEVICES, services.network.devices.devices)
    bind(devices.INVITE_DEVICE, services.network.device_invitations.invite_device)
    bind(devices.DUPLICATES, services.items.duplicates.find_duplicates)
    bind(
        devices.RENAME_DEVICE, lambda ref, request: services.network.devices.rename_device(ref, request.name)
    )
    bind(device_removal.REMOVE_DEVICE, services.network.device_removal.remove_device)
    bind(device_removal.REVIEW_DEVICE, services.network.device_reviews.review)
    bind(invitations.INVITATIONS, services.network.invitations.list_invitations)
    bind(invitations.INVITE, services.network.invitations.invite)
    bind(invitations.CHECK_INVITE, services.network.invitations.check)
    bind(
        invitations.REMOVE_INVITATION,
        lambda ref: services.network.invitations.remove(parse_number_ref("an invitation", ref)),
    )
    bind(invitations.JOINS, services.network.joins.list_joins)
    bind(invitations.JOIN, services.mailboxes.join)
    bind(mailboxes.MAILBOX, services.mailboxes.mailbox)
    bind(mailboxes.USE_MAILBOX, services.mailboxes.use)
    bind(mailboxes.STOP_MAILBOX, services.mailboxes.stop)
    bind(mailboxes.END_MAILBOX, services.mailboxes.end)
    bind(mailboxes.DECIDE_GUEST, services.mailboxes.decide_guest)
    bind(deliveries.DELIVER, services.network.deliveries.flush_and_count)
    bind(
        invitations.GIVE_UP_JOIN,
        lambda ref: services.network.joins.give_up(parse_number_ref("an invitation", ref)),
    )


def _bind_assistant_routes(router: Router, services: Services) -> None:
    bind = router.bind
    bind(assistants.AUTHORSHIP, services.items.assistant_reader.judge_authorship)
    bind(assistants.WEB_ADDRESS, services.browser.address)
    bind(assistants.SECTIONS, services.search.outlines.read)
    bind(assistants.PICTURE, services.items.assistant_reader.picture)
    bind(assistants.WRITE_NOTE, services.items.assistant_notes.write)
    bind(assistants.LEAVE_DRAFT, services.items.assistant_drafts.leave)


def _timeout_seconds(wait: items.Wait | items.ShowOptions) -> float:
    return wait.timeout_ms / 1000
