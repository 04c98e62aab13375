"""Leads: the friends of partners, whose public summaries are kept (SPEC, Leads)."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import field
from itertools import chain, islice

from pkn_protocol.channel.messages import MAX_LEADS
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.trust.quotas import circle_cuts
from pkn_protocol.values import value_class

MAX_PARTNER_TEAM_SIZE = 32
"""The largest team whose writers count as partners. In a larger team, people seldom know each other."""
LIST_LIFETIME_MS = 30 * 86_400_000
"""How long a list of leads lasts without a connection to its device.

During that time, no deletion reaches the records of its leads.
"""
MAX_LEADS_BYTES = 32 * 1024 * 1024
"""Limit on the records of all leads together: about 50,000 summaries."""
LEADS_DISK_DIVISOR = 50
"""The disk limit divided by this is for leads' records. With indexes they take five times as much."""
HEADROOM_DIVISOR = 10
"""A cut also frees a lead's share divided by this, so that not every new record raises a floor."""


@value_class
class LeadList:
    """The friends that a partner's device has named, and the time of the last connection to it (ms)."""

    partner: AuthorId
    device: DeviceId
    last_connected: int
    authors: tuple[AuthorId, ...]


@value_class
class Partners:
    """The people with whom the user exchanges leads, and the leads that go in both directions.

    `own_friends` are the friends whom the user names to partners. `lead_lists` has the friends whom each
    partner has named.
    """

    people: frozenset[AuthorId] = frozenset()
    own_friends: tuple[AuthorId, ...] = ()
    lead_lists: Mapping[AuthorId, frozenset[AuthorId]] = field(default_factory=dict)

    def friends_named_to(self, person: AuthorId) -> tuple[AuthorId, ...]:
        """Return the friends whom the user names to a person. Only a partner gets any."""
        if person not in self.people:
            return ()
        return tuple(islice((friend for friend in self.own_friends if friend != person), MAX_LEADS))

    def leads(self, known: Collection[AuthorId]) -> dict[AuthorId, tuple[AuthorId, ...]]:
        """Map each listed author who is not `known` to the partners who named them."""
        leads: dict[AuthorId, tuple[AuthorId, ...]] = {}
        for partner in sorted(self.lead_lists):
            for author in self.lead_lists[partner].difference(known):
                leads[author] = (*leads.get(author, ()), partner)
        return leads


def current_lead_lists(
    lists: Iterable[LeadList], partners: Collection[AuthorId], now: int
) -> dict[AuthorId, frozenset[AuthorId]]:
    """Merge the lists from each partner's devices, leaving out lists that have expired at `now`."""
    by_partner: dict[AuthorId, list[tuple[AuthorId, ...]]] = {}
    for lead_list in sorted(lists, key=lambda lead_list: (-lead_list.last_connected, lead_list.device)):
        if lead_list.partner in partners and now - lead_list.last_connected < LIST_LIFETIME_MS:
            by_partner.setdefault(lead_list.partner, []).append(lead_list.authors)
    return {
        partner: frozenset(islice(dict.fromkeys(chain(*device_lists)), MAX_LEADS))
        for partner, device_lists in by_partner.items()
    }


def leads_disk_budget(max_disk: int) -> int:
    """Return the bytes for the records of all leads."""
    return min(MAX_LEADS_BYTES, max(0, max_disk) // LEADS_DISK_DIVISOR)


def lead_size_limits(
    lists: Iterable[Collection[AuthorId]], sizes: Mapping[AuthorId, int], budget: int
) -> dict[AuthorId, int]:
    """Map each lead who must lose records to the bytes that they keep. `sizes` has each lead's bytes."""
    return {
        author: size - size // HEADROOM_DIVISOR for author, size in circle_cuts(lists, sizes, budget).items()
    }
