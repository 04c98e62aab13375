"""Alerts for the items that an earlier release shared by mistake, which the clean-up steps have found.

An alert lasts until the user withdraws the item, or shares the item again on purpose.
"""

import os
import sqlite3
from collections.abc import Iterator
from enum import StrEnum, auto
from itertools import islice

from pkn_protocol.alerts import AlertKind
from pkn_protocol.amounts import count
from pkn_protocol.control.status import Alert
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pknd.formats.capture.fields.audience import determine_audience
from pknd.formats.capture.parsed_content import MAX_ANALYSED_BYTES
from pknd.formats.capture.syntax.hashtags import possible_hashtags
from pknd.items.contents.hidden_comments import restore_hidden_comments
from pknd.items.deleting.plans import has_other_authors
from pknd.social.trust.audiences import describe_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import CurrentView
from pknd.storage.environment import Environment
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.items.version_list import latest_versions_by
from pknd.storage.store.records.lookup import (
    StoredRecord,
    get_record,
)
from pknd.storage.store.settings import MISREAD_VERSIONS, SHARED_HIDDEN_COMMENTS, SHARED_STORE_MAILS
from pknd.storage.store.sources.former_items import is_former_item
from pknd.storage.store.sources.source_files import is_published_from_file
from pknd.storage.store.sources.standalone import is_standalone

_MAX_STATUS_ALERTS = 5
_MAX_NAMED_MAILS = 3


class LeakKind(StrEnum):
    """Kind of thing that an earlier release overlooked in a text, with the result that something leaked."""

    TAG = auto()
    ATTACHMENT = auto()


def has_private_tag(text: str) -> bool:
    return determine_audience((), possible_hashtags(text)).audience is not None


class SharedByMistake:
    def __init__(self, env: Environment, people: CurrentView) -> None:
        self._env = env
        self._people = people
        self._mails: list[tuple[str, str]] | None = None
        """Each shared file of a mail program, with the folder of its store on this computer or ""."""
        self._versions_shared_on_purpose: set[Cid] = set()
        """Versions with a private tag whose items the user has since shared on purpose.

        Remembering them saves reading the texts again.
        """

    async def status_alerts(self) -> list[Alert]:
        """Return the first few alerts, for the daemon's status."""
        alerts = await self._env.store.read(
            lambda db: list(islice(self._build_alerts(db), _MAX_STATUS_ALERTS + 1))
        )
        if len(alerts) > _MAX_STATUS_ALERTS:
            advice = Notice("", NextStep(Step.LIST_ALERTS))
            alerts[-1] = AlertKind.SHARED_BY_MISTAKE.fault(
                "an earlier pkn shared more pages or files by mistake", advice
            )
        return alerts

    async def all_alerts(self) -> list[Alert]:
        return await self._env.store.read(lambda db: list(self._build_alerts(db)))

    def _build_alerts(self, db: sqlite3.Connection) -> Iterator[Alert]:
        yield from self._mail_alerts(db)
        yield from self._note_alerts(db)
        yield from _comment_alerts(db)

    def _note_alerts(self, db: sqlite3.Connection) -> Iterator[Alert]:
        people = self._people.view
        for version, leak_kind in MISREAD_VERSIONS.get(db) or ():
            stored = get_record(db, parse_cid(version))
            # Earlier releases listed some hidden comments here too.
            if stored is None or leak_kind not in (LeakKind.TAG, LeakKind.ATTACHMENT):
                continue
            item = stored.record.item_id
            state = state_of(db, item)
            if state.is_hidden_from_readers:
                continue
            title = body_of(stored.record).title
            if not (
                self._is_shared_on_purpose(db, stored)
                if leak_kind == LeakKind.TAG
                else is_standalone(db, item)
            ):
                reason = (
                    "a tag makes it private"
                    if leak_kind == LeakKind.TAG
                    else "only notes for fewer people show it"
                )
                readers = describe_audience(people, stored.record.audience or PUBLIC)
                # If the item's file has become another item, that item is private already.
                can_move = state.heads and not (
                    state.is_trashed or is_former_item(db, item) or has_other_authors(db, people, state)
                )
                next_step = NextStep(
                    Step.MAKE_PRIVATE if can_move else Step.RETRACT_ITEM, {"item": cid_text(item)}
                )
                yield AlertKind.SHARED_BY_MISTAKE.fault(
                    f"an earlier pkn shared {title!r} with {readers}, though {reason}", Notice("", next_step)
                )

    def _is_shared_on_purpose(self, db: sqlite3.Connection, tagged: StoredRecord) -> bool:
        """Tell whether the user has since chosen to share a note that had a tag such as `#private`.

        The user must have published a later version. The latest such version must either lack the tag, or
        come from the note's file on disk.
        """
        if tagged.record.id in self._versions_shared_on_purpose:
            return True
        state = state_of(db, item := tagged.record.item_id)
        # A colleague's later version neither gives that consent nor withdraws it.
        latest_version = next(iter(latest_versions_by(db, item, tagged.record.author, state.heads)), tagged)
        if not state.heads or latest_version.record.id == tagged.record.id:
            return False
        text = read_text(db, self._env.store.files, latest_version.record, max_bytes=MAX_ANALYSED_BYTES) or ""
        if is_published_from_file(db, item, latest_version.record.id) or not has_private_tag(
            restore_hidden_comments(db, latest_version.record, text)
        ):
            self._versions_shared_on_purpose.add(tagged.record.id)
        return tagged.record.id in self._versions_shared_on_purpose

    def _mail_alerts(self, db: sqlite3.Connection) -> list[Alert]:
        if self._mails is None:
            self._mails = SHARED_STORE_MAILS.get(db) or []
        states = [(state_of(db, parse_cid(item)), folder) for item, folder in self._mails]
        shared = [
            (state, folder)
            for state, folder in states
            if state.heads and not (state.ended or state.is_hidden_from_readers)
        ]
        # A store may have thousands of mails, and `status` need not read those that were taken back again.
        self._mails = [(cid_text(state.item), folder) for state, folder in shared]
        if not shared:
            return []
        titles = ", ".join(repr(state.text_merge.title) for state, _ in shared[:_MAX_NAMED_MAILS])
        more = " and more" if len(shared) > _MAX_NAMED_MAILS else ""
        text = f"an earlier pkn shared {count(len(shared), 'file')} of a mail program's store: {titles}{more}"
        state, folder = shared[0]
        advice = Notice("", NextStep(Step.MAKE_PRIVATE, {"item": cid_text(state.item)}))
        if folder and os.path.isdir(folder):  # noqa: PTH112
            advice = Notice("", NextStep(Step.MAKE_FOLDER_PRIVATE, {"folder": folder}))
        return [AlertKind.SHARED_BY_MISTAKE.fault(text, advice)]


def _comment_alerts(db: sqlite3.Connection) -> Iterator[Alert]:
    named_items = set()
    for version in reversed(SHARED_HIDDEN_COMMENTS.get(db) or ()):
        stored = get_record(db, parse_cid(version))
        if stored is None or state_of(db, stored.record.item_id).is_hidden_from_readers:
            continue
        if stored.record.item_id not in named_items:
            named_items.add(stored.record.item_id)
            text = f"{body_of(stored.record).title!r} was shared with its hidden comments"
            yield AlertKind.HIDDEN_COMMENTS.fault(text, item=cid_text(stored.record.item_id))
