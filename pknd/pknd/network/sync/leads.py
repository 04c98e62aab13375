"""Upkeep of partners' lists, of the user's own, and of the records of former leads (SPEC, Leads)."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from functools import partial
from weakref import WeakKeyDictionary

from pkn_protocol.channel import messages as m
from pkn_protocol.records.ids import AuthorId
from pkn_protocol.trust.leads import LIST_MS, LeadList
from pknd.network.channel.connection import Connection
from pknd.network.sync.service import Sync
from pknd.social.people.service import People
from pknd.social.trust.leads import named_friends
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.records.forgetting import forget_lead
from pknd.storage.store.social.leads import (
    hidden_leads,
    hiding_due,
    is_hidden_lead,
    lead_lists,
    put_lead_list,
    remove_lead_list,
    unhide_leads,
)

_GATHER_SECONDS = 1.0
_ROUND_SECONDS = 3600.0
_HEARD_MS = 86_400_000
"""A list that has not changed is written this seldom."""
_STRAGGLER_SECONDS = 120.0
"""A former lead stays hidden this long, since some of their records may still be on the way."""


class LeadKeeper:
    def __init__(self, env: Environment, people: People, sync: Sync) -> None:
        self._env = env
        self._people = people
        self._sync = sync
        self._lists = WeakKeyDictionary[Connection, tuple[AuthorId, ...]]()
        """The last list on each connection. Its sender may become a partner later."""
        self._ended: dict[AuthorId, float] = {}
        """Former leads whose records are deleted, with the time at which they are forgotten."""
        self._due = env.store.changes.wakeup(Topic.PEOPLE, Topic.SETTINGS, Topic.STATES, Topic.REMOVALS)

    def receive(self, connection: Connection, message: m.Leads | m.Want) -> None:
        """Note a peer's list. It is empty if the first want comes without one."""
        if isinstance(message, m.Leads):
            self._lists[connection] = message.authors
        elif connection not in self._lists:
            self._lists[connection] = ()
        else:
            return
        view = self._people.view
        peer = connection.peer.author
        if peer in view.partners.people or peer in view.leads:
            self._due.set()

    async def run(self) -> None:
        while True:
            await self._update()
            await self._forget_ended()
            await self._due.wait(
                _STRAGGLER_SECONDS if self._ended else _ROUND_SECONDS, gather=_GATHER_SECONDS
            )

    async def _update(self) -> None:
        """Bring the store, the view and sync up to the lists, the setting and the friends who publish."""
        store = self._env.store
        view = self._people.view
        now = self._env.now()
        heard = [
            LeadList(connection.peer.author, connection.peer.device, now, authors)
            for connection, authors in self._lists.items()
            if not connection.closed and connection.peer.author in view.partners.people
        ]

        def look(db: sqlite3.Connection) -> tuple[list[LeadList], list[LeadList], bool]:
            stored = {listed.device: listed for listed in lead_lists(db)}
            new = [listed for listed in heard if _is_new(listed, stored.get(listed.device))]
            ended = [
                listed
                for listed in stored.values()
                if listed.partner not in view.partners.people or now - listed.heard >= LIST_MS
            ]
            is_renamed = named_friends(db, view, self._people.give_leads) != view.partners.named
            return new, ended, is_renamed or any(hiding_due(db, view.leads, ()))

        new, ended, is_outdated = await store.read(look)
        if new or ended:
            await store.write(partial(_replace_lists, new=new, ended=ended))
        if new or ended or is_outdated:
            await self._people.refresh()
        await self._sync.follow_leads()

    async def _forget_ended(self) -> None:
        """Delete the records of former leads, one author a transaction."""
        store = self._env.store
        now = self._env.monotonic()
        ended = await store.read(hidden_leads) - self._people.view.leads.keys()
        self._ended = {author: due for author, due in self._ended.items() if author in ended}
        for author in ended:
            is_new = author not in self._ended
            is_over = now >= self._ended.setdefault(author, now + _STRAGGLER_SECONDS)
            if is_new or is_over:
                await store.write(partial(self._forget, author=author, is_over=is_over))

    def _forget(self, db: sqlite3.Connection, author: AuthorId, *, is_over: bool) -> None:
        # A list or the user may have named the author meanwhile.
        view = self._people.view
        if author in view.leads or author in view.known or not is_hidden_lead(db, author):
            return
        # The first pass has chosen the retractions, while their copies were still known.
        forget_lead(db, author, with_retractions=not is_over)
        if is_over:
            unhide_leads(db, [author])


def _is_new(heard: LeadList, stored: LeadList | None) -> bool:
    if stored is None:
        return bool(heard.authors)
    return heard.authors != stored.authors or abs(heard.heard - stored.heard) >= _HEARD_MS


def _replace_lists(db: sqlite3.Connection, new: Sequence[LeadList], ended: Sequence[LeadList]) -> None:
    for listed in ended:
        remove_lead_list(db, listed)
    for listed in new:
        put_lead_list(db, listed)
