"""People as the control API has them: who is known, whom the user trusts, blocks, vouches for."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import People as PeopleShape
from pkn_protocol.control.people import Person, Readable, Trust
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.model import Record, Vouch
from pkn_protocol.records.rosters import name_in
from pknd.base.errors import DomainError
from pknd.base.listeners import Listeners
from pknd.social.circles.admin_rights import grant_admins, new_admins
from pknd.social.circles.renewal import renew_circles, renewals_due
from pknd.social.circles.rosters import admit_devices, forked_circles, merge_circles, remove_from_circles
from pknd.social.people.earlier_items import readable, tell_newest, trust_ended
from pknd.social.people.identity import RecordWriter
from pknd.social.people.petnames import checked_petname, free_names, take_free_names
from pknd.social.trust.leads import with_leads
from pknd.social.trust.own_circles import (
    TRUSTED,
    current_epoch,
    known_epoch,
    members_changed,
    write_grants,
)
from pknd.social.trust.references import begins_a_key, find_person
from pknd.social.trust.view import PeopleView, read_view
from pknd.storage.environment import Environment
from pknd.storage.keys.words import fingerprint
from pknd.storage.store.changes import Topic
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.records.forgetting import forget_blocked
from pknd.storage.store.records.ingest import scope_of
from pknd.storage.store.records.places import count_notes_by_author
from pknd.storage.store.records.relayed import relayed_name_of
from pknd.storage.store.records.removed_devices import removed_at
from pknd.storage.store.records.versions import set_near_authors
from pknd.storage.store.social.acquaintances import acquaintances, remember_acquaintances
from pknd.storage.store.social.circle_members import (
    MembershipChange,
    find_member_changes,
    save_member_changes,
)
from pknd.storage.store.social.circles import epoch_of, epochs_of
from pknd.storage.store.social.leads import plan_lead_hiding, update_hidden_leads
from pknd.storage.store.social.peers import last_heard_times
from pknd.storage.store.social.people import (
    current_vouch,
    devices_of,
    forget_opinion,
    holder_of_petname,
    listed_authors,
    mark_petname_chosen,
    set_opinion,
    withdraw_opinion,
)


class People:
    """Holder of the current view of people, which also makes the user's changes of trust."""

    def __init__(
        self,
        env: Environment,
        *,
        max_disk: Callable[[], int],
        give_leads: Callable[[], bool | None] = lambda: None,
    ) -> None:
        self._env = env
        self._give_leads = give_leads
        self._max_disk = max_disk
        self._publisher: RecordWriter | None = None
        self.online: Callable[[], frozenset[AuthorId]] = frozenset
        self._reading = asyncio.Lock()
        """Keeps an older view from replacing a newer one."""
        self.changed = Listeners[[]](lambda: env.store.changes.notify(Topic.PEOPLE))
        """Reactions that must be done before a change of trust, names or circles is confirmed."""
        self.view = PeopleView(env.keys.author, {}, {}, {env.keys.author: 0}, {}, {}, {})

    def wire(self, publisher: RecordWriter, *, online: Callable[[], frozenset[AuthorId]]) -> None:
        """Join what needs this service itself; called once, by the daemon."""
        self._publisher, self.online = publisher, online

    @property
    def give_leads(self) -> bool | None:
        """The setting of that name. It is off during a pause, when the partners may be out of date."""
        return False if self._env.store.pause.is_active else self._give_leads()

    async def refresh(self) -> None:
        """Read the view anew: after own changes, and when vouches or profiles of others arrived."""
        me, ceiling = self._env.keys.author, self._max_disk()

        def read(db: sqlite3.Connection) -> PeopleView:
            view = read_view(db, me, max_disk=ceiling, now=self._env.now(), earlier=self.view)
            return with_leads(db, view, self.give_leads, self._env.now())

        before = self.view.near
        grants: list[Record] = []
        if await self._env.store.read(lambda db: renewals_due(db, self._env)):
            grants = await self._env.store.write(lambda db: renew_circles(db, self._env))
        if await self._env.store.read(
            lambda db: forked_circles(db, me) and not removed_at(db, me, self._env.keys.device)
        ):
            grants += await self._env.store.write(lambda db: merge_circles(db, self._env))
        async with self._reading:
            view = await self._env.store.read(read)
            if await self._env.store.read(lambda db: free_names(db, view)):
                now = self._env.now()
                await self._env.store.write(lambda db: take_free_names(db, view, now=now))
                view = await self._env.store.read(read)
            # First, so that no command finds the user an admin while the store would ignore their drop.
            if bool(view.circles) and await self._env.store.read(lambda db: bool(new_admins(db, view))):
                with suppress(DiskFull):
                    await self._env.store.write(lambda db: grant_admins(db, view))
            self.view = await self._hide_leads(view)
        if grants and self._publisher is not None:
            self._publisher.announce_stored(grants)
        await self._note_members()
        self._env.store.changes.notify(Topic.PEOPLE)
        if view.near != before:
            # Whose versions of others' pages count has changed with it.
            await self._env.store.write(lambda db: set_near_authors(db, view.near))

    async def _hide_leads(self, view: PeopleView) -> PeopleView:
        """Mark new leads in the store before sync wants them, so that their records are never listed."""
        store, known = self._env.store, view.known | view.blocked
        if any(await store.read(lambda db: plan_lead_hiding(db, view.leads, known))):
            try:
                await store.write(lambda db: update_hidden_leads(db, view.leads, known))
            except DiskFull:
                # New leads wait for a later refresh.
                lists = {
                    partner: authors & self.view.partners.lead_lists.get(partner, frozenset())
                    for partner, authors in view.partners.lead_lists.items()
                }
                partners = replace(view.partners, lead_lists=lists)
                return replace(view, partners=partners, leads=partners.leads(view.known))
        return view

    async def _note_members(self) -> None:
        """Note for the news who has joined or left a circle."""

        def changes(db: sqlite3.Connection) -> list[MembershipChange]:
            return find_member_changes(db, self.view.me, self.view.circles.values(), self._env.now())

        if await self._env.store.read(changes):
            # Without room they are noted by a later refresh.
            with suppress(DiskFull):
                await self._env.store.write(lambda db: save_member_changes(db, changes(db)))

    async def people(self, *, counted: bool = True) -> PeopleShape:
        view, online = self.view, self.online()

        def work(db: sqlite3.Connection) -> PeopleShape:
            counts, seen = count_notes_by_author(db) if counted else {}, last_heard_times(db)
            everybody = {*listed_authors(db), view.me}
            places = {**dict.fromkeys(view.companions, 1.5), **view.distances}
            ordered = sorted(everybody, key=lambda a: (places.get(a, 9), view.name(a)[0], a))
            return PeopleShape(tuple(_person(db, a, view, online, counts.get(a, 0), seen) for a in ordered))

        return await self._env.store.read(work)

    async def person(self, ref: str) -> Person:
        return await self._shown(await self._found(ref))

    async def readable(self) -> Readable:
        """The user's items that a trusted person can read."""
        view, now = self.view, self._env.now()
        return await self._env.store.read(lambda db: readable(db, view, now=now))

    async def trust(
        self,
        ref: str,
        *,
        petname: str | None,
        in_transaction: Callable[[sqlite3.Connection], None] | None = None,
    ) -> Person:
        """Trust a person; without a petname they keep the one that they have.

        `in_transaction` is done in the same
        transaction.
        """
        author = await self._found(ref)
        self._not_me(author, "trust")
        name = checked_petname(petname)
        kept = name if name is not None else self.view.petname(author)
        trusted_before = self.view.trust(author) is Trust.TRUSTED

        def work(db: sqlite3.Connection) -> int:
            if name is not None and begins_a_key(db, name, self.view.me):
                raise DomainError(
                    ErrorCode.CONFLICT,
                    f"{name!r} is the beginning of somebody's key",
                    "choose another petname",
                )
            holder = None if kept is None else holder_of_petname(db, kept)
            if holder is not None and holder != author:
                if self.view.trust(holder) is not Trust.NONE:
                    raise DomainError(
                        ErrorCode.CONFLICT,
                        f"the petname {kept!r} already belongs to somebody else",
                        "choose another petname",
                    )
                # All that was left of somebody: perhaps the wrong key was trusted first.
                forget_opinion(db, holder)
            ended = trust_ended(db, author)
            set_opinion(db, author, Trust.TRUSTED, kept, self._env.now())
            if name is not None:
                mark_petname_chosen(db, author, name)
            if in_transaction is not None:
                in_transaction(db)
            return ended

        ended = await self._env.store.write(work)
        await self._env.store.pause.allow(_key_for(TRUSTED, author))
        await self.refresh()
        await self.admit_members()
        if not trusted_before:
            # After the refresh: what arrives is judged by the view of that moment.
            now = self._env.now()
            await self._env.store.write(lambda db: tell_newest(db, author, after=ended, now=now))
        await self.changed.tell()
        return await self._shown(author)

    async def untrust(self, ref: str) -> Person:
        author = await self._found(ref)
        self._not_me(author, "untrust")
        if (trust := self.view.trust(author)) is not Trust.TRUSTED:
            blocked = trust is Trust.BLOCKED
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{self.view.name(author)[0]} is not trusted" + (" but blocked" if blocked else ""),
                NextStep(Step.UNBLOCK_PERSON, {"person": did_key(author)}) if blocked else "",
            )

        def work(db: sqlite3.Connection) -> None:
            remember_acquaintances(db, acquaintances(db, self.view.me))
            withdraw_opinion(db, author, self._env.now())
            members_changed(db, self._env)

        withdrawn = await self._write_with_vouch(author, work)
        await self.refresh()
        await self.changed.tell()
        return replace(await self._shown(author), vouch_withdrawn=withdrawn)

    async def block(self, ref: str) -> Person:
        author = await self._found(ref)
        self._not_me(author, "block")
        petname = self.view.petname(author)
        grants: list[Record] = []

        def work(db: sqlite3.Connection) -> None:
            # The members of their circles stay acquaintances.
            remember_acquaintances(db, acquaintances(db, self.view.me))
            set_opinion(db, author, Trust.BLOCKED, petname, self._env.now())
            members_changed(db, self._env)
            # Other members would go on giving them what the user writes there.
            grants[:] = remove_from_circles(db, self._env, author)
            forget_blocked(db, author)

        withdrawn = await self._write_with_vouch(author, work)
        await self.circles_changed(grants)
        return replace(await self._shown(author), vouch_withdrawn=withdrawn)

    async def unblock(self, ref: str) -> Person:
        author = await self._found(ref)
        if self.view.trust(author) is not Trust.BLOCKED:
            raise DomainError(ErrorCode.CONFLICT, f"{self.view.name(author)[0]} is not blocked")
        await self._env.store.write(lambda db: withdraw_opinion(db, author, self._env.now()))
        await self.refresh()
        await self.changed.tell()
        return await self._shown(author)

    async def vouch(self, ref: str, *, withdraw: bool) -> Person:
        author = await self._found(ref)
        self._not_me(author, "vouch for")
        if not withdraw and self.view.trust(author) is not Trust.TRUSTED:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"you do not trust {self.view.name(author)[0]} yourself",
                NextStep(Step.TRUST_PERSON, {"person": did_key(author)}),
            )
        me = self._env.keys.author
        before = await self._env.store.read(lambda db: current_vouch(db, me, author))
        if self._publisher is not None:
            await self._publisher.write_public(
                "vouch", Vouch(author, not withdraw), replaces=() if before is None else (before,)
            )
        await self.refresh()
        return await self._shown(author)

    async def _write_with_vouch(self, author: AuthorId, work: Callable[[sqlite3.Connection], None]) -> bool:
        """Do `work`, and take back in one with it what we vouch for somebody; whether we did vouch.

        Others would go on counting them at distance 2 for our sake, though we trust them no longer.
        """
        me = self._env.keys.author
        if self._publisher is None or author not in self.view.vouches.get(me, frozenset()):
            await self._env.store.write(work)
            return False
        before = await self._env.store.read(lambda db: current_vouch(db, me, author))
        replaces = () if before is None else (before,)
        await self._publisher.write_public(
            "vouch", Vouch(author, False), replaces=replaces, in_transaction=work
        )
        return True

    async def admit_members(self, circle: str = TRUSTED) -> None:
        """Give a circle's current key to all devices that its members have now.

        An epoch begins if there is none, so that a new member gets the keys of earlier items at once, and
        learns that the user trusts them.
        """
        env, members = self._env, self.view.readers(circle)

        def work(db: sqlite3.Connection) -> list[Record]:
            if name_in(circle) is not None:
                return admit_devices(db, env, circle)
            if known_epoch(db, env.keys.author, circle) is None:
                return current_epoch(db, env, circle, members)[1]
            return write_grants(db, env, circle, members)

        grants = await env.store.write(work)
        if grants and self._publisher is not None:
            self._publisher.announce_stored(grants)

    def may_get_key(self, circle: str, reader: AuthorId) -> bool:
        """Tell whether a reader gets a circle's key now. The readers of an earlier state wait."""
        return reader == self.view.me or not self._env.store.pause.is_blocked(_key_for(circle, reader))

    async def release_keys(self, records: Sequence[Record]) -> None:
        """Let the present readers of records have their keys during a pause: the user wrote for them."""
        store, tags = self._env.store, set(map(scope_of, records))
        if not store.pause.is_active:
            return
        circles = await store.read(lambda db: {one.circle for tag in tags if (one := epoch_of(db, tag))})
        await self.release_circles(circles)

    async def release_circles(self, circles: Iterable[str]) -> None:
        """Let the present readers of circles have their keys during a pause."""
        store, view = self._env.store, self.view
        if await store.pause.allow(*(_key_for(one, who) for one in circles for who in view.readers(one))):
            await self.changed.tell()

    async def circles_changed(self, grants: Sequence[Record]) -> None:
        """Take note of new rosters and choices of named circles; give the grants to members."""
        await self.refresh()
        if grants and self._publisher is not None:
            self._publisher.announce_stored(grants)
        await self.changed.tell()

    async def _found(self, ref: str) -> AuthorId:
        view = self.view
        return await self._env.store.read(lambda db: find_person(db, view, ref))

    async def _shown(self, author: AuthorId) -> Person:
        view, online = self.view, self.online()
        return await self._env.store.read(
            lambda db: _person(
                db, author, view, online, count_notes_by_author(db).get(author, 0), last_heard_times(db)
            )
        )

    def _not_me(self, author: AuthorId, verb: str) -> None:
        if author == self._env.keys.author:
            raise DomainError(ErrorCode.CONFLICT, f"you cannot {verb} yourself")


def _key_for(circle: str, reader: AuthorId) -> str:
    return f"key {circle} {reader.hex()}"


def _person(
    db: sqlite3.Connection,
    author: AuthorId,
    view: PeopleView,
    online: frozenset[AuthorId],
    items: int,
    seen: Mapping[AuthorId, int],
) -> Person:
    return Person(
        id=did_key(author),
        name=view.names.get(author) or relayed_name_of(db, author),
        petname=view.petname(author),
        trust=view.trust(author),
        distance=view.distances.get(author),
        circles=view.circles_with(author),
        former_circles=view.circles_left_by(author),
        met_in=view.met_in.get(author, ()),
        member_name=view.member_names.shown.get(author),
        fingerprint=fingerprint(author),
        items=items,
        devices=len(devices_of(db, author)),
        online=author in online or author == view.me,
        last_seen=seen.get(author),
        vouched=author in view.vouches.get(view.me, frozenset()),
        vouched_by=tuple(
            did_key(other) for other in sorted(view.trusted) if author in view.vouches.get(other, frozenset())
        ),
        doubted=author in view.doubted,
        granted=author != view.me and bool(epochs_of(db, author, TRUSTED)),
    )
