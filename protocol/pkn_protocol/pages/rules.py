"""The state of an item as a function of its records, whatever their order of arrival (SPEC, Pages).

`item_state` is the definition. The other functions give its result for the usual steps, without the history.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial

from pkn_protocol.pages.erasures import (
    find_late,
    inherit_levels,
    is_old_placeholder,
    may_be_old_placeholder,
    resembles_placeholder,
    stated_level,
    stated_levels,
)
from pkn_protocol.pages.history import VersionHistory, body_of, wording_of
from pkn_protocol.pages.recent import RecentHistory
from pkn_protocol.pages.rights import Knowledge, Rights, rights_of
from pkn_protocol.pages.state import PAGE, ItemState, Position, Trash, Wording
from pkn_protocol.records import drops, places
from pkn_protocol.records.drops import Drop, read_drop
from pkn_protocol.records.ids import AuthorId, Cid
from pkn_protocol.records.inheritance import inherited
from pkn_protocol.records.limits import FORMER_NAMES
from pkn_protocol.records.model import ENDED_ERASED, Item, Record
from pkn_protocol.records.places import read_placement
from pkn_protocol.records.targets import former_name, former_names, name_key

ATTACHED = "attached"
"""Field of a file's first version: it was published because a note shows it (SPEC, Records, Links)."""
MOVED = "moved"
"""Field that marks an old item's last version as a redirect notice. Its retraction has it too if the new item
is private."""
_MAX_NAMES = FORMER_NAMES + 2
"""The former names, the title and the file name."""


def is_notice(record: Record) -> bool:
    return record.is_item and record.item is not None and record.extra.get(MOVED) is True


def item_state(item: Cid, records: Iterable[Record], known: Knowledge) -> tuple[ItemState, set[Cid]]:
    """Compute an item's state, and the versions that count. A withheld record is passed as not understood."""
    ordered = sorted(records, key=lambda one: (one.time, one.id))
    rights, valid_drops, history = _read_history(ordered, known)
    order = history.oldest_first()
    counting = {cid: one for cid in order if (one := history.versions.get(cid)) and rights.may_change(one)}
    admin_drops = [drop for drop in valid_drops if rights.is_admins(drop.record)]
    state = ItemState(item, rights.owner, rights.owner, audience=rights.audience)
    if rights.in_circle:
        state, counting = _after_erasures(state, history, counting, admin_drops, rights)
    if not counting:
        return state, set()
    oldest = next(iter(counting.values()))
    state = state._replace(begun_by=rights.owner or oldest.author, begun=oldest.time)
    heads = [cid for cid in _heads(history, counting, rights) if not _is_owners_notice(counting[cid], rights)]
    governing = [one for one in counting.values() if rights.governs(one)]
    # Only the owner or an admin turns an item into a page, or a page into another kind.
    state = state._replace(kind=(governing or list(counting.values()))[-1].kind)
    if not heads:
        return state, set(counting)
    positions = _positions(history, order, counting)
    placed, trash = _placements([one for one in ordered if one.kind == places.KIND], rights)
    over = {cid for drop in valid_drops for cid in drop.over}
    state = state._replace(
        heads=tuple(heads),
        wording=_wording(history, heads, counting, valid_drops, rights),
        stated=max(positions[cid] for cid in heads),
        placed=placed,
        trash=trash,
        was=inherited(governing, heads, lambda body: body.was, parents=history.parents) or (),
        editors=inherited(governing, heads, lambda body: body.editors, parents=history.parents),
        names=_names(reversed(counting.values())),
        is_attached=any(
            one.extra.get(ATTACHED) is True for one in (governing if rights.owner else counting.values())
        ),
        expected=tuple(sorted(over - history.versions.keys() - history.dropped)),
        has_notice=any(_is_owners_notice(one, rights) for one in governing),
    )
    head = counting[heads[0]]
    if not state.ended and is_old_placeholder(state, head, admin_drops) and rights.is_admins(head):
        state = state._replace(ended=ENDED_ERASED)
    return state, set(counting)


def level_after(bases: Iterable[Cid], records: Iterable[Record], known: Knowledge) -> int:
    """Compute the level that a version repeats if it is written from `bases`."""
    rights, valid_drops, history = _read_history(sorted(records, key=lambda one: (one.time, one.id)), known)
    stated = stated_levels(
        filter(rights.may_change, history.versions.values()),
        (drop for drop in valid_drops if rights.is_admins(drop.record)),
    )
    return max((stated.get(cid, 0) for cid in history.upto(bases)), default=0)


def first_state(version: Record, *, named: bool = True) -> ItemState:
    """Return the state of an item that has only its first version. Its `names` take most of the time."""
    body = body_of(version)
    return ItemState(
        version.id,
        version.author,
        version.author,
        version.time,
        version.audience,
        version.kind,
        (version.id,),
        wording_of(version),
        _position(version, Position(), is_first=True),
        was=body.was,
        editors=body.editors,
        names=_names([version]) if named else (),
        is_attached=version.extra.get(ATTACHED) is True,
    )


def after_version(
    state: ItemState, version: Record, current: Mapping[Cid, Record], known: Knowledge
) -> ItemState | None:
    """Advance a state by a version that no held version follows. None means that `item_state` is needed.

    `current` has the heads and the merged versions.
    """
    rights, body = Rights(state.owner, state.audience, state.kind == PAGE, known), body_of(version)
    if not (
        _is_plain_edit(state, version, rights)
        and all(cid in version.replaces and rights.may_replace(version, current[cid]) for cid in state.heads)
    ):
        return None
    wording, before = wording_of(version), state.wording
    if rights.in_circle and not known.has_text(version) and known.has_text(current[before.merged[0]]):
        wording = before._replace(
            awaited=tuple(sorted({version.id, *before.awaited}.difference(state.heads)))
        )
    stated = body if rights.governs(version) else Item("")
    return state._replace(
        heads=(version.id,),
        wording=wording,
        stated=_position(version, state.stated, is_first=False),
        was=stated.was or state.was,
        editors=stated.editors or state.editors,
        names=tuple(dict.fromkeys((*_names([version]), *state.names)))[:_MAX_NAMES],
    )


def after_fork(
    state: ItemState, version: Record, history: RecentHistory, known: Knowledge
) -> ItemState | None:
    """Advance a circle's page by a version that no held one follows, and that may leave heads beside it.

    None means that `item_state` is needed.
    """
    rights, body = Rights(state.owner, state.audience, True, known), body_of(version)
    stated, names = body if rights.governs(version) else Item(""), _names([version])
    if not (
        rights.in_circle
        and state.kind == PAGE
        and not state.level
        and _is_plain_edit(state, version, rights)
        and any(map(history.counts, version.replaces))
        # Otherwise these depend on the order of all versions.
        and (body.path is None or body.placed is not None)
        and stated.was in ((), state.was)
        and stated.editors in (None, state.editors)
        and names == state.names[: len(names)]
    ):
        return None
    heads = sorted(history.newest((version.id, *state.heads)), key=history.age, reverse=True)
    state = state._replace(heads=tuple(heads), stated=_position(version, state.stated, is_first=False))
    # A newcomer gets all versions before any text. A search for texts would read the history each time.
    shown = (version.id, *state.wording.merged, *state.wording.beside)
    readable = history.newest(filter(partial(_is_readable, history, known), shown))
    return _with_readable(state, history, readable, known)


def after_texts_of_fork(state: ItemState, history: RecentHistory, known: Knowledge) -> ItemState | None:
    """Advance a state with any number of heads after texts came or went. None: `item_state` is needed."""
    if state.circle is None or state.has_notice or not state.heads:
        return None
    readable = history.nearest([state.heads], partial(_is_readable, history, known))
    return _with_readable(state, history, readable, known)


def after_text(state: ItemState, head: Record, known: Knowledge) -> ItemState | None:
    """Advance a state after texts came or went. None means that `item_state` is needed."""
    is_plain = state.heads == (head.id,) and (state.circle is None or known.has_text(head))
    return state._replace(wording=wording_of(head)) if is_plain else None


def after_placement(state: ItemState, record: Record, known: Knowledge) -> ItemState | None:
    """Advance a state by a `place` record. None means that `item_state` is needed."""
    rights = Rights(state.owner, state.audience, state.kind == PAGE, known)
    # An item that once was a page may still be open to others.
    if not state.heads or not (rights.is_open or rights.governs(record)):
        return None
    if state.ended or may_be_old_placeholder(state):
        return None
    placed, trash = _placements([record], rights)
    return state._replace(placed=max(state.placed, placed), trash=max(state.trash, trash))


def names_of(body: Item) -> list[bytes]:
    """Hash the names by which a link finds a version."""
    return [former_name(key) for key in dict.fromkeys(map(name_key, (body.title, body.name or ""))) if key]


def _read_history(ordered: Sequence[Record], known: Knowledge) -> tuple[Rights, list[Drop], VersionHistory]:
    versions = [one for one in ordered if one.is_item]
    all_drops = [read_drop(one) for one in ordered if one.kind == drops.KIND and one.understood]
    rights = rights_of(versions, all_drops, known)
    authors: dict[Cid | None, AuthorId] = {one.id: one.author for one in versions}
    valid_drops = [one for one in all_drops if rights.may_bridge(one.record, authors.get(one.about))]
    return rights, valid_drops, VersionHistory(versions, valid_drops)


def _after_erasures(
    state: ItemState,
    history: VersionHistory,
    counting: dict[Cid, Record],
    admin_drops: Sequence[Drop],
    rights: Rights,
) -> tuple[ItemState, dict[Cid, Record]]:
    """Find the end or the level of a circle's item, and the versions that still count."""
    placeholders = {
        cid: version
        for cid, version in counting.items()
        if body_of(version).ended and version.item is not None and rights.is_admins(version)
    }
    endings = [body_of(version).ended for version in placeholders.values()]
    if ended := min(filter(None, (*endings, *(drop.ended for drop in admin_drops))), default=None):
        return state._replace(ended=ended), placeholders
    levels = inherit_levels(history, stated_levels(counting.values(), admin_drops))
    if not levels:
        return state, counting
    late = find_late(history, counting, levels)
    level, hidden = max((levels[cid] for cid in counting), default=0), set(late)
    state = state._replace(level=level, cleaned=max(levels.values()), late=late)
    return state, {cid: version for cid, version in counting.items() if cid not in hidden}


def _is_readable(history: RecentHistory, known: Knowledge, cid: Cid) -> bool:
    return history.counts(cid) and known.has_text(history.versions[cid])


def _with_readable(
    state: ItemState, history: RecentHistory, readable: list[Cid], known: Knowledge
) -> ItemState:
    """Merge the newest versions that have their texts, or else the heads."""
    shown = sorted(readable or state.heads, key=history.age, reverse=True)
    missing = set(state.heads).difference(readable)
    return state._replace(wording=_merged(history, shown, shown[0], missing, known.has_text))


def _is_plain_edit(state: ItemState, version: Record, rights: Rights) -> bool:
    """Tell whether a version counts, and leaves the rights and the earlier versions as they are."""
    keeps_owner = rights.in_circle and body_of(version).owner in (None, state.owner)
    return (
        bool(state.heads)
        and (version.kind, version.audience) == (state.kind, state.audience)
        and (rights.known.first_author is not None or keeps_owner)
        and version.id not in state.expected
        and not (state.has_notice or is_notice(version))
        and not (state.ended or state.late or body_of(version).ended or resembles_placeholder(version))
        and stated_level(version) <= state.level == state.cleaned
        and ATTACHED not in version.extra
        and rights.may_change(version)
    )


def _is_owners_notice(version: Record, rights: Rights) -> bool:
    return version.author == rights.owner and is_notice(version)


def _heads(history: VersionHistory, versions: Mapping[Cid, Record], rights: Rights) -> list[Cid]:
    groups: dict[object, list[Record]] = {}
    for one in versions.values():
        groups.setdefault(rights.replacer(one), []).append(one)
    replaced = {
        cid
        for group in groups.values()
        for cid in history.before(one.id for one in group)
        if cid in versions and rights.may_replace(group[0], versions[cid])
    }
    return sorted(versions.keys() - replaced, key=history.age, reverse=True)


def _wording(
    history: VersionHistory,
    heads: list[Cid],
    counting: Mapping[Cid, Record],
    valid: Sequence[Drop],
    rights: Rights,
) -> Wording:
    has_text, readable = rights.known.has_text, heads
    missing = {cid for cid in heads if not has_text(counting[cid])}
    if missing and rights.in_circle:
        there = {
            cid: one for cid, one in counting.items() if has_text(one) and not _is_owners_notice(one, rights)
        }
        readable = _heads(history, there, rights) or heads
    by_admins = {one.about for one in valid if rights.in_circle and rights.known.has_admin_right(one.record)}
    kept = {one.about for one in valid}

    def lead(head: Cid) -> tuple[int, int, tuple[int, bytes]]:
        # A head that missed an erasure may have the erased words.
        past = history.upto([head]) if kept else set()
        return len(by_admins & past), len(kept & past), history.age(head)

    return _merged(history, readable, max(readable, key=lead), missing, has_text)


def _merged(
    history: VersionHistory,
    readable: Sequence[Cid],
    leader: Cid,
    missing: set[Cid],
    has_text: Callable[[Record], bool],
) -> Wording:
    wording = history.wording(readable, leader, has_text)
    return wording._replace(awaited=tuple(sorted(missing.union(wording.awaited).difference(wording.merged))))


def _positions(
    history: VersionHistory, order: Sequence[Cid], counting: Mapping[Cid, Record]
) -> dict[Cid, Position]:
    found: dict[Cid, Position] = {}
    for cid in order:
        parents = history.parents[cid]
        found[cid] = max((found[one] for one in parents if one in found), default=Position())
        if cid in counting:
            is_first = not any(one in counting for one in counting[cid].replaces)
            found[cid] = _position(counting[cid], found[cid], is_first=is_first)
    return found


def _position(version: Record, before: Position, *, is_first: bool) -> Position:
    """Find a version's setting. `is_first`: it replaces no held version, so it may not be a move."""
    body = body_of(version)
    if body.path is None or (body.placed is None and body.path == before.path):
        return before
    if body.placed is not None:
        time = min(body.placed, version.time)
    else:
        time = 0 if is_first else max(version.time, before.time + 1)
    return max(before, Position(time, version.id, body.path, body.rank))


def _placements(records: Sequence[Record], rights: Rights) -> tuple[Position, Trash]:
    """Find the settings that count among `place` records, which are oldest first."""
    placed, trash = Position(), Trash()
    for record in records:
        if not record.understood or record.audience != rights.audience:
            continue
        said, may_change = read_placement(record), rights.may_change(record)
        if said.path is not None and may_change:
            placed = Position(record.time, record.id, said.path, said.rank)
        # Any writer of the circle may restore.
        may_trash = may_change or not said.trash
        if not rights.in_circle:
            may_trash = rights.governs(record) and bool(said.batch or not said.trash)
        if said.trash is not None and may_trash:
            trash = Trash(record.time, record.id, record.author, said.trash)
    return placed, trash


def _names(newest_first: Iterable[Record]) -> tuple[bytes, ...]:
    found: dict[bytes, None] = {}
    seen = set[tuple[object, ...]]()
    for body in map(body_of, newest_first):
        if (said := (body.title, body.name, body.formerly)) not in seen and len(found) < _MAX_NAMES:
            seen.add(said)
            found |= dict.fromkeys((*names_of(body), *former_names(body.formerly)))
    return tuple(found)[:_MAX_NAMES]
