"""The initiator's side of a comparison's second level: ids of the differing rows (SPEC, Reconciliation).

A *group* consists of the rows of one author in one scope. Records that belong to no month, such as profiles
and devices, are called *standing*. They form separate groups, since they are needed first.

Each group is encoded separately, so that a malicious author can disturb the comparison of only their own
rows.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence

import numpy as np

from pkn_protocol.channel.errors import ChannelError, CloseCode
from pkn_protocol.channel.messages import MAX_DATA_BYTES, MAX_PERIODS, Form, Group, IdsAsk, Part
from pkn_protocol.chunks import split_bytes
from pkn_protocol.reconciliation.pace import MAX_REQUESTS_PER_SET, first_symbols, most_symbols
from pkn_protocol.reconciliation.rateless import Encoder
from pkn_protocol.reconciliation.rows import Key
from pkn_protocol.reconciliation.short_ids import DIGEST_BYTES, PRINT_BYTES, are_distinct, print_of, shorts_of
from pkn_protocol.reconciliation.siphash import Words
from pkn_protocol.reconciliation.symbols import SYMBOL_BYTES
from pkn_protocol.records.ids import SHORT_BYTES, Cid, cid_digest

type IdTable = Mapping[Key, Sequence[Cid]]
LISTED_AT_ONCE = 30
"""The most ids for which a group is sent as a plain list instead of coded symbols.

The list saves a round trip or bytes. The threshold is lower if many groups differ.
"""
_MOSTLY_NEW_ROWS_RATIO, _MAX_LISTED_NEW_IDS = 4, 1024
"""The rule for rows that are mostly new to the peer.

If the peer can have at most one in `_MOSTLY_NEW_ROWS_RATIO` of the differing rows, groups of up to
`_MAX_LISTED_NEW_IDS` ids are sent as plain lists.
"""
UNIT_BYTES: Mapping[Form, int] = {
    Form.CODE: SYMBOL_BYTES,
    Form.SHORT: SHORT_BYTES,
    Form.WHOLE: DIGEST_BYTES,
    Form.PRINT: PRINT_BYTES,
}


def newest_first(key: Key) -> tuple[bool, int, bytes, bytes]:
    """Return a sort key for rows that puts period 0 first, and then the newest periods.

    Period 0 has the records that belong to no month. These say which devices belong to whom.
    """
    return (key[2] != 0, -key[2], key[0], key[1])


def grouped(rows: Iterable[Key]) -> list[list[Key]]:
    """Group rows by author and scope, in order of first appearance.

    A row of period 0, whose records belong to no month, forms a group of its own.
    """
    groups: dict[tuple[bytes, bytes, bool, int], list[Key]] = {}
    sizes: dict[tuple[bytes, bytes, bool], int] = {}
    for row in rows:
        group_key = (row[0], row[1], row[2] == 0)
        row_count = sizes.get(group_key, 0)
        sizes[group_key] = row_count + 1
        groups.setdefault((*group_key, row_count // MAX_PERIODS), []).append(row)
    return list(groups.values())


def whole_data(form: Form, ids: Sequence[Cid]) -> bytes:
    """Encode a complete set of ids as short ids, full digests or a fingerprint, depending on `form`."""
    match form:
        case Form.SHORT:
            return shorts_of(ids).astype("<u8").tobytes()
        case Form.WHOLE:
            return b"".join(map(cid_digest, ids))
        case Form.PRINT:
            return print_of(ids)
        case Form.CODE:
            raise ValueError("a code has no end")


def in_parts(group: int, form: Form, data: bytes) -> Iterator[Part]:
    """Split one group's data into parts that fit into messages. Yield at least one part."""
    size = MAX_DATA_BYTES // UNIT_BYTES[form] * UNIT_BYTES[form]
    for chunk in split_bytes(data, size) or [b""]:
        yield Part(group, form, chunk)


class GroupSource:
    """The initiator's encoder, which sends the ids of the differing rows in groups.

    `rows_there` is an upper bound on how many of these rows the peer has too, with different contents.
    """

    def __init__(self, key: bytes, rows: Sequence[Key], ids: IdTable, *, rows_there: int) -> None:
        self._rows = grouped(rows)
        self._ids = [[cid for row in group for cid in ids.get(row, ())] for group in self._rows]
        short_id_sets = [shorts_of(group) for group in self._ids]
        symbol_count = first_symbols(len(self._rows))
        # For ids that the peer is missing altogether, a list is shortest: it names just what is then fetched.
        max_listed = (
            _max_plain_list_ids(symbol_count)
            if rows_there * _MOSTLY_NEW_ROWS_RATIO > len(rows)
            else _MAX_LISTED_NEW_IDS
        )
        if rows_there == 0:
            max_listed = max(map(len, short_id_sets), default=0)
        self._encoding_per_group = [_choose_form(group, max_listed) for group in short_id_sets]
        self._coded_group_numbers = [
            number for number, form in enumerate(self._encoding_per_group) if form is Form.CODE
        ]
        self._encoder_indices = {number: index for index, number in enumerate(self._coded_group_numbers)}
        self._encoder = Encoder(key, [short_id_sets[number] for number in self._coded_group_numbers])
        self._first_symbol_count = symbol_count
        self._request_counts: dict[int, int] = {}
        self._sent_lists: set[tuple[int, Form]] = {
            (number, form) for number, form in enumerate(self._encoding_per_group) if form is not Form.CODE
        }

    def __len__(self) -> int:
        return len(self._rows)

    def rows(self, number: int) -> Sequence[Key]:
        return self._rows[number]

    def first(self) -> tuple[list[Group], list[Part]]:
        """Return the data that is sent before any request: all groups, and the parts that continue them.

        Each group carries as much of its data as fits into one message.
        """
        symbols_by_group = self._encode_symbols(
            dict.fromkeys(self._coded_group_numbers, self._first_symbol_count)
        )
        groups = []
        remaining_parts = []
        for number, (rows, ids, form) in enumerate(
            zip(self._rows, self._ids, self._encoding_per_group, strict=True)
        ):
            data = symbols_by_group[number] if form is Form.CODE else whole_data(form, ids)
            first_part, *later_parts = in_parts(number, form, data)
            periods = tuple(row[2] for row in rows)
            groups.append(Group(rows[0][0], rows[0][1], periods, len(ids), form, first_part.data))
            remaining_parts += later_parts
        return groups, remaining_parts

    def answer(self, asks: Sequence[IdsAsk]) -> Iterator[Part]:
        """Yield the symbols or id lists that the responder has requested.

        Raises ChannelError if a request names an unknown group, asks for too many symbols, or repeats another
        request. It does so too if one group is requested too often.
        """
        symbols_by_group = self._encode_symbols(self._accept_requests(asks))
        for request in asks:
            if request.form is Form.CODE:
                yield from in_parts(request.group, request.form, symbols_by_group[request.group])
            else:
                yield from in_parts(
                    request.group, request.form, whole_data(request.form, self._ids[request.group])
                )

    def _accept_requests(self, requests: Sequence[IdsAsk]) -> dict[int, int]:
        """Validate and record requests, and return the number of symbols requested for each group."""
        symbol_counts: dict[int, int] = {}
        if len({request.group for request in requests}) != len(requests):
            raise ChannelError(CloseCode.BAD_MESSAGE, "ids of a group are asked for twice at once")
        for request in requests:
            if request.group >= len(self._rows):
                raise ChannelError(CloseCode.BAD_MESSAGE, "ids of a group that is not there")
            self._request_counts[request.group] = self._request_counts.get(request.group, 0) + 1
            if self._request_counts[request.group] > MAX_REQUESTS_PER_SET + len(Form):
                raise ChannelError(CloseCode.OVER_BUDGET, "ids of one group are asked for too often")
            if request.form is not Form.CODE:
                if request.count or (request.group, request.form) in self._sent_lists:
                    raise ChannelError(CloseCode.BAD_MESSAGE, "a list of ids is asked for twice")
                self._sent_lists.add((request.group, request.form))
                continue
            index = self._encoder_indices.get(request.group)
            if index is None or not 0 < request.count <= self._symbols_left(index):
                raise ChannelError(CloseCode.BAD_MESSAGE, "symbols that there are not")
            symbol_counts[request.group] = request.count
        return symbol_counts

    def _symbols_left(self, index: int) -> int:
        return most_symbols(int(self._encoder.sizes[index])) - int(self._encoder.symbol_counts[index])

    def _encode_symbols(self, counts: Mapping[int, int]) -> dict[int, bytes]:
        """Encode the next symbols of some groups. `counts` gives their number for each group."""
        counts_by_set = np.zeros(len(self._coded_group_numbers), np.int64)
        for number, count in counts.items():
            counts_by_set[self._encoder_indices[number]] = count
        data = self._encoder.take(counts_by_set).to_bytes()
        ends = np.cumsum(counts_by_set) * SYMBOL_BYTES
        symbols_by_group = {}
        for number, count in counts.items():
            end = int(ends[self._encoder_indices[number]])
            symbols_by_group[number] = data[end - count * SYMBOL_BYTES : end]
        return symbols_by_group


def _max_plain_list_ids(symbol_count: int) -> int:
    """Return the most ids for which a group is sent as a list, instead of as `symbol_count` symbols."""
    return min(LISTED_AT_ONCE, symbol_count * SYMBOL_BYTES // SHORT_BYTES)


def _choose_form(short_ids: Words, max_listed: int) -> Form:
    if not are_distinct(short_ids):
        return Form.WHOLE
    return Form.SHORT if len(short_ids) <= max_listed else Form.CODE
