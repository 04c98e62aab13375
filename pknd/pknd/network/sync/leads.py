"""Upkeep of the partners' and the user's lists of leads, and of former leads' records (SPEC, Leads)."""

import sqlite3
from collections.abc import Sequence
from functools import partial
from itertools import batched
from typing import NamedTuple
from weakref import WeakKeyDictionary

from pkn_protocol.channel import messages as m
from pkn_protocol.control.status import LogLevel
from pkn_protocol.records.deletions import is_deletion
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.model import Record
from pkn_protocol.trust.leads import LIST_LIFETIME_MS, LeadList
from pknd.base import log
from pknd.network.channel.connection import Connection
from pknd.network.channel.errors import ConnectionClosed
from pknd.network.channel.fetching import fetch_records
from pknd.network.sync.service import Sync
from pknd.social.people.service import People
from pknd.social.trust.leads import friends_given_as_leads, readers_to_name
from pknd.social.trust.view import PeopleView
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.quotas.forgetting import forget_lead
from pknd.storage.store.social.leads import (
    hidden_leads,
    ids_outlasting_list,
    is_hidden_lead,
    lead_lists,
    plan_lead_hiding,
    put_lead_list,
    remove_lead_list,
    unhide_leads,
)

_REPLY_SECONDS = 20.0
_UPDATE_DEBOUNCE_SECONDS = 1.0
_UPDATE_INTERVAL_SECONDS = 3600.0
_REWRITE_INTERVAL_MS = 86_400_000
"""Time after which an unchanged list is written again."""
_HIDE_FORMER_LEAD_SECONDS = 120.0
"""A former lead stays hidden this long, since some of their records may still be on the way."""


class _LeadListChanges(NamedTuple):
    """Lists to save and to remove, and whether the view of people needs a refresh for another reason."""

    new_lists: Sequence[LeadList]
    ended_lists: Sequence[LeadList]
    is_view_outdated: bool

    @property
    def affects_lists(self) -> bool:
        return bool(self.new_lists or self.ended_lists)


class LeadKeeper:
    """Loop that stores the lists of leads that partners send, and deletes the records of former leads."""

    def __init__(self, env: Environment, people: People, sync: Sync) -> None:
        self._env = env
        self._people = people
        self._sync = sync
        self._received_lists = WeakKeyDictionary[Connection, tuple[AuthorId, ...]]()
        """The last list on each connection. Its sender may become a partner later."""
        self._former_leads: dict[AuthorId, float] = {}
        """Former leads whose records are deleted, with the time at which they are forgotten."""
        self._wakeup = env.store.changes.wakeup(
            Topic.PEOPLE, Topic.SETTINGS, Topic.STATES, Topic.REMARKS, Topic.REMOVALS
        )

    def on_connected(self, connection: Connection) -> None:
        """Stop hiding a lead, once the connection with her is stored."""
        if connection.peer.author in self._people.view.leads:
            self._wakeup.set()

    def receive(self, connection: Connection, message: m.Leads | m.Want) -> None:
        """Note a peer's list. It is empty if the first want comes without one."""
        if isinstance(message, m.Leads):
            self._received_lists[connection] = message.authors
        elif connection not in self._received_lists:
            self._received_lists[connection] = ()
        else:
            return
        if connection.peer.author in self._people.view.partners.people:
            self._wakeup.set()

    async def run(self) -> None:
        """Keep the lists and the leads' records up to date, until cancelled."""
        while True:
            await self._update()
            await self._forget_former_leads()
            timeout = _HIDE_FORMER_LEAD_SECONDS if self._former_leads else _UPDATE_INTERVAL_SECONDS
            await self._wakeup.wait(timeout, debounce=_UPDATE_DEBOUNCE_SECONDS)

    async def _update(self) -> None:
        """Update the store, the view and sync from the lists, the setting and the friends who publish."""
        store = self._env.store
        view = self._people.view
        now = self._env.now()
        received_lists = [
            LeadList(connection.peer.author, connection.peer.device, now, authors)
            for connection, authors in self._received_lists.items()
            if not connection.closed and connection.peer.author in view.partners.people
        ]
        changes = await store.read(lambda db: self._find_changes(db, received_lists, view, now))
        new_lists = [new for new in changes.new_lists if await self._fetch_last_retractions(new, view)]
        changes = changes._replace(new_lists=new_lists)
        if changes.affects_lists:
            await store.write(partial(_replace_lists, changes=changes))
        if changes.affects_lists or changes.is_view_outdated:
            await self._people.refresh()
        await self._sync.update_leads()

    async def _fetch_last_retractions(self, new_list: LeadList, view: PeopleView) -> bool:
        """Ask a partner whether the people who left her list have retracted the records that stay here.

        Return False if the connection has ended. The list then waits, so that the next one asks again.
        """
        old_authors = view.partners.lead_lists.get(new_list.partner, frozenset())
        authors = old_authors.difference(new_list.authors, view.neighbours)
        ids = await self._env.store.read(partial(ids_outlasting_list, authors=authors)) if authors else []
        connections = [peer for peer in self._received_lists if peer.peer.device == new_list.device]
        connection = next((connection for connection in connections if not connection.closed), None)
        if connection is None:
            return not ids
        try:
            for part in batched(ids, m.MAX_IDS_PER_REQUEST):
                fetch = m.Fetch(part, devices=True)
                async for reply in fetch_records(connection, fetch, timeout_s=_REPLY_SECONDS):
                    await self._sync.ingest_filtered(reply.blocks, authors, _is_deletion_or_device)
        except ConnectionClosed:
            return False
        except TimeoutError:
            log.event("leads.retractions_unanswered", LogLevel.WARNING, partner=did_key(new_list.partner))
        return True

    def _find_changes(
        self, db: sqlite3.Connection, received: Sequence[LeadList], view: PeopleView, now: int
    ) -> _LeadListChanges:
        stored = {lead_list.device: lead_list for lead_list in lead_lists(db)}
        new_lists = [
            lead_list for lead_list in received if _needs_saving(lead_list, stored.get(lead_list.device))
        ]
        ended_lists = [lead_list for lead_list in stored.values() if _has_ended(lead_list, view, now)]
        own_list = friends_given_as_leads(db, view, self._people.give_leads)
        readers = readers_to_name(db, view, self._people.give_leads)
        has_own_list_changed = own_list != view.partners.own_friends or readers != view.partners.readers
        is_view_outdated = has_own_list_changed or any(plan_lead_hiding(db, view.leads, ()))
        return _LeadListChanges(new_lists, ended_lists, is_view_outdated)

    async def _forget_former_leads(self) -> None:
        """Delete the records of former leads, one author a transaction."""
        store = self._env.store
        now = self._env.monotonic()
        former_leads = await store.read(hidden_leads) - self._people.view.leads.keys()
        self._former_leads = {
            author: deadline for author, deadline in self._former_leads.items() if author in former_leads
        }
        for author in former_leads:
            is_new = author not in self._former_leads
            deadline = self._former_leads.setdefault(author, now + _HIDE_FORMER_LEAD_SECONDS)
            is_final = now >= deadline
            if is_new or is_final:
                await store.write(partial(self._forget_lead, author=author, is_final=is_final))

    def _forget_lead(self, db: sqlite3.Connection, author: AuthorId, *, is_final: bool) -> None:
        # A list or the user may have named the author meanwhile.
        view = self._people.view
        if author in view.leads or author in view.known_people or not is_hidden_lead(db, author):
            return
        # The first pass has chosen the retractions, while their copies were still known.
        forget_lead(db, author, with_retractions=not is_final)
        if is_final:
            unhide_leads(db, [author])


def _is_deletion_or_device(record: Record, _inner: Record | None) -> bool:
    return is_deletion(record) or record.kind == "device"


def _needs_saving(received: LeadList, stored: LeadList | None) -> bool:
    if stored is None:
        return bool(received.authors)
    return (
        received.authors != stored.authors
        or abs(received.last_connected - stored.last_connected) >= _REWRITE_INTERVAL_MS
    )


def _has_ended(lead_list: LeadList, view: PeopleView, now: int) -> bool:
    is_expired = now - lead_list.last_connected >= LIST_LIFETIME_MS
    return lead_list.partner not in view.partners.people or is_expired


def _replace_lists(db: sqlite3.Connection, changes: _LeadListChanges) -> None:
    for lead_list in changes.ended_lists:
        remove_lead_list(db, lead_list)
    for lead_list in changes.new_lists:
        put_lead_list(db, lead_list)
