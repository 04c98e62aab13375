"""The control API's commands for people: listing, trusting, blocking and vouching for them."""

import asyncio
import sqlite3
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import People as PeopleShape
from pkn_protocol.control.people import Person, Readable, Trust
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.records.model import Record, Vouch
from pkn_protocol.records.rosters import name_in
from pknd.base.errors import ComputerRemoved, DomainError
from pknd.base.listeners import Listeners
from pknd.social.circles.key_rotation import devices_needing_rotation, rotate_circle_keys
from pknd.social.circles.members.admin_rights import find_new_admins, grant_admin_rights
from pknd.social.circles.members.expulsions import circles_to_expel_from, expel_blocked
from pknd.social.people.earlier_items import queue_newest_as_news, summarise_trusted_items, trust_end_time
from pknd.social.people.identity import RecordWriter
from pknd.social.people.petnames import (
    assign_default_petnames,
    available_petnames,
    find_replaceable_friend,
    propose_petname,
    retired_petname,
    validate_new_petname,
)
from pknd.social.trust.audiences import circle_label
from pknd.social.trust.leads import with_leads
from pknd.social.trust.own_circles import (
    TRUSTED,
    ensure_current_key,
    read_current_key,
    retire_trusted_key,
    write_grants,
)
from pknd.social.trust.peer_releases import read_due_upgrades
from pknd.social.trust.references import find_person, is_known_key_prefix
from pknd.social.trust.ties import common_teams, remaining_ties
from pknd.social.trust.view import PeopleView, read_view
from pknd.storage.environment import Environment
from pknd.storage.keys.words import fingerprint
from pknd.storage.store.changes import Topic
from pknd.storage.store.errors import DiskFull
from pknd.storage.store.records.admission.ingest import scope_of
from pknd.storage.store.records.admission.passed_on_words import has_misjudged_words, judge_passed_on_words
from pknd.storage.store.records.admission.relayed import relayed_name_of
from pknd.storage.store.records.items.places import count_items_outside_circles, count_notes_by_author
from pknd.storage.store.records.items.versions import set_near_authors
from pknd.storage.store.records.quotas.forgetting import forget_blocked
from pknd.storage.store.records.sync.marks import trust_shown
from pknd.storage.store.social.acquaintances import acquaintances, remember_acquaintances
from pknd.storage.store.social.circle_members import (
    MembershipChange,
    find_member_changes,
    save_member_changes,
)
from pknd.storage.store.social.circles import epoch_of
from pknd.storage.store.social.leads import plan_lead_hiding, update_hidden_leads
from pknd.storage.store.social.peers import last_heard_times
from pknd.storage.store.social.people import (
    blocked_people,
    current_vouch,
    devices_of,
    forget_opinion,
    has_items_outside_circles,
    holder_of_petname,
    last_note_time,
    listed_authors,
    mark_petname_chosen,
    set_opinion,
    withdraw_opinion,
)
from pknd.storage.store.social.reader_sets import end_set_epochs
from pknd.storage.store.social.revocations import note_revocation


class People:
    """Service that keeps the current `PeopleView`, and makes the user's changes of trust."""

    def __init__(
        self,
        env: Environment,
        *,
        max_disk: Callable[[], int],
        give_leads: Callable[[], bool | None] = lambda: None,
    ) -> None:
        self._env = env
        self._get_give_leads_setting = give_leads
        self._max_disk = max_disk
        self._publisher: RecordWriter | None = None
        self.online: Callable[[], frozenset[AuthorId]] = frozenset
        self._refresh_lock = asyncio.Lock()
        """Lock that makes refreshes take turns, so that an older view cannot replace a newer view."""
        self.changed = Listeners[[]](lambda: env.store.changes.notify(Topic.PEOPLE))
        """Listeners for changes of trust, names or circles. A command returns only after they have run."""
        self._removal_learnt = asyncio.Event()
        self._judged_blocks: frozenset[AuthorId] | None = None
        """The blocked people by whom passed-on words are known to be judged, if any."""
        self.view = PeopleView(env.keys.author, {}, {}, {env.keys.author: 0}, {}, {}, {})

    def set_dependencies(self, publisher: RecordWriter, *, online: Callable[[], frozenset[AuthorId]]) -> None:
        """Set the dependencies that cannot be passed to the constructor, because they need this service.

        The daemon calls this method once.
        """
        self._publisher = publisher
        self.online = online

    @property
    def give_leads(self) -> bool | None:
        """The setting `give_leads`: whether the user names their friends to friends and close colleagues.

        The value is False while sharing is paused after a restore, because the restored list of those
        recipients (the partners) may be out of date.
        """
        return False if self._env.store.pause.is_active else self._get_give_leads_setting()

    @property
    def is_this_device_removed(self) -> bool:
        """Whether this device has learnt that the user has removed it."""
        return (self.view.me, self._env.keys.device) in self.view.removed_devices

    def check_not_removed(self) -> None:
        """Raise ComputerRemoved on a removed device.

        This runs before each request that writes: of the API, of a browser, or of a guest. The store's own
        refusal would come too late for effects such as using up an invitation.
        """
        if self.is_this_device_removed:
            raise ComputerRemoved

    async def wait_until_removed(self) -> None:
        await self._removal_learnt.wait()

    async def refresh(self) -> None:
        """Rebuild the view from the store.

        Call this after the user has changed something, and when vouches or profiles have arrived. Before the
        view is rebuilt, keys that a removed device knows are rotated, and blocked people leave the
        teams that the user alone manages.
        """
        me = self._env.keys.author
        max_disk = self._max_disk()

        def build_view(db: sqlite3.Connection) -> PeopleView:
            view = read_view(db, me, max_disk=max_disk, now=self._env.now(), earlier=self.view)
            return with_leads(db, view, self.give_leads, self._env.now())

        def has_blocked_members(db: sqlite3.Connection) -> bool:
            blocked = blocked_people(db)
            return bool(blocked and circles_to_expel_from(db, me, blocked))

        old_network = self.view.trust_network
        grants: list[Record] = []
        if await self._env.store.read(lambda db: devices_needing_rotation(db, self._env)):
            grants = await self._env.store.write(lambda db: rotate_circle_keys(db, self._env))
        # A block may have come from another own computer. After a rollback it may since have been lifted.
        if not self._env.store.pause.is_active and await self._env.store.read(has_blocked_members):
            grants += await self._write_grants(lambda db: expel_blocked(db, self._env, blocked_people(db)))
        async with self._refresh_lock:
            view = await self._env.store.read(build_view)
            if await self._env.store.read(lambda db: available_petnames(db, view)):
                now = self._env.now()
                await self._env.store.write(lambda db: assign_default_petnames(db, view, now=now))
                view = await self._env.store.read(build_view)
            # First, so that no command finds the user an admin while the store would ignore their drop.
            if bool(view.circles) and await self._env.store.read(lambda db: bool(find_new_admins(db, view))):
                await self._write_or_wait_for_room(lambda db: grant_admin_rights(db, view))
            self.view = await self._hide_leads(view)
        if self.is_this_device_removed:
            self._removal_learnt.set()
        if grants and self._publisher is not None:
            self._publisher.announce_stored(grants)
        await self._record_member_changes()
        await self._judge_passed_on_words()
        self._env.store.changes.notify(Topic.PEOPLE)
        if view.trust_network != old_network:
            # The trust network decides whose versions of other people's pages count.
            await self._env.store.write(lambda db: set_near_authors(db, view.trust_network))

    async def _hide_leads(self, view: PeopleView) -> PeopleView:
        """Mark the view's new leads (friends of friends or colleagues) as hidden in the store.

        This must happen before sync requests the leads' records, so that those records never appear in a
        list. Return the view to use. If the disk is full, that view lacks the new leads.
        """
        store = self._env.store
        known_or_blocked_people = view.known_people | view.blocked
        if any(await store.read(lambda db: plan_lead_hiding(db, view.leads, known_or_blocked_people))):
            try:
                await store.write(lambda db: update_hidden_leads(db, view.leads, known_or_blocked_people))
            except DiskFull:
                store.room.call_when_freed(self.refresh)
                leads_by_partner = {
                    partner: authors & self.view.partners.lead_lists.get(partner, frozenset())
                    for partner, authors in view.partners.lead_lists.items()
                }
                partners = replace(view.partners, lead_lists=leads_by_partner)
                return replace(view, partners=partners, leads=partners.leads(view.known_people))
        return view

    async def _record_member_changes(self) -> None:
        """Record which people have joined or left a circle, so that the news can report it."""

        def find_changes(db: sqlite3.Connection) -> list[MembershipChange]:
            return find_member_changes(db, self.view.me, self.view.circles.values(), self._env.now())

        if await self._env.store.read(find_changes):
            await self._write_or_wait_for_room(lambda db: save_member_changes(db, find_changes(db)))

    async def _judge_passed_on_words(self) -> None:
        """Hide or show what friends have passed on, after a block or an unblock on any own computer."""
        blocked = self.view.blocked
        if blocked == self._judged_blocks:
            return
        has_work = await self._env.store.read(has_misjudged_words)
        # The next refresh checks the result, since a full disk puts the write off.
        self._judged_blocks = None if has_work else blocked
        if has_work:
            await self._write_or_wait_for_room(judge_passed_on_words)

    async def _write_or_wait_for_room(self, work: Callable[[sqlite3.Connection], object]) -> None:
        """Do a write of a refresh. On a full disk, the refresh goes on and is repeated when there is room."""
        try:
            await self._env.store.write(work)
        except DiskFull:
            self._env.store.room.call_when_freed(self.refresh)

    async def people(self, *, with_counts: bool = True) -> PeopleShape:
        view = self.view
        online = self.online()

        def describe_all(db: sqlite3.Connection) -> PeopleShape:
            counts = count_notes_by_author(db) if with_counts else {}
            last_seen = last_heard_times(db)
            has_trusted = trust_shown(db, view.me)
            everybody = {*listed_authors(db), view.me}
            ranks = {**dict.fromkeys(view.circle_only_people, 1.5), **view.distances}
            sorted_authors = sorted(
                everybody, key=lambda author: (ranks.get(author, 9), view.name(author)[0], author)
            )
            return PeopleShape(
                tuple(
                    _describe_person(db, author, view, online, counts.get(author, 0), last_seen, has_trusted)
                    for author in sorted_authors
                )
            )

        return await self._env.store.read(describe_all)

    async def person(self, ref: str) -> Person:
        return await self._describe(await self._resolve_person(ref))

    async def friends_by_last_note(self) -> list[str]:
        """List the did:keys of the friends who have items outside of circles, the latest writer first."""
        friends = self.view.trusted

        def read_times(db: sqlite3.Connection) -> dict[bytes, int]:
            writers = (friend for friend in friends if has_items_outside_circles(db, friend))
            return {friend: last_note_time(db, friend) for friend in writers}

        times = await self._env.store.read(read_times)
        return [
            did_key(friend) for friend in sorted(times, key=lambda friend: -times[friend]) if times[friend]
        ]

    async def propose_petname(self, ref: str) -> str | None:
        """Return the name that a person would get if the user trusted them without choosing one."""
        view = self.view
        return await self._env.store.read(lambda db: propose_petname(db, view, find_person(db, view, ref)))

    async def summarise_readable(self) -> Readable:
        """Summarise the user's items that a trusted person can read."""
        view = self.view
        now = self._env.now()
        return await self._env.store.read(lambda db: summarise_trusted_items(db, view, now=now))

    async def trust(
        self,
        ref: str,
        *,
        petname: str | None,
        replaces: str | None = None,
        in_transaction: Callable[[sqlite3.Connection], None] | None = None,
    ) -> Person:
        """Trust a person. If `petname` is None, the person keeps their present petname.

        `replaces` names a friend whose new key this is. `in_transaction` is called in the transaction that
        stores the trust.
        """
        author = await self._resolve_person(ref)
        self._check_not_self(author, "trust")
        typed_petname = validate_new_petname(petname)
        old_key = None if replaces is None else await self._resolve_replaced(replaces, author)
        if old_key is not None:
            # The user has confirmed that this name means the new key.
            typed_petname = typed_petname or self.view.petname(old_key)
        new_petname = typed_petname if typed_petname is not None else self.view.petname(author)
        was_trusted = self.view.trust(author) is Trust.TRUSTED

        trust_ended_at = 0

        def store_trust(db: sqlite3.Connection) -> None:
            nonlocal trust_ended_at
            if old_key is not None:
                old_name = retired_petname(db, self.view, old_key)
                set_opinion(db, old_key, Trust.TRUSTED, old_name, self._env.now())
                self._withdraw_trust(db, old_key)
            if typed_petname is not None and is_known_key_prefix(db, typed_petname, self.view.me):
                raise DomainError(
                    ErrorCode.CONFLICT,
                    f"{typed_petname!r} is the beginning of somebody's id",
                    "choose another name",
                )
            petname_holder = None if new_petname is None else holder_of_petname(db, new_petname)
            if petname_holder is not None and petname_holder != author:
                if self.view.trust(petname_holder) is not Trust.NONE:
                    raise DomainError(
                        ErrorCode.CONFLICT,
                        f"the name {new_petname!r} already belongs to somebody else",
                        "choose another name",
                    )
                # Only the petname is left of that person. Perhaps the wrong key was trusted first.
                forget_opinion(db, petname_holder)
            trust_ended_at = trust_end_time(db, author)
            set_opinion(db, author, Trust.TRUSTED, new_petname, self._env.now())
            if typed_petname is not None:
                mark_petname_chosen(db, author, typed_petname)
            if in_transaction is not None:
                in_transaction(db)

        if old_key is None:
            await self._env.store.write(store_trust)
        else:
            await self._write_and_withdraw_vouch(old_key, store_trust)
        await self._env.store.pause.allow(_key_permission_id(TRUSTED, author))
        await self.refresh()
        await self.grant_current_key()
        if not was_trusted:
            # After the refresh: what arrives is judged by the view of that moment.
            now = self._env.now()
            await self._env.store.write(
                lambda db: queue_newest_as_news(db, author, after=trust_ended_at, now=now)
            )
        await self.changed.notify()
        if old_key is not None:
            await self.note_revocation()
        return await self._describe(author)

    async def untrust(self, ref: str) -> Person:
        author = await self._resolve_person(ref)
        self._check_not_self(author, "untrust")
        if (trust := self.view.trust(author)) is not Trust.TRUSTED:
            is_blocked = trust is Trust.BLOCKED
            raise DomainError(
                ErrorCode.CONFLICT,
                f"{self.view.label(author)} is not trusted" + (" but blocked" if is_blocked else ""),
                NextStep(Step.UNBLOCK_PERSON, {"person": did_key(author)}) if is_blocked else "",
            )
        withdraw_trust = partial(self._withdraw_trust, author=author)
        was_vouch_withdrawn = await self._write_and_withdraw_vouch(author, withdraw_trust)
        await self.refresh()
        await self.changed.notify()
        await self.note_revocation()
        warnings = await self._warn_unheard(self.view.trusted if was_vouch_withdrawn else (), "this")
        return replace(await self._describe(author), vouch_withdrawn=was_vouch_withdrawn, warnings=warnings)

    async def _warn_unheard(self, people: Iterable[AuthorId], event: str) -> tuple[str, ...]:
        return (await self._env.store.read(read_due_upgrades)).warn_unheard(self.view, people, event)

    async def note_revocation(self) -> None:
        """Note a block, an untrust or a device's removal, so that a shutdown can tell whether it has left."""
        await self._write_or_wait_for_room(lambda db: note_revocation(db, self._env.now()))

    def _withdraw_trust(self, db: sqlite3.Connection, author: AuthorId) -> None:
        remember_acquaintances(db, acquaintances(db, self.view.me))
        withdraw_opinion(db, author, self._env.now())
        retire_trusted_key(db, self._env)

    async def _resolve_replaced(self, ref: str, successor: AuthorId) -> AuthorId:
        friend = await self._resolve_person(ref)
        if friend == successor or friend not in self.view.trusted:
            problem = f"{self.view.label(friend)} is not another friend, and so cannot be replaced"
            raise DomainError(ErrorCode.CONFLICT, problem, NextStep(Step.LIST_PEOPLE))
        return friend

    async def foresee_block(self, ref: str) -> Person:
        """Describe a person as the reply to a block would, but with the `items` that it would delete."""
        author = await self._resolve_person(ref)
        self._check_not_self(author, "block")
        view = self.view
        person = await self._describe(author)

        def foresee(db: sqlite3.Connection) -> Person:
            teams = circles_to_expel_from(db, view.me, [author])
            ties = remaining_ties(db, view, author, without_teams=[team.id for team in teams])
            return replace(
                person,
                trust=Trust.BLOCKED,
                items=count_items_outside_circles(db, author),
                vouch_withdrawn=person.vouched,
                removed_from=tuple(circle_label(view, team) for team in teams),
                ties=replace(ties, searched_teams=()),
            )

        return await self._env.store.read(foresee)

    async def block(self, ref: str) -> Person:
        author = await self._resolve_person(ref)
        self._check_not_self(author, "block")
        petname = self.view.petname(author)
        teams_before = common_teams(self.view, author)
        grants: list[Record] = []

        def store_block(db: sqlite3.Connection) -> None:
            # The members of their circles stay acquaintances.
            remember_acquaintances(db, acquaintances(db, self.view.me))
            set_opinion(db, author, Trust.BLOCKED, petname, self._env.now())
            retire_trusted_key(db, self._env)
            end_set_epochs(db, self.view.me, author)
            # Other members would go on giving them what the user writes there.
            grants[:] = expel_blocked(db, self._env, [author])
            forget_blocked(db, author)

        was_vouch_withdrawn = await self._write_and_withdraw_vouch(author, store_block)
        await self.on_circles_changed(grants)
        await self.note_revocation()
        teams_after = common_teams(self.view, author)
        teams_left = [team for circle, team in teams_before.items() if circle not in teams_after]
        # Others learn only of the block's effects: a removal from a team, and the end of a vouch.
        people_to_tell = {member for team in teams_left for member in team.people}
        if was_vouch_withdrawn:
            people_to_tell |= self.view.trusted
        return replace(
            await self._describe(author),
            vouch_withdrawn=was_vouch_withdrawn,
            removed_from=tuple(team.name for team in teams_left),
            warnings=await self._warn_unheard(people_to_tell, "what the block has changed"),
        )

    async def unblock(self, ref: str) -> Person:
        author = await self._resolve_person(ref)
        if self.view.trust(author) is not Trust.BLOCKED:
            raise DomainError(ErrorCode.CONFLICT, f"{self.view.label(author)} is not blocked")
        await self._env.store.write(lambda db: withdraw_opinion(db, author, self._env.now()))
        await self.refresh()
        await self.changed.notify()
        return await self._describe(author)

    async def vouch(self, ref: str, *, withdraw: bool) -> Person:
        author = await self._resolve_person(ref)
        self._check_not_self(author, "vouch for")
        if not withdraw and self.view.trust(author) is not Trust.TRUSTED:
            raise DomainError(
                ErrorCode.CONFLICT,
                f"you do not trust {self.view.label(author)} yourself",
                NextStep(Step.TRUST_PERSON, {"person": did_key(author)}),
            )
        me = self._env.keys.author
        old_vouch = await self._env.store.read(lambda db: current_vouch(db, me, author))
        if self._publisher is not None:
            await self._publisher.write_public(
                "vouch", Vouch(author, not withdraw), replaces=() if old_vouch is None else (old_vouch,)
            )
        await self.refresh()
        return await self._describe(author)

    async def _write_and_withdraw_vouch(
        self, author: AuthorId, write_change: Callable[[sqlite3.Connection], None]
    ) -> bool:
        """Run `write_change`, and withdraw the user's vouch for `author` in the same transaction.

        Return whether there was a vouch. If the vouch stayed, the user's friends would go on counting
        `author` as a friend of a friend, although the user no longer trusts `author`.
        """
        me = self._env.keys.author
        if self._publisher is None or author not in self.view.vouches.get(me, frozenset()):
            await self._env.store.write(write_change)
            return False
        old_vouch = await self._env.store.read(lambda db: current_vouch(db, me, author))
        replaces = () if old_vouch is None else (old_vouch,)
        await self._publisher.write_public(
            "vouch", Vouch(author, False), replaces=replaces, in_transaction=write_change
        )
        return True

    async def grant_current_key(self, circle: str = TRUSTED) -> None:
        """Give a circle's current key to all devices that its members have now.

        If the circle has no current key, one is created. So a new member gets the keys of earlier items at
        once, and learns that the user trusts them.
        """
        env = self._env
        members = self.view.readers(circle)

        def write_key_grants(db: sqlite3.Connection) -> list[Record]:
            if name_in(circle) is not None:
                return []  # Any member gives a named circle's keys on.
            if read_current_key(db, env.keys.author, circle) is None:
                return ensure_current_key(db, env, circle, members)[1]
            return write_grants(db, env, circle, members)

        grants = await self._write_grants(write_key_grants)
        if grants and self._publisher is not None:
            self._publisher.announce_stored(grants)

    async def _write_grants(self, write: Callable[[sqlite3.Connection], list[Record]]) -> list[Record]:
        """Write grants as upkeep. A removed device writes none, and its start or export goes on."""
        try:
            return await self._env.store.write(write)
        except ComputerRemoved:
            return []

    def may_get_key(self, circle: str, reader: AuthorId) -> bool:
        """Tell whether a reader may get a circle's key now.

        Sharing is paused after a restore, since the restored data may list readers whom the user has removed.
        During the pause, a reader gets a key only if an action of the user has allowed it.
        """
        return reader == self.view.me or not self._env.store.pause.is_blocked(
            _key_permission_id(circle, reader)
        )

    async def release_keys(self, records: Sequence[Record]) -> None:
        """Let the current readers of `records` get the keys for these records, although sharing is paused.

        That is safe because the user has just written the records for these readers.
        """
        store = self._env.store
        tags = set(map(scope_of, records))
        if not store.pause.is_active:
            return
        circles = await store.read(lambda db: {epoch.circle for tag in tags if (epoch := epoch_of(db, tag))})
        await self.release_circle_keys(circles)

    async def release_circle_keys(self, circles: Iterable[str]) -> None:
        """Let the current readers of `circles` get the circles' keys, although sharing is paused."""
        store = self._env.store
        view = self.view
        if await store.pause.allow(
            *(_key_permission_id(circle, reader) for circle in circles for reader in view.readers(circle))
        ):
            await self.changed.notify()

    async def on_circles_changed(self, grants: Sequence[Record]) -> None:
        """Refresh the view after a circle's members changed, or the user joined or left a circle.

        Also send `grants`, the records that give a circle's key to its members.
        """
        await self.refresh()
        if grants and self._publisher is not None:
            self._publisher.announce_stored(grants)
        await self.changed.notify()

    async def _resolve_person(self, ref: str) -> AuthorId:
        view = self.view
        return await self._env.store.read(lambda db: find_person(db, view, ref))

    async def _describe(self, author: AuthorId) -> Person:
        view = self.view
        online = self.online()
        return await self._env.store.read(
            lambda db: _describe_person(
                db,
                author,
                view,
                online,
                count_notes_by_author(db).get(author, 0),
                last_heard_times(db),
                trust_shown(db, view.me),
            )
        )

    def _check_not_self(self, author: AuthorId, verb: str) -> None:
        if author == self._env.keys.author:
            raise DomainError(ErrorCode.CONFLICT, f"you cannot {verb} yourself")


def _key_permission_id(circle: str, reader: AuthorId) -> str:
    """Return the name of the action "give this circle's key to `reader`", for `SharingPause.allow`."""
    return f"key {circle} {reader.hex()}"


def _describe_person(
    db: sqlite3.Connection,
    author: AuthorId,
    view: PeopleView,
    online: frozenset[AuthorId],
    item_count: int,
    last_seen: Mapping[AuthorId, int],
    has_trusted: Mapping[AuthorId, bool],
) -> Person:
    name = view.names.get(author) or relayed_name_of(db, author)
    other_name = None if author == view.me else name
    distinct_name = view.distinct_name(author, other_name) if other_name else name
    namesakes = view.namesakes.known_as(other_name) - {author} if other_name else ()
    old_key = find_replaceable_friend(view, author, online, last_seen) if namesakes else None
    return Person(
        id=did_key(author),
        name=name,
        distinct_name=None if distinct_name == name else distinct_name,
        namesakes=tuple(sorted(map(did_key, namesakes))),
        may_replace=did_key(old_key) if old_key else None,
        known_by=tuple(map(did_key, view.leads.get(author, ()))),
        petname=view.petname(author),
        trust=view.trust(author),
        distance=view.distances.get(author),
        circles=view.circles_with(author),
        former_circles=view.circles_left_by(author),
        met_in=view.past_shared_circles.get(author, ()),
        member_name=view.member_names.display_names.get(author),
        fingerprint=fingerprint(author),
        items=item_count,
        devices=len(devices_of(db, author)),
        online=author in online or author == view.me,
        last_seen=last_seen.get(author),
        vouched=author in view.vouches.get(view.me, frozenset()),
        vouched_by=tuple(
            did_key(other) for other in sorted(view.trusted) if author in view.vouches.get(other, frozenset())
        ),
        doubted=author in view.doubted_authors,
        granted=has_trusted.get(author, False),
        trusted_you=has_trusted.get(author),
        untrusted=author in view.untrusted,
        ties=remaining_ties(db, view, author) if author in view.blocked or author in view.untrusted else None,
    )
