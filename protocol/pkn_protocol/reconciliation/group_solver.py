"""The responder's side of a comparison's second level: finding the differing ids (SPEC, Reconciliation)."""

from collections.abc import Iterator, Sequence
from dataclasses import field

import numpy as np

from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.channel.messages import Form, Group, IdsAsk, Part
from pkn_protocol.chunks import split_bytes
from pkn_protocol.number_sets import are_among
from pkn_protocol.reconciliation.groups import UNIT_BYTES, IdTable, in_parts, whole_data
from pkn_protocol.reconciliation.pace import FIRST_SYMBOLS, next_symbols
from pkn_protocol.reconciliation.rateless import Decoder
from pkn_protocol.reconciliation.rows import MAX_COMPARED_ROWS, Key
from pkn_protocol.reconciliation.short_ids import are_distinct, short_ids, shorts_of
from pkn_protocol.reconciliation.siphash import Words
from pkn_protocol.reconciliation.symbols import SYMBOL_BYTES, Symbols
from pkn_protocol.records.ids import Cid, ShortId, cid_digest, record_cid, short_id
from pkn_protocol.values import dataclass


@dataclass(slots=True)
class _GroupState:
    """The responder's state for one group of rows: the data received, the open request, and the result."""

    rows: tuple[Key, ...]
    peer_id_count: int
    form: Form
    """The encoding in which the initiator sends the group's ids, such as coded symbols or a list."""
    expected_bytes: int
    """The number of bytes that the initiator is to send in the current `form`."""
    data: bytearray
    own_ids: list[Cid] = field(default_factory=list)
    own_short_ids: Words = field(default_factory=lambda: np.empty(0, np.uint64))
    request_count: int = 0
    missing_here: tuple[ShortId | Cid, ...] = ()
    missing_there: bytes = b""
    missing_form: Form = Form.SHORT

    def compare_list(self, own_ids: Sequence[bytes]) -> None:
        """Compare the peer's complete id list with `own_ids`, and record the ids that each side is missing.

        Both results keep the order of the lists, newest first.

        Raises:
            ChannelError: the list holds something twice.
        """
        peer_id_set = dict.fromkeys(split_bytes(bytes(self.data), UNIT_BYTES[self.form]))
        if len(peer_id_set) != self.peer_id_count:
            raise ChannelError(CloseCode.BAD_MESSAGE, "a list with the same id twice")
        own_id_set = dict.fromkeys(own_ids)
        missing = (id_bytes for id_bytes in peer_id_set if id_bytes not in own_id_set)
        self.missing_here = tuple(map(record_cid if self.form is Form.WHOLE else ShortId, missing))
        self.missing_there = b"".join(id_bytes for id_bytes in own_id_set if id_bytes not in peer_id_set)
        self.missing_form = self.form


class GroupSolver:
    """The responder's decoder, which finds the ids that differ in each of the initiator's groups of rows.

    It requests more data until all differences are known.
    """

    def __init__(self, key: bytes, most_ids: int) -> None:
        self._key = key
        self._max_ids = most_ids
        self._groups: list[_GroupState] = []
        self._total_ids = 0
        self._rows: set[Key] = set()
        self._decoder: Decoder | None = None
        self._decoder_indices: dict[int, int] = {}
        """A map from the number of each group that arrives as symbols to its index in the decoder."""
        self._unsolved_group_numbers: set[int] = set()

    @property
    def rows(self) -> tuple[Key, ...]:
        """The rows of all groups."""
        return tuple(row for group in self._groups for row in group.rows)

    def take_group(self, group: Group) -> None:
        """Add a group of rows that the initiator has sent.

        Raises ChannelError if there are too many rows or ids, or if the group's data does not fit the
        encoding that the group states.
        """
        rows = tuple((group.scope, group.author, period) for period in group.periods)
        self._total_ids += group.total
        if not self._rows.isdisjoint(rows) or len(set(rows)) != len(rows):
            raise ChannelError(CloseCode.BAD_MESSAGE, "a row is in two groups")
        self._rows.update(rows)
        if len(self._rows) > MAX_COMPARED_ROWS:
            raise ChannelError(CloseCode.OVER_BUDGET, f"more than {MAX_COMPARED_ROWS} rows in a comparison")
        if self._total_ids > self._max_ids:
            raise ChannelError(CloseCode.OVER_BUDGET, f"more than {self._max_ids} ids in a comparison")
        if group.form is Form.PRINT:
            raise ChannelError(CloseCode.BAD_MESSAGE, "ids in a form that was not asked for")
        expected_bytes = group.total * UNIT_BYTES[group.form]
        if group.form is Form.CODE:
            # The sender chooses the number of first symbols, up to a limit. They have no further parts.
            expected_bytes = len(group.data)
            if not 0 < expected_bytes <= FIRST_SYMBOLS * SYMBOL_BYTES:
                raise ChannelError(CloseCode.BAD_MESSAGE, "a first code of no or too many symbols")
        self._groups.append(_GroupState(rows, group.total, group.form, expected_bytes, bytearray(group.data)))
        self._unsolved_group_numbers.add(len(self._groups) - 1)

    def take_part(self, part: Part) -> None:
        """Add further data to a group. Raises ChannelError if that data was not requested."""
        if part.group not in self._unsolved_group_numbers:
            raise ChannelError(CloseCode.BAD_MESSAGE, "a part of a group that was not asked for")
        group = self._groups[part.group]
        if part.form is not group.form or len(group.data) + len(part.data) > group.expected_bytes:
            raise ChannelError(CloseCode.BAD_MESSAGE, "another form or amount of ids than was asked for")
        group.data += part.data

    def check_whole(self) -> None:
        """Raise ChannelError if requested data is missing. Call this after the last message."""
        if any(
            len(self._groups[number].data) != self._groups[number].expected_bytes
            for number in self._unsolved_group_numbers
        ):
            raise ChannelError(CloseCode.BAD_MESSAGE, "fewer ids came than were asked for")

    def own_ids(self, ids: IdTable) -> list[IdsAsk]:
        """Accept the local ids of the groups' rows, and return the requests for more data.

        The list is empty if the differences of all groups are known.
        """
        for number, group in enumerate(self._groups):
            group.own_ids = [cid for row in group.rows for cid in ids.get(row, ())]
            group.own_short_ids = shorts_of(group.own_ids)
            if group.form is Form.CODE:
                self._decoder_indices[number] = len(self._decoder_indices)
        coded = [self._groups[number] for number in self._decoder_indices]
        self._decoder = Decoder(
            self._key, [group.own_short_ids for group in coded], [group.peer_id_count for group in coded]
        )
        return self.solve()

    def solve(self) -> list[IdsAsk]:
        """Process the received data, and return the next requests; none if all groups are solved.

        All requested data must have arrived.
        """
        requests: list[IdsAsk] = []
        unsolved = sorted(self._unsolved_group_numbers)
        coded = [number for number in unsolved if self._groups[number].form is Form.CODE]
        requests += self._solve_coded_groups(coded)
        for number in unsolved:
            if self._groups[number].form is not Form.CODE:
                requests += self._solve_listed_group(number)
        # Update the groups only after both passes, since a request can change a group's form.
        for request in requests:
            group = self._groups[request.group]
            group.form = request.form
            group.data = bytearray()
            group.request_count += 1
            count = request.count if request.form is Form.CODE else group.peer_id_count
            group.expected_bytes = UNIT_BYTES[request.form] * (1 if request.form is Form.PRINT else count)
        self._unsolved_group_numbers = {request.group for request in requests}
        return requests

    def lacked_here(self) -> Iterator[tuple[tuple[Key, ...], tuple[ShortId | Cid, ...]]]:
        """Yield the rows of each group in which this side lacks records, with the ids of those records."""
        for group in self._groups:
            if group.missing_here:
                yield group.rows, group.missing_here

    def lacked_there(self) -> Iterator[Part]:
        """Yield the ids that the peer is missing, as parts of messages."""
        for number, group in enumerate(self._groups):
            if group.missing_there:
                yield from in_parts(number, group.missing_form, group.missing_there)

    def _solve_coded_groups(self, numbers: Sequence[int]) -> Iterator[IdsAsk]:
        if self._decoder is None or not numbers:
            return
        new_symbol_counts = np.zeros(len(self._decoder_indices), np.int64)
        for number in numbers:
            new_symbol_counts[self._decoder_indices[number]] = len(self._groups[number].data) // SYMBOL_BYTES
        data = b"".join(self._groups[number].data for number in numbers)
        self._decoder.add(Symbols.from_bytes(data), new_symbol_counts)
        is_complete_by_set = self._decoder.complete()
        estimates = self._decoder.estimates()
        only_there, only_here = self._decoder.differences()
        for number in numbers:
            group = self._groups[number]
            index = self._decoder_indices[number]
            if not are_distinct(group.own_short_ids):
                yield IdsAsk(number, Form.WHOLE)
            elif (
                is_complete_by_set[index]
                and len(group.own_ids) - len(only_here[index]) + len(only_there[index]) == group.peer_id_count
            ):
                yield from self._apply_differences(number, only_there[index], only_here[index])
            else:
                symbol_count = int(self._decoder.lengths[index])
                count = next_symbols(
                    symbol_count, float(estimates[index]), group.peer_id_count, group.request_count
                )
                yield IdsAsk(number, Form.CODE, count) if count else IdsAsk(number, Form.SHORT)

    def _solve_listed_group(self, number: int) -> Iterator[IdsAsk]:
        group = self._groups[number]
        match group.form:
            case Form.SHORT if not are_distinct(group.own_short_ids):
                yield IdsAsk(number, Form.WHOLE)
            case Form.SHORT:
                group.compare_list(list(map(short_id, group.own_ids)))
                if not group.missing_here and not group.missing_there:
                    yield IdsAsk(number, Form.PRINT)
            case Form.WHOLE:
                group.compare_list(list(map(cid_digest, group.own_ids)))
            case Form.PRINT:
                # Equal fingerprints mean that the differing records have arrived or been deleted meanwhile.
                if bytes(group.data) != whole_data(Form.PRINT, group.own_ids):
                    yield IdsAsk(number, Form.WHOLE)
            case Form.CODE:
                raise ValueError("a code is no list")

    def _apply_differences(self, number: int, only_there: Words, only_here: Words) -> Iterator[IdsAsk]:
        group = self._groups[number]
        if not len(only_there) and not len(only_here):
            # The rows differ and the short ids do not.
            yield IdsAsk(number, Form.PRINT)
            return
        group.missing_here = short_ids(only_there)
        # In the order of the rows, newest first.
        group.missing_there = (
            group.own_short_ids[are_among(group.own_short_ids, only_here)].astype("<u8").tobytes()
        )
