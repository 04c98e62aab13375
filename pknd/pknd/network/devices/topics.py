"""The kinds of state that the user's devices share, each with functions to read and write its tables."""

import sqlite3
from collections.abc import Callable, Mapping
from dataclasses import replace
from hashlib import blake2b
from itertools import count

from pkn_protocol.control.backups import WORDS_CONFIRMED, WORDS_SHOWN, WORDS_UNSEEN
from pkn_protocol.control.people import Found
from pkn_protocol.records import limits
from pkn_protocol.records.bodies import KEY_BYTES
from pkn_protocol.records.cbor import Value, decode, encode
from pkn_protocol.records.fields import Fields
from pkn_protocol.records.ids import AuthorId, Cid, DeviceId, did_key
from pkn_protocol.records.recovery import BLOCKED, NEITHER, TRUSTED, KnownEpoch
from pkn_protocol.records.schema import list_of, string
from pkn_protocol.records.settings import ADDRESS, PETNAME, TRUST, UNSET
from pkn_protocol.search.filter_types import MAX_FILTER_VALUES
from pkn_protocol.search.typed_query import read_conditions
from pkn_protocol.values import value_class
from pknd.formats.http_client.urls import parse_web_address
from pknd.network.peers.service import parse_address
from pknd.social.people.devices import is_device_name
from pknd.social.people.petnames import validate_petname
from pknd.storage.keys.secrets import Keys
from pknd.storage.store.news.watched import (
    decode_watch,
    encode_watch,
    put_watched,
    remove_watched,
    watched_rows,
)
from pknd.storage.store.news.watches import SavedWatch, find_watch, remove_watch, save_watch, saved_watches
from pknd.storage.store.records.lookup import ItemFilter
from pknd.storage.store.settings import (
    CIRCLE_CHOICE,
    GIVES_FRIENDS_TO_TEAM,
    KEEPS_PAST,
    MEMBER_ELSEWHERE,
    ON_BY_DEFAULT,
    SENDS_QUERIES_TO_TEAM,
    SKIPPED_QUESTION,
    TEAM_OF_TWO,
    WORDS_FACT,
)
from pknd.storage.store.settings import Setting as StoredSetting
from pknd.storage.store.social.circle_members import participations
from pknd.storage.store.social.circles import circle_choices, set_circle_choice
from pknd.storage.store.social.device_names import device_names, set_device_name
from pknd.storage.store.social.disputes import forget_changes, forgotten_changes
from pknd.storage.store.social.other_devices import adopt_epoch, adopt_opinion
from pknd.storage.store.social.peers import add_address, peers
from pknd.storage.store.social.people import chosen_petnames, holder_of_petname, mark_petname_chosen, opinions
from pknd.storage.store.social.teams import (
    add_tag_before_split,
    choose_log_root,
    chosen_log_roots,
    list_tags_before_split,
    team_from_root,
)
from pknd.storage.store.sources.feeds import (
    StoredFeed,
    all_feeds,
    digest_of,
    feed_by_number,
    feed_by_url,
    put_feed,
    remove_feed,
)
from pknd.storage.store.sources.shared_feeds import follow_feed

_MAX_TIME_MS = 2**48
_MAX_TEXT_BYTES = limits.RECORD_BYTES
_TAG = string(_MAX_TEXT_BYTES, least=0)
_PETNAME_SUFFIX_CHARS = 4
_FEED_CHECK_DELAY_MS = 600_000
"""Delay before this device first checks a feed that was added on another device.

The delay gives the other device time to send the entries that it has already fetched.
"""
_MIN_FEED_INTERVAL_MS = 300_000


@value_class
class Topic:
    """One kind of state that the user's devices share, with the functions that read and write it."""

    read: Callable[[sqlite3.Connection, Keys], Mapping[str, bytes]]
    """Function that returns all of the topic's values, by name."""
    write: Callable[[sqlite3.Connection, Keys, str, bytes], None]
    """Function that stores one value. It raises ValueError or DomainError if the value is invalid."""
    can_unset: bool = False
    """Whether values can be removed. If so, a name that `read` no longer returns counts as removed."""
    in_place: bool = False
    """Whether a new value must overwrite the old value directly, without the old being unset first."""


def _decode_fields(value: bytes) -> Fields:
    return Fields(decode(value, most_bytes=limits.RECORD_BYTES))


def _parse_key(name: str) -> bytes:
    key = bytes.fromhex(name)
    if len(key) != KEY_BYTES or key.hex() != name:
        raise ValueError("not a key")
    return key


def _read_trust(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    rows = db.execute("SELECT author, trust, since FROM person")
    return {author.hex(): encode({"trust": trust, "since": since}) for author, trust, since in rows}


def trust_since(value: bytes) -> int:
    """Decode a shared trust value, and return the time at which the user set that trust."""
    return _decode_fields(value).integer("since", 0, _MAX_TIME_MS)


def _write_trust(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    raw_trust = _decode_fields(value).text("trust", _MAX_TEXT_BYTES)
    trust = raw_trust if raw_trust in (TRUSTED, BLOCKED) else NEITHER
    adopt_opinion(db, keys.author, AuthorId(_parse_key(name)), trust, trust_since(value))


def _read_petnames(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    return {
        author.hex(): opinion.petname.encode() for author, opinion in opinions(db).items() if opinion.petname
    }


def _write_petname(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    person = AuthorId(_parse_key(name))
    petname = validate_petname(value.decode() or None)
    petnames = {person: petname}
    if petname is not None and (holder := holder_of_petname(db, petname)) not in (None, person):
        # If one of them kept the name, `--to NAME` would reach the wrong person on one of the machines.
        petnames = {
            author: f"{petname} {did_key(author)[-_PETNAME_SUFFIX_CHARS:]}"
            for author in (person, holder)
            if author
        }
    for author, new_petname in petnames.items():
        db.execute("UPDATE OR IGNORE person SET petname = ? WHERE author = ?", (new_petname, author))


def _read_chosen_petnames(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    return {author.hex(): petname.encode() for author, petname in chosen_petnames(db).items()}


def _write_chosen_petname(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    mark_petname_chosen(db, AuthorId(_parse_key(name)), value.decode())


def _read_epochs(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    # Any stranger can grant keys, as many as they like. Those stay on the machine that got them.
    rows = db.execute(
        "SELECT tag, secret, author, circle, made FROM epoch WHERE author = ?"  # noqa: S608
        " OR author IN (SELECT author FROM near UNION SELECT author FROM person)"
        f" OR '{CIRCLE_CHOICE.key}' || circle IN (SELECT key FROM setting)",
        (keys.author,),
    )
    return {
        tag.hex(): encode({"key": secret, "owner": owner, "circle": circle, "made": created})
        for tag, secret, owner, circle, created in rows
    }


def _write_epoch(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    fields = _decode_fields(value)
    epoch = KnownEpoch(
        fields.bytes("key", KEY_BYTES),
        fields.text("circle", _MAX_TEXT_BYTES),
        fields.integer("made", 0, _MAX_TIME_MS),
    )
    adopt_epoch(db, AuthorId(fields.bytes("owner", KEY_BYTES)), epoch)


def _read_circle_choices(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    return {circle: b"in" if is_in_circle else b"out" for circle, is_in_circle in circle_choices(db).items()}


def _write_circle_choice(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    set_circle_choice(db, name, is_in=value == b"in")


def _read_participations(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    """Read the circles that the user is in without a choice. The admin who added the user may leave later."""
    choices = circle_choices(db)
    return {
        circle: b"in" if is_in_circle else b"out"
        for circle, is_in_circle in participations(db, keys.author).items()
        if circle not in choices
    }


def _write_participation(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    MEMBER_ELSEWHERE.of(name).put(db, value == b"in")


def _team_switch_topic(switch: StoredSetting[bool]) -> Topic:
    """Make the topic of a choice that is on or off for each team."""

    def read(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
        return {team: b"on" if is_on else b"off" for team, is_on in switch.members(db).items()}

    def write(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
        switch.of(name).put(db, value == b"on")

    return Topic(read, write)


def _read_teams_of_two(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    return dict.fromkeys(TEAM_OF_TWO.members(db), b"1")


def _write_team_of_two(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    TEAM_OF_TWO.of(name).put(db, True)


def _read_skipped_questions(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    """Read the ids of the questions that the user has skipped."""
    return dict.fromkeys(SKIPPED_QUESTION.members(db), b"1")


def _write_skipped_question(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    skipped_flag = SKIPPED_QUESTION.of(bytes.fromhex(name))
    if value == UNSET:
        skipped_flag.remove(db)
    else:
        skipped_flag.put(db, True)


def _default_topic(flag: StoredSetting[bytes]) -> Topic:
    """Build the topic that says that a setting is on by default, since the identity began with it."""

    def read(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
        return {"default": b"on"} if flag.exists(db) else {}

    def write(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
        if (name, value) != ("default", b"on"):
            raise ValueError("not a default")
        flag.put(db, b"")

    return Topic(read, write)


def _read_words_facts(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    """Read the facts about the recovery words. They only grow, and `shown` outweighs `unseen`."""
    facts = WORDS_FACT.members(db).keys() or ([] if keys.author_key is None else [WORDS_UNSEEN])
    return dict.fromkeys(facts, b"1")


def _write_words_fact(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    if name not in (WORDS_UNSEEN, WORDS_SHOWN, WORDS_CONFIRMED):
        raise ValueError("not a fact about the recovery words")
    WORDS_FACT.of(name).put(db, b"")


def _read_chosen_log_roots(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    """Read which continuation (a new beginning under another admin) the user follows in each team."""
    return chosen_log_roots(db)


def _write_chosen_log_root(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    choose_log_root(db, name, value)


def _read_tags_before_split(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    """Read the epochs that precede each followed continuation. A new device lacks the logs that tell."""
    return {
        f"{root.hex()}:{tag.hex()}": circle.encode()
        for circle, root in chosen_log_roots(db).items()
        if (team := team_from_root(db, circle, root))
        for tag in list_tags_before_split(db, team)
    }


def _write_tag_before_split(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    root, tag = map(bytes.fromhex, name.split(":"))
    add_tag_before_split(db, value.decode(), root, tag)


def _read_forgotten_changes(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    return {change.hex(): circle.encode() for change, circle in forgotten_changes(db).items()}


def _write_forgotten_change(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    forget_changes(db, value.decode(), [Cid(bytes.fromhex(name))])


def _read_device_names(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    return {device.hex(): name.encode() for device, name in device_names(db).items()}


def _write_device_name(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    if not is_device_name(value.decode()):
        raise ValueError("not the name of a device")
    set_device_name(db, DeviceId(_parse_key(name)), value.decode())


def _read_past_keepers(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    return dict.fromkeys((keys.device.hex(), *KEEPS_PAST.members(db)), b"1")


def _write_past_keeper(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    KEEPS_PAST.of(_parse_key(name)).put(db, b"")


def _read_addresses(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    friends = {keys.author, *(author for author, opinion in opinions(db).items() if opinion.trust == TRUSTED)}
    return {
        row.device.hex(): encode({"author": row.author, "address": row.addresses[0]})
        for row in peers(db)
        if row.author is not None and row.author in friends and row.addresses
    }


def _write_address(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    fields = _decode_fields(value)
    device = DeviceId(_parse_key(name))
    address = fields.text("address", limits.NAME_BYTES)
    parse_address(address)
    if device != keys.device:
        add_address(db, device, AuthorId(fields.bytes("author", KEY_BYTES)), address, Found.INTRODUCED)


def _encode_watch(watch: SavedWatch) -> bytes:
    """Encode a saved search. Its digest names it between devices, so an unset filter must add no bytes."""
    filters = watch.filters
    fields: dict[str, Value | None] = {
        "name": watch.name,
        "query": watch.query,
        "tags": list(filters.tags),
        "author": filters.author,
        "kind": filters.kind,
        "since": filters.since,
        "made": watch.made,
        "audience": filters.audience,
        "folder": filters.folder,
        "from": filters.dated_from,
        "until": filters.dated_until,
        "sections": watch.sections or None,
        "only_texts": filters.only_texts or None,
        "conditions": [str(condition) for condition in filters.conditions] or None,
        "words": watch.words,
    }
    return encode({name: value for name, value in fields.items() if value is not None})


def _watch_digest(watch: SavedWatch) -> str:
    """Return the digest that serves as a saved search's name in the shared state.

    A name stays in the shared state after the search is deleted, so the name must not reveal the search.
    """
    return blake2b(_encode_watch(watch), digest_size=16).hexdigest()


def _read_watches(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    return {_watch_digest(watch): _encode_watch(watch) for watch in saved_watches(db)}


def _write_watch(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    if value == UNSET:
        for watch in saved_watches(db):
            if _watch_digest(watch) == name:
                remove_watch(db, watch.name)
        return
    fields = _decode_fields(value)
    author = fields.optional_bytes("author", KEY_BYTES, KEY_BYTES)
    filters = ItemFilter(
        tags=list_of(_TAG, len(value)).read(fields.take("tags"), "tags"),
        author=None if author is None else AuthorId(author),
        kind=fields.optional_text("kind", _MAX_TEXT_BYTES),
        since=fields.optional_integer("since", -_MAX_TIME_MS, _MAX_TIME_MS),
        audience=fields.optional_text("audience", _MAX_TEXT_BYTES),
        folder=fields.optional_text("folder", _MAX_TEXT_BYTES),
        dated_from=fields.optional_text("from", _MAX_TEXT_BYTES),
        dated_until=fields.optional_text("until", _MAX_TEXT_BYTES),
        only_texts=fields.take("only_texts") is True,
        conditions=read_conditions(fields.texts("conditions", MAX_FILTER_VALUES, _MAX_TEXT_BYTES)),
    )
    watch = SavedWatch(
        name=fields.text("name", _MAX_TEXT_BYTES),
        query=fields.text("query", _MAX_TEXT_BYTES, least=0),
        filters=filters,
        made=fields.integer("made", 0, _MAX_TIME_MS),
        sections=fields.take("sections") is True,
        words=fields.optional_text("words", _MAX_TEXT_BYTES, least=0),
    )
    if _watch_digest(watch) != name:
        raise ValueError("a saved search with unknown fields")
    _save_with_unique_name(db, watch)


def _save_with_unique_name(db: sqlite3.Connection, watch: SavedWatch) -> None:
    """Store a saved search.

    If a different search already has the same name, a number is appended to the name of the newer search.
    """
    existing = find_watch(db, watch.name)
    if existing is None:
        save_watch(db, watch)
        return
    earlier, later = sorted(
        (existing, watch), key=lambda candidate: (candidate.made, _watch_digest(candidate))
    )
    if _encode_watch(replace(later, name=earlier.name, made=earlier.made)) == _encode_watch(earlier):
        db.execute(
            "UPDATE watch SET name = ?, made = ? WHERE number = ?",
            (earlier.name, earlier.made, existing.number),
        )
        return
    free_name = next(
        name for suffix_number in count(2) if find_watch(db, name := f"{later.name}-{suffix_number}") is None
    )
    if later is existing:
        db.execute("UPDATE watch SET name = ? WHERE number = ?", (free_name, existing.number))
    save_watch(db, watch if later is existing else replace(watch, name=free_name))


def _read_watched_targets(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    return {row.target.key: encode_watch(replace(row, is_local=False)) for row in watched_rows(db)}


def _write_watched_target(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    if value == UNSET:
        remove_watched(db, name)
        return
    row = replace(decode_watch(value), is_local=False)
    if row.target.key != name or encode_watch(row) != value:
        raise ValueError("a watch with unknown fields")
    put_watched(db, row)


def _read_feeds(db: sqlite3.Connection, keys: Keys) -> dict[str, bytes]:
    return {
        digest_of(feed.first_url).hex(): encode(
            {
                "first": feed.first_url,
                "url": feed.url,
                "title": feed.title,
                "tags": list(feed.tags),
                "added": feed.added,
                **({"every": feed.every} if feed.every else {}),
            }
        )
        for feed in all_feeds(db)
    }


def _write_feed(db: sqlite3.Connection, keys: Keys, name: str, value: bytes) -> None:
    rows = db.execute("SELECT number, first_url FROM feed").fetchall()
    existing = next(
        (feed_by_number(db, number) for number, url in rows if digest_of(url).hex() == name), None
    )
    if value == UNSET:
        if existing is not None:
            remove_feed(db, existing.number)
        return
    fields = _decode_fields(value)
    first_url, url, added_at = (
        fields.text("first", _MAX_TEXT_BYTES),
        fields.text("url", _MAX_TEXT_BYTES),
        fields.integer("added", 0, _MAX_TIME_MS),
    )
    if digest_of(first_url).hex() != name:
        raise ValueError("a feed under another name")
    parse_web_address(url)
    existing = existing or feed_by_url(db, url)
    feed = replace(
        existing or StoredFeed(0, url, due=added_at + _FEED_CHECK_DELAY_MS),
        first_url=min(first_url, existing.first_url) if existing else first_url,
        url=url,
        title=fields.text("title", _MAX_TEXT_BYTES, least=0),
        tags=list_of(_TAG, len(value)).read(fields.take("tags"), "tags"),
        every=fields.optional_integer("every", _MIN_FEED_INTERVAL_MS, _MAX_TIME_MS),
        added=added_at,
    )
    (put_feed if existing else follow_feed)(db, feed)


TOPICS: Mapping[str, Topic] = {
    TRUST: Topic(_read_trust, _write_trust),
    PETNAME: Topic(_read_petnames, _write_petname, can_unset=True),
    "chosen": Topic(_read_chosen_petnames, _write_chosen_petname),
    "circle": Topic(_read_circle_choices, _write_circle_choice),
    "member": Topic(_read_participations, _write_participation),
    "searches": _team_switch_topic(SENDS_QUERIES_TO_TEAM),
    "friends": _team_switch_topic(GIVES_FRIENDS_TO_TEAM),
    "pair": Topic(_read_teams_of_two, _write_team_of_two),
    "skipped": Topic(_read_skipped_questions, _write_skipped_question, can_unset=True),
    **{consent.device_topic: _default_topic(flag) for consent, flag in ON_BY_DEFAULT.items()},
    "words": Topic(_read_words_facts, _write_words_fact),
    "continued": Topic(_read_chosen_log_roots, _write_chosen_log_root, can_unset=True),
    "before": Topic(_read_tags_before_split, _write_tag_before_split),
    "forgotten": Topic(_read_forgotten_changes, _write_forgotten_change),
    "epoch": Topic(_read_epochs, _write_epoch),
    "watch": Topic(_read_watches, _write_watch, can_unset=True),
    "watched": Topic(_read_watched_targets, _write_watched_target, can_unset=True),
    "feed": Topic(_read_feeds, _write_feed, can_unset=True, in_place=True),
    "device": Topic(_read_device_names, _write_device_name),
    "past": Topic(_read_past_keepers, _write_past_keeper),
    ADDRESS: Topic(_read_addresses, _write_address),
}
"""All topics (kinds of shared state) by name, in the order in which they must be written.

The order matters because a petname can be stored only after its person. The topic `config` is not listed,
because it is kept in the settings file and not in tables.
"""
