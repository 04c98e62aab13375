"""Sentences on who has the user's writing, and on trust that is not returned. All front ends share them."""

from collections import defaultdict
from collections.abc import Callable, Sequence
from typing import NamedTuple

from pkn_protocol.amounts import count, join_with_and
from pkn_protocol.control.readership import Holders, Possession, Reader, Readership, Refusal, RefusedReader
from pkn_protocol.naming import PersonName, name_author

MAX_NAMED_READERS = 4
"""A larger group of readers is counted, unless the user asks for the whole list."""
_REFUSAL_CLAUSES = {
    Refusal.BLOCKED: "whom you blocked",
    Refusal.UNTRUSTED: "whom you no longer trust",
    Refusal.OUT_OF_TEAM: "no longer in the team",
}
_POSSESSION_PHRASES = {
    Possession.CONFIRMED: "{has} it",
    Possession.THROUGH_OTHERS: "can still get it from its other readers",
    Possession.POSSIBLE: "may have it",
    Possession.EARLIER_VERSION: "may have an earlier version",
}


def not_trusted_yet(names: Sequence[str]) -> str:
    """Say that people have not trusted the user. The opposite is never said, since an untrust is silent."""
    subject = join_with_and(names) if len(names) <= MAX_NAMED_READERS else f"{len(names)} people"
    return f"{subject} {'has' if len(names) == 1 else 'have'} not trusted you yet"


def has_counted_group(readership: Readership) -> bool:
    """Tell whether the short description leaves out names."""
    confirmed_count = sum(reader.confirmed for reader in readership.readers)
    refused_counts = map(len, _group_refused(readership.refused).values())
    return (
        max(confirmed_count, len(readership.readers) - confirmed_count, *refused_counts) > MAX_NAMED_READERS
    )


def _group_refused(refused: Sequence[RefusedReader]) -> dict[tuple[Refusal, Possession], list[Reader]]:
    groups = defaultdict(list)
    for entry in refused:
        groups[entry.refusal, entry.possession].append(entry.reader)
    return groups


class ReaderWords(NamedTuple):
    """The sentences in the style of one front end, which has its own words for names, times and items."""

    name: Callable[[PersonName], str]
    ago: Callable[[int], str]
    deleted_item: str = "deleted item"
    deleted_items: str = "deleted items"

    def describe(
        self, readership: Readership, *, is_edited: bool, is_file: bool = False, in_full: bool = False
    ) -> str:
        """Say who has a version, and of whom that is unknown. Nobody is said to lack it."""
        readers = readership.readers
        confirmed = [reader for reader in readers if reader.confirmed]
        unconfirmed = [reader for reader in readers if not reader.confirmed]
        sentences = []
        if confirmed:
            subject = _count_among(confirmed, readers)
            if in_full or len(confirmed) <= MAX_NAMED_READERS:
                subject = join_with_and(self._names(confirmed))
            verb = "has" if len(confirmed) == 1 else "have"
            what = "this version" if is_edited else "it"
            if is_file:
                what = "the summary of this version" if is_edited else "its summary"
            sentences.append(f"{subject} {verb} {what}.")
        if unconfirmed:
            group = f"the other {len(unconfirmed)}" if confirmed else f"its {len(unconfirmed)} readers"
            if in_full or len(unconfirmed) <= MAX_NAMED_READERS:
                group = join_with_and([self._with_presence(reader) for reader in unconfirmed])
            if all(reader.online and reader.trusted_you is not False for reader in unconfirmed):
                sentences.append(f"It is on its way to {group}.")
            else:
                sentences.append(f"pkn cannot tell yet whether it has reached {group}.")
        sentences += self._describe_parcels(unconfirmed, in_full=in_full)
        if held_back := [reader for reader in readers if reader.held_back]:
            names = join_with_and(self._names(held_back))
            sentences.append(f"You have untrusted {names} since, so it waits until you meet.")
        if untrusting := [reader for reader in readers if reader.trusted_you is False]:
            sentences.append(f"{not_trusted_yet(self._names(untrusting))}.")
        for (refusal, possession), people in _group_refused(readership.refused).items():
            is_named = in_full or len(people) <= MAX_NAMED_READERS
            subject = join_with_and(self._names(people)) if is_named else f"{len(people)} people"
            phrase = _POSSESSION_PHRASES[possession].format(has="has" if len(people) == 1 else "have")
            sentences.append(f"{subject}, {_REFUSAL_CLAUSES[refusal]}, {phrase}.")
        if readership.public:
            sentences.append("It is public, so it may have other readers too.")
        return " ".join(sentences)

    def describe_holders(self, holders: Holders) -> str:
        """Say who may still have deleted items, in a clause without a full stop."""
        readers = [holder.reader for holder in holders.holders]
        item_counts = {holder.items for holder in holders.holders}
        items = count(max(item_counts), self.deleted_item, self.deleted_items)
        if len(item_counts) > 1:
            items = f"up to {items}"
        subject = f"{len(readers)} readers"
        if len(readers) <= MAX_NAMED_READERS:
            subject = join_with_and([self._with_presence(reader) for reader in readers])
        unknown_holders = ", and so may unknown readers of what was public" if holders.public else ""
        return f"{subject} may still have {items}{unknown_holders}"

    def _describe_parcels(self, readers: Sequence[Reader], *, in_full: bool) -> list[str]:
        """Say which helpers keep a version for these readers, as in "Left with Server for Ben."."""
        sentences = []
        for helpers in sorted({reader.left_with for reader in readers if reader.left_with}):
            group = [reader for reader in readers if reader.left_with == helpers]
            is_named = in_full or len(group) <= MAX_NAMED_READERS
            subject = join_with_and(self._names(group)) if is_named else f"{len(group)} of them"
            helper_names = [self.name(PersonName(helper)) for helper in helpers]
            sentences.append(f"Left with {join_with_and(helper_names)} for {subject}.")
        return sentences

    def _names(self, readers: Sequence[Reader]) -> list[str]:
        return [self.name(name_author(reader)) for reader in readers]

    def _with_presence(self, reader: Reader) -> str:
        name = self.name(name_author(reader))
        presence = self._presence(reader)
        return f"{name} ({presence})" if presence else name

    def _presence(self, reader: Reader) -> str:
        if reader.online:
            return "online now"
        return "" if reader.last_connected is None else f"last connected {self.ago(reader.last_connected)}"


def _count_among(group: Sequence[Reader], readers: Sequence[Reader]) -> str:
    if len(group) == len(readers):
        return f"All {len(readers)} known readers"
    return f"{len(group)} of {len(readers)} known readers"
