"""Query to one peer: building the message, reading the answers, and fetching the hits' records."""

import asyncio
from collections.abc import AsyncGenerator, Iterable, Sequence
from contextlib import aclosing, suppress
from dataclasses import fields
from hashlib import blake2b
from itertools import batched
from typing import Any

from pkn_protocol.channel import messages as m
from pkn_protocol.control.filters import FILTER_NAMES
from pkn_protocol.records.cbor import BadEncoding
from pkn_protocol.records.codec import RecordError, decode_record, verify_record
from pkn_protocol.records.ids import Cid, DeviceId
from pkn_protocol.records.model import Device, Item, Record
from pkn_protocol.search.budget import Budget
from pkn_protocol.search.filter_types import MAX_FILTER_VALUE_BYTES, Condition, ValueType
from pkn_protocol.search.passages import Passage
from pkn_protocol.search.query import Query, Term
from pkn_protocol.search.scoring import Statistics
from pkn_protocol.search.typed_query import read_conditions
from pkn_protocol.text.whole import heard
from pkn_protocol.values import value_class
from pknd.network.channel.connection import Connection
from pknd.network.channel.fetching import fetch_records
from pknd.search.peers.sent_passages import decode_passage, trim_to_budget
from pknd.social.trust.own_circles import PUBLIC
from pknd.storage.environment import Environment
from pknd.storage.store.records.admission.removed_devices import is_void
from pknd.storage.store.records.lookup import ItemFilter, get_records

_SEEN_HASH_PERSONALISATION = b"pkn query seen 1"
_MAX_PEER_FILTER_VALUES = 6
"""Each value is tested for every match. An asker with more applies them itself."""
MAX_ANSWER_HITS = 50
"""The most hits that a peer gives from its own index. An asker who must filter them itself asks for all."""


@value_class
class PeerHit:
    """Hit from a peer's answer to a query: a record whose signature has been verified."""

    record: Record
    passage: Passage | None
    """The snippet of the text that the peer chose to show."""
    author_records: tuple[Record, ...] = ()
    """The record that authorises the signing device, and the author's profile if there is one.

    It is empty if `record` is already stored locally.
    """
    confirmed: bool = False
    """Whether the peer says that the text has the query's quoted phrases."""
    detail: m.HitDetail | None = None


@value_class
class AnswerPart:
    """Verified part of a peer's answer, with the time of its arrival."""

    hits: Sequence[PeerHit]
    time: int
    is_forwarded: bool = False
    has_more: bool = False
    """Whether a second part of the answer follows."""
    is_partial: bool = False
    """Whether the peer forwarded the query to somebody who did not answer."""
    is_cut_by_budget: bool = False
    """Whether the query's budget was too small for the peer to forward it to all its own peers."""
    slack_ms: int = 0
    """The time that the second part may take longer, because the peer has asked over a slow line."""
    forwarded_to: int = 0
    """The number of computers to which the peer says that it has forwarded the query."""


def build_ask_message(
    env: Environment,
    query: Query,
    statistics: Statistics,
    filters: ItemFilter,
    budget: Budget,
    *,
    as_typed: bool,
    asked_devices: Iterable[DeviceId],
    timeout_ms: int,
    limit: int,
    elastic: bool,
) -> m.Ask:
    query_id = env.random_bytes(16)
    # Sorted, so that the order does not reveal who asks.
    seen = sorted(seen_hash(device, query_id) for device in {env.keys.device, *asked_devices})
    return m.Ask(
        query_id=query_id,
        text=query.text,
        terms=tuple(
            m.QueryTerm(term.word, tuple(sorted(term.stems))[:32], frequency)
            for term, frequency in zip(query.terms, statistics.frequencies, strict=True)
        ),
        phrases=query.phrases,
        excluded=tuple(m.QueryTerm(term.word, tuple(sorted(term.stems))[:32], 0) for term in query.excluded),
        excluded_phrases=query.excluded_phrases,
        documents=statistics.documents,
        mean_length=int(statistics.mean_length),
        limit=max(limit, MAX_ANSWER_HITS) if filters.conditions or filters.folder else limit,
        nodes=budget.nodes,
        most_bytes=budget.bytes,
        hops=budget.hops,
        timeout_ms=timeout_ms,
        as_typed=as_typed,
        public=filters.audience == PUBLIC,
        seen=tuple(seen[: m.MAX_SEEN_DEVICES]),
        elastic=elastic,
        filters=_spell_public_conditions(filters.conditions),
        **_sent_filters(filters),
    )


def filters_of(ask: m.Ask, now: int) -> ItemFilter:
    """Return the filters of a peer's search request."""
    conditions = _read_peer_conditions(ask.filters)
    return ItemFilter(now=now, only_author_tags=True, conditions=conditions, **_sent_filters(ask))


def _may_be_sent(condition: Condition) -> bool:
    return not condition.type.is_private and condition.type.value_type is not ValueType.MOMENT


def _spell_public_conditions(conditions: Iterable[Condition]) -> tuple[str, ...]:
    texts = map(str, filter(_may_be_sent, conditions))
    return tuple(text for text in texts if len(text.encode()) <= MAX_FILTER_VALUE_BYTES)


def _read_peer_conditions(texts: Iterable[str]) -> tuple[Condition, ...]:
    """Read the conditions that a peer may set. The asker applies the others, such as a later release's."""
    conditions: list[Condition] = []
    for text in texts:
        with suppress(ValueError):
            conditions += filter(_may_be_sent, read_conditions([text]))
    value_count = sum(len(condition.values) for condition in conditions)
    return tuple(conditions) if value_count <= _MAX_PEER_FILTER_VALUES else ()


def _sent_filters(source: ItemFilter | m.Ask) -> dict[str, Any]:
    """Return the filters for which `Ask` has a field. The asker applies the others to the answers."""
    return {field.name: getattr(source, field.name) for field in fields(m.Ask) if field.name in FILTER_NAMES}


def seen_hash(device: DeviceId, query_id: bytes) -> bytes:
    """Hash a device id for the list of already asked devices that a query carries.

    The list prevents a device from being asked twice. Only a peer that already knows a device's id can
    recognise its hash.
    """
    return blake2b(device, digest_size=8, key=query_id, person=_SEEN_HASH_PERSONALISATION).digest()


def query_of(ask: m.Ask) -> tuple[Query, Statistics]:
    """Convert a peer's search request to a query and to the word statistics for ranking its hits."""
    terms = tuple(Term(term.word, heard(term.stems)) for term in ask.terms)
    excluded = tuple(Term(term.word, frozenset(term.stems)) for term in ask.excluded)
    frequencies = tuple(term.frequency for term in ask.terms)
    phrases = tuple(phrase for phrase in ask.phrases if phrase)
    return (
        Query(ask.text, terms, phrases, excluded, tuple(filter(None, ask.excluded_phrases))),
        Statistics(ask.documents, float(max(1, ask.mean_length)), frequencies),
    )


async def ask_peer(
    env: Environment, connection: Connection, message: m.Ask, *, timeout_s: float
) -> AsyncGenerator[AnswerPart]:
    """Send a query to a peer, and yield the peer's answer in up to two parts.

    The first part has hits from the peer's own disk. The second has hits from those to whom the peer
    forwarded the query. Records that are not stored locally are fetched from the peer and verified.

    Raises:
        ConnectionClosed,
        TimeoutError: the peer did not answer.
    """

    async def verify_part(reply: m.Message | None, *, is_forwarded: bool) -> AnswerPart | None:
        if not isinstance(reply, m.Answers):
            return None
        hits = await _resolve_hits(env, connection, trim_to_budget(reply.hits, message), timeout_s)
        has_more = reply.more and not is_forwarded
        slack_ms = reply.slack_ms if has_more and message.elastic else 0
        forwarded_to = reply.asked if is_forwarded else 0
        return AnswerPart(
            hits, env.now(), is_forwarded, has_more, reply.partial, reply.cut, slack_ms, forwarded_to
        )

    async def read_second_part() -> AnswerPart | None:
        return await verify_part(await anext(replies, None), is_forwarded=True)

    # The peer need not send more parts than are read.
    async with aclosing(connection.stream(message, timeout_s=timeout_s)) as replies:
        first = await anext(replies, None)
        # Read the second part concurrently, since fetching the first part's records would delay it by a round
        # trip.
        second_part = asyncio.create_task(read_second_part())
        try:
            if part := await verify_part(first, is_forwarded=False):
                yield part
                if part.has_more and (part := await second_part):
                    yield part
        finally:
            second_part.cancel()
            await asyncio.gather(second_part, return_exceptions=True)


async def _resolve_hits(
    env: Environment, connection: Connection, hits: Sequence[m.AnswerHit], timeout_s: float
) -> list[PeerHit]:
    """Turn the hits of an answer into `PeerHit`s. Fetch and verify records that are not stored locally."""
    if not hits:
        return []
    stored = await env.store.read(lambda db: get_records(db, (hit.id for hit in hits)))
    stored_records = {cid: version.record for cid, version in stored.items()}
    missing_ids = [hit.id for hit in hits if hit.id not in stored_records]
    fetched = await _fetch_hits(connection, missing_ids, timeout_s) if missing_ids else {}
    if fetched:
        # The peer may not know that a device was removed.
        received = fetched.items()
        fetched = await env.store.read(
            lambda db: {cid: records for cid, records in received if not is_void(db, records[0])}
        )
    peer_hits = []
    for hit in hits:
        record, author_records = fetched.get(hit.id) or (stored_records.get(hit.id), ())
        if record is not None and isinstance(record.body, Item):
            peer_hits.append(
                PeerHit(record, decode_passage(hit, record.body), author_records, hit.confirmed, hit.detail)
            )
    return peer_hits


async def _fetch_hits(
    connection: Connection, ids: Sequence[Cid], timeout_s: float
) -> dict[Cid, tuple[Record, tuple[Record, ...]]]:
    blocks: list[bytes] = []
    for part in batched(ids, m.MAX_FETCHED_RECORDS):
        async for reply in fetch_records(connection, m.Fetch(part, devices=True), timeout_s=timeout_s):
            blocks += reply.blocks
    return await asyncio.to_thread(_verify_fetched_records, blocks, set(ids))


def decode_valid_records(blocks: Iterable[bytes]) -> list[Record]:
    records: list[Record] = []
    for block in blocks:
        try:
            record = decode_record(block)
            verify_record(record)
        except RecordError, BadEncoding:
            continue
        records.append(record)
    return records


def _verify_fetched_records(
    blocks: Sequence[bytes], requested_ids: set[Cid]
) -> dict[Cid, tuple[Record, tuple[Record, ...]]]:
    """Decode fetched records, and keep those that were requested and are valid and public.

    Return pairs of (record, author records) by record id. The author records are as in
    `PeerHit.author_records`.
    """
    records = decode_valid_records(blocks)
    device_records = {
        (record.author, record.body.device): record for record in records if isinstance(record.body, Device)
    }
    profiles = {
        record.author: (device_records[record.author, record.by], record)
        for record in records
        if record.kind == "profile"
        and record.audience is None
        and (record.author, record.by) in device_records
    }
    return {
        record.id: (record, (device_records[record.author, record.by], *profiles.get(record.author, ())))
        for record in records
        if record.id in requested_ids
        and record.audience is None
        and (record.author, record.by) in device_records
    }
