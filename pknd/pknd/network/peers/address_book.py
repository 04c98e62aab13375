"""The addresses of one peer: which are kept, and in which order they are dialled. No I/O."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from pkn_protocol.values import value_class
from pknd.network.peers.dial_outcome import DialFailure, DialOutcome

Address = tuple[str, int]

MAX_LEARNED_ADDRESSES = 8
"""Addresses that were not given: so many that have worked, and so many that have not."""
PUBLIC, INVITATION = "public", "invitation"
_GIVEN = {PUBLIC: 1, INVITATION: 2, "manual": 3}
"""Origins whose addresses are never pushed out. An address keeps the highest one."""


@value_class
class AddressEntry:
    """An address with its last success and failure, in ms since 1970."""

    address: Address
    origin: str
    worked: int | None = None
    failed: int | None = None
    failure: DialFailure | None = None
    is_failing: bool = False
    """The failure came last. The times cannot tell, since the clock may be set."""

    @property
    def is_given(self) -> bool:
        return self.origin in _GIVEN


class AddressBook:
    """`entries` has the best address first. It is replaced as a whole, since threads read it."""

    def __init__(self) -> None:
        self.entries: tuple[AddressEntry, ...] = ()
        self.misleading: set[Address] = set()
        """Learned addresses at which another device answered. They rest until they are named again."""
        self.public: Address | None = None
        self._lead: Address | None = None
        """Where the peer was last announced or met."""

    @property
    def has_given(self) -> bool:
        return any(entry.is_given for entry in self.entries)

    def to_dial(self) -> tuple[Address, ...]:
        return tuple(entry.address for entry in self.entries if entry.address not in self.misleading)

    def add(self, entries: Iterable[AddressEntry]) -> bool:
        """Add addresses, the best first. Return whether there is a new one to dial."""
        before, known = self.to_dial(), {entry.address: entry for entry in self.entries}
        named = {entry.address: entry for entry in entries}
        for address, new in named.items():
            old = known.pop(address, new)
            is_higher = _GIVEN.get(new.origin, 0) > _GIVEN.get(old.origin, 0)
            named[address] = replace(old, origin=new.origin) if is_higher else old
        self.misleading -= named.keys()
        self._keep([*named.values(), *known.values()])
        return not set(self.to_dial()) <= set(before)

    def announce(self, addresses: tuple[Address, ...]) -> None:
        """Add the addresses of an announcement, in place of earlier ones that never worked."""
        self._lead = addresses[0]
        self._keep(e for e in self.entries if e.origin != "mdns" or e.worked or e.address in addresses)
        self.add(AddressEntry(address, "mdns") for address in addresses)

    def set_public(self, address: Address | None) -> None:
        """Take the address that the peer names as its own. A peer has one at most."""
        self.public = address
        self._keep(entry for entry in self.entries if entry.origin != PUBLIC or entry.address == address)
        self.add([AddressEntry(address, PUBLIC)] if address else [])

    def is_unproven(self, address: Address) -> bool:
        """Tell whether only an invitation ties an address to this peer. A team's link names others' too."""
        return any(e.address == address and e.origin == INVITATION and not e.worked for e in self.entries)

    def remove(self, address: Address) -> None:
        self._keep(entry for entry in self.entries if entry.address != address)

    def note_success(self, address: Address, now: int) -> None:
        self._lead = address
        self._keep(
            replace(e, worked=now, is_failing=False) if e.address == address else e for e in self.entries
        )

    def note_failure(self, address: Address, failure: DialFailure, now: int) -> None:
        if failure.outcome in (DialOutcome.SELF, DialOutcome.WRONG_DEVICE):
            self.misleading.add(address)
        self._keep(
            replace(entry, failed=now, failure=failure, is_failing=True)
            if entry.address == address
            else entry
            for entry in self.entries
        )

    def _keep(self, entries: Iterable[AddressEntry]) -> None:
        ranked = sorted(entries, key=lambda e: (e.address != self._lead, not e.is_given, -(e.worked or 0)))
        learned = [entry for entry in ranked if not entry.is_given]
        surplus = [entry for entry in learned if entry.worked][MAX_LEARNED_ADDRESSES:]
        surplus += [entry for entry in learned if not entry.worked][MAX_LEARNED_ADDRESSES:]
        ranked.sort(key=lambda entry: entry.is_failing and entry.address != self._lead)
        self.entries = tuple(entry for entry in ranked if entry not in surplus)
        self.misleading &= {entry.address for entry in self.entries if not entry.is_given}
