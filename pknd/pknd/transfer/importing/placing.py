"""The folder that each imported file gets in its collection.

A file's path counts from the outermost folder that was imported for its readers. An item follows its file
when that moves, and otherwise stays where people have put it.
"""

from __future__ import annotations

import os
import sqlite3
from collections import Counter
from collections.abc import Container, Mapping, Sequence
from dataclasses import field
from functools import cache, partial
from hashlib import blake2b
from pathlib import Path
from typing import Any, NamedTuple

from pkn_protocol.control.work import FileNote, ImportRequest
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pkn_protocol.records.paths import TOP, UNFIT, path_problem, typed_path
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.records.places import read_placement
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import dataclass
from pknd.formats.capture.files.reading import shown
from pknd.library.publishing.typed_folders import checked_optional_folder
from pknd.library.sources.planning import FilePlan
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import ItemFilter
from pknd.storage.store.records.places import place_of
from pknd.storage.store.records.states import state_of
from pknd.storage.store.records.trees import TreeReader
from pknd.storage.store.records.versions import state_records_of
from pknd.storage.store.settings import IMPORT_TOP, Setting
from pknd.storage.store.sources.source_files import Source, source_paths_below
from pknd.transfer.importing.scan import ImportScan

_Groups = Mapping[tuple[Path, str], Mapping[int, FilePlan]]
"""Plans by their folder on the disk and their audience."""


class ImportTop(NamedTuple):
    """Folder imported for `audience` into the tree's folder `into`, and whether its names are shared."""

    shares_names: bool
    audience: str
    into: str


def import_top(db: sqlite3.Connection, path: Path) -> ImportTop | None:
    value = _top_key(path).get(db)
    return None if value is None else ImportTop(*value)


def put_import_top(db: sqlite3.Connection, path: Path, top: ImportTop) -> None:
    _top_key(path).put(db, top)


def forget_import_top(db: sqlite3.Connection, path: Path) -> None:
    _top_key(path).remove(db)


def _top_key(path: Path) -> Setting[Any]:
    # A hash, since a retraction leaves no path behind.
    return IMPORT_TOP.of(blake2b(os.fsencode(path), digest_size=16).digest())


@dataclass(slots=True)
class Placing:
    """`paths` are for the files that are written, by number, and `moves` for the items of unchanged ones.

    `shared` are the paths that others get. `unasked` and `doubled`: as in ImportSummary.
    `nameless` are the files whose folders the user has declined to name.
    """

    paths: dict[int, str] = field(default_factory=dict)
    moves: dict[Cid, str] = field(default_factory=dict)
    tops: dict[Path, ImportTop] = field(default_factory=dict)
    shared: set[str] = field(default_factory=set)
    nameless: set[int] = field(default_factory=set)
    unasked: list[str] = field(default_factory=list)
    doubled: list[FileNote] = field(default_factory=list)
    notes: list[FileNote] = field(default_factory=list)

    def keep_tops(self, db: sqlite3.Connection) -> None:
        for path, top in self.tops.items():
            put_import_top(db, path, top)


def is_unasked(db: sqlite3.Connection, folder: Path) -> bool:
    """Tell whether a followed folder has subfolders whose names wait for the user's word."""
    if any(import_top(db, one) for one in (folder, *folder.parents)):
        return False
    return any(Path(os.fsdecode(path)).parent != folder for path in source_paths_below(db, folder))


class Placer:
    """Planner of the folders of one import; blocking."""

    def __init__(
        self, db: sqlite3.Connection, scan: ImportScan, request: ImportRequest, people: PeopleView, now: int
    ) -> None:
        self._db, self._scan, self._request, self._people, self._now = db, scan, request, people, now
        self._into = checked_optional_folder(request.folder)
        self._exports = {one.out.folder: one for one in scan.converted.exports}
        self._named = {path for path in map(Path, request.paths) if path.is_dir()}
        self._given = self._named | {one.file for one in self._exports.values()}
        self._known = cache(partial(import_top, db))
        self._place_of = cache(partial(place_of, db))
        self._top = cache(self._top_of)
        self._placing = Placing()

    def plan(self, plans: Mapping[int, FilePlan]) -> Placing:
        tops: dict[Path | None, dict[tuple[Path, str], dict[int, FilePlan]]] = {}
        for number, plan in plans.items():
            key = self._scan.teams.folder_of(self._scan.path(number)), plan.audience
            root = self._top(*key) or (_outermost(key[0], self._named) if plan.current_id is None else None)
            tops.setdefault(root, {}).setdefault(key, {})[number] = plan
        audience, names = self._scan.asked or self._scan.default, self._request.folder_names
        for path in self._named:
            tops.setdefault(root := self._top(path, audience), {})
            known = self._known(path)
            if names and (outer := self._refusals(path) - self._given):
                why = f"its folder names are not shared, because you declined that for {shown(min(outer))}"
                self._placing.notes.append(FileNote(shown(path), why))
            if root != path and names is not None and (known or not names):
                # The user's word on a part of an imported folder.
                top = known or ImportTop(names, audience, TOP)
                self._placing.tops[path] = top._replace(shares_names=names)
        for root, groups in tops.items():
            self._place_below(root, groups)
        return self._placing

    def _place_below(self, root: Path | None, groups: _Groups) -> None:
        into = self._into if root is None else self._decide(root, groups)
        export, names = self._exports.get(root) if root else None, self._request.folder_names
        for (folder, audience), group in groups.items():
            refusals = self._refusals(folder if export is None else export.file)
            is_declined = names is False or bool(refusals - self._given if names else refusals)
            is_declined = is_declined or (root is not None and self._is_untold(root, folder, audience))
            if is_declined:
                self._placing.nameless.update(group)
            if into is None:
                continue
            if root and not is_declined:
                below = folder.relative_to(root).parts
                flat = into if refusals else None
                self._place(group, self._fitted(folder, into, below), below, audience, root=root, flat=flat)
            elif self._into:
                self._place(group, into, (), audience, root=root)
            elif into != TOP:
                self._place(
                    {at: one for at, one in group.items() if one.current_id is None}, into, (), audience
                )

    def _is_untold(self, root: Path, folder: Path, audience: str) -> bool:
        """Tell whether a follower would share a new name from a private folder. Nobody reads its plan."""
        top = self._known(root)
        if not self._scan.keeps or audience == PRIVATE or top is None or top.audience != PRIVATE:
            return False
        path = typed_path("/".join((top.into, *folder.relative_to(root).parts)))
        shared = TreeReader(self._db, ItemFilter(audience=audience, now=self._now), self._people.me)
        return folder != root and not shared.item_counts(path)

    def _refusals(self, path: Path) -> set[Path]:
        """Find the folders at or above a path whose names the user has declined to share."""
        return {one for one in (path, *path.parents) if (top := self._known(one)) and not top.shares_names}

    def _top_of(self, folder: Path, audience: str, *, before: bool = False) -> Path | None:
        """Find the folder from which a path counts now, or counted `before` this import."""
        if (export := _outermost(folder, self._exports)) is not None:
            return None if before else export
        request = self._request
        is_restated = not self._scan.keeps and any((request.audience, self._into, request.folder_names))
        for path in reversed((folder, *folder.parents)):
            known = self._known(path)
            if path in self._named and (known is None or is_restated) and not before:
                return path
            if (
                known is not None
                and not self._into
                and not widens_audience(known.audience, audience, self._people)
            ):
                return path
        return None

    def _decide(self, root: Path, groups: _Groups) -> str | None:
        """Choose where an imported folder lies in the tree; None if its files get no paths."""
        export = self._exports.get(root)
        if export is not None and export.format.entry == "bookmark":
            return self._into
        key = root if export is None else export.file
        known, shares = self._known(key), self._request.folder_names
        if known is not None and (key not in self._given or self._scan.keeps):
            return known.into
        # A wiki's folders are named after pages, and a newer export may have moved all of those.
        is_wiki = export is not None and export.format.is_wiki
        if shares is None and known is None and not is_wiki and self._is_from_before(root, groups):
            if any(folder != root for folder, _ in groups):
                self._placing.unasked.append(shown(key))
                return None
            if self._into is None:
                return None
        old = known or ImportTop(True, self._scan.default, self._earlier_into(root, groups))
        top = ImportTop(
            old.shares_names if shares is None else shares,
            self._scan.asked or old.audience,
            self._into or old.into,
        )
        if top != known:
            self._placing.tops[key] = top
        return top.into

    def _is_from_before(self, root: Path, groups: _Groups) -> bool:
        """Tell whether a folder was imported without names. One file at its top may have been published."""
        earlier = [
            (folder, self._path_now(plan.source.item))
            for (folder, _), group in groups.items()
            for plan in group.values()
            if plan.source is not None
        ]
        if self._scan.keeps or [folder for folder, path in earlier if path is None] not in ([], [root]):
            return True
        # A refusal on another machine shows only in the items.
        inner = {(folder, path) for folder, path in earlier if folder != root and not self._known(folder)}
        return bool(inner) and all(_above(path, [folder.name]) is None for folder, path in inner)

    def _earlier_into(self, root: Path, groups: _Groups) -> str:
        """Find where most files lie that were imported on another machine, or from another path."""
        audiences = {audience for _, audience in groups}
        found = Counter(
            _above(self._path_now(plan.source.item), folder.relative_to(root).parts)
            for (folder, audience), group in groups.items()
            if not any(widens_audience(audience, other, self._people) for other in audiences)
            for plan in group.values()
            if plan.source is not None and plan.current_id is not None
        )
        files = sum(map(len, groups.values()))
        return next((into for into, count in found.items() if into and 2 * count >= files and count > 1), TOP)

    def _place(
        self,
        group: Mapping[int, FilePlan],
        path: str,
        below: Sequence[str],
        audience: str,
        *,
        root: Path | None = None,
        flat: str | None = None,
    ) -> None:
        """Plan the files of one folder. `flat` is where they were put while its name was not shared."""
        placing, taken = self._placing, cache(partial(self._taken_names, path, audience))
        for number, plan in group.items():
            listed = self._scan.teams.listed.get(self._scan.path(number))
            if listed is not None and listed.folder is None:
                continue
            if plan.source is None or plan.current_id is None:
                placing.paths[number] = path
                file = self._scan.path(number)
                if (owner := taken().get(file.name.casefold())) is not None:
                    placing.doubled.append(FileNote(shown(file), owner))
            elif not self._follows(plan.source, path, below, audience, root, flat):
                continue
            elif plan.is_same:
                placing.moves[plan.source.item] = path
            else:
                placing.paths[number] = path
            if audience != PRIVATE and path not in (TOP, self._into):
                placing.shared.add(path)

    def _follows(
        self,
        source: Source,
        path: str,
        below: Sequence[str],
        audience: str,
        root: Path | None,
        flat: str | None,
    ) -> bool:
        """Tell whether the item of an earlier file has to move to `path`. A person's move stays."""
        item, file = source.item, source.path
        now = self._path_now(item)
        if (now or TOP) == path:
            return False
        if now in (None, flat):
            return True
        if now == TOP and state_of(self._db, item).position.rank and folders_of(self._db, item) == {TOP}:
            # A rank needs a path, so an item that had none got the top with it.
            return True
        if self._into is not None:
            export = None if root is None else self._exports.get(root)
            known = None if root is None else self._known(root if export is None else export.file)
            # Only a repeated `--folder` is no new wish.
            if root is None or (known is not None and known.into != self._into):
                return True
            if known is None:
                return path not in folders_of(self._db, item)
        else:
            root = self._top(file.parent, audience, before=True)
        if any(file.is_relative_to(one.place) for one in self._exports.values()):
            # Entries of exports are known by keys, which do not say where they lay.
            return path not in folders_of(self._db, item)
        if root is None or not file.is_relative_to(root):
            return self._into is not None
        return file.parent.relative_to(root).parts != below

    def _path_now(self, item: Cid) -> str | None:
        place = self._place_of(item)
        return None if place is None else place.path

    def _taken_names(self, path: str, audience: str) -> dict[str, str]:
        """Map the file names in a circle's folder to the people who brought them."""
        if name_in(audience) is None:
            return {}
        people = self._people
        return {
            one.name.casefold(): "you" if one.owner == people.me else people.name(one.owner)[0]
            for one in TreeReader(self._db, ItemFilter(audience=audience, now=self._now), None).entries(path)
            if one.name
        }

    def _fitted(self, folder: Path, into: str, below: Sequence[str]) -> str:
        """Make a path of names on the disk; as much of it as a record can hold."""
        path = into
        for name in below:
            longer = typed_path(f"{path}/{UNFIT.sub('-', name)}")
            if (problem := path_problem(longer)) is not None:
                self._placing.notes.append(FileNote(shown(folder), f'its files lie in "{path}": {problem}'))
                break
            path = longer
        return path


def folders_of(db: sqlite3.Connection, item: Cid) -> set[str]:
    """List all folders that an item has ever had."""
    records = [held.record for held in state_records_of(db, item)]
    stated = (one.body.path for one in records if isinstance(one.body, Item))
    placed = (read_placement(one).path for one in records if one.kind == PLACE)
    return {path for path in (*stated, *placed) if path is not None}


def _above(path: str | None, names: Sequence[str]) -> str | None:
    """Take folders off the end of a path; None if it does not end with them."""
    end = typed_path("/".join(names)).rstrip("/")
    return path.removesuffix(end) or TOP if path and path.endswith(end) else None


def _outermost(folder: Path, roots: Container[Path]) -> Path | None:
    return next((path for path in reversed((folder, *folder.parents)) if path in roots), None)
