"""The folder that each imported file gets in its collection.

A file's path counts from the outermost folder that was imported for its readers. An item follows its file
when that moves, and otherwise stays where people have put it.
"""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, partial
from pathlib import Path

from pkn_protocol.control.work import FileNote, ImportRequest
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pkn_protocol.records.paths import TOP, UNFIT, path_problem, typed_path
from pkn_protocol.records.rosters import name_in
from pknd.formats.capture.files import shown
from pknd.library.authoring.planning import Plan
from pknd.library.authoring.typed_folders import given_folder
from pknd.social.trust.audiences import widens
from pknd.social.trust.circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lookup import Filter, versions
from pknd.storage.store.records.places import place_of
from pknd.storage.store.records.trees import TreeReader
from pknd.storage.store.sources.import_tops import ImportTop, import_top, put_import_top
from pknd.storage.store.sources.source_files import places_below
from pknd.transfer.importing.survey import Survey


@dataclass(slots=True)
class Placing:
    """`paths` are for the files that are written, by number, and `moves` for the items of unchanged ones.

    `shared` are the paths that others get. `unasked` and `doubled`: as in ImportSummary.
    """

    paths: dict[int, str] = field(default_factory=dict)
    moves: dict[Cid, str] = field(default_factory=dict)
    tops: dict[Path, ImportTop] = field(default_factory=dict)
    shared: set[str] = field(default_factory=set)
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
    return any(Path(os.fsdecode(path)).parent != folder for path in places_below(db, folder))


class Placer:
    """Planner of the folders of one import; blocking."""

    def __init__(
        self, db: sqlite3.Connection, survey: Survey, request: ImportRequest, people: PeopleView, now: int
    ) -> None:
        self._db, self._survey, self._request, self._people, self._now = db, survey, request, people, now
        self._into = given_folder(request.folder)
        self._exports = {one.out.folder: one for one in survey.unfolded.exports}
        self._named = {path for path in map(Path, request.paths) if path.is_dir()}
        self._known = cache(partial(import_top, db))
        self._placing = Placing()

    def plan(self, plans: Mapping[int, Plan]) -> Placing:
        tops: dict[Path | None, dict[tuple[Path, str], dict[int, Plan]]] = {}
        top_of = cache(self._top_of)
        for number, plan in plans.items():
            key = self._survey.path(number).parent, plan.audience
            root = top_of(*key) or (_outermost(key[0], self._named) if plan.before is None else None)
            tops.setdefault(root, {}).setdefault(key, {})[number] = plan
        for path in self._named:
            tops.setdefault(top_of(path, self._survey.asked or self._survey.default), {})
        for root, groups in tops.items():
            into = self._into if root is None else self._decide(root, groups)
            if into is not None:
                for (folder, audience), group in groups.items():
                    below = () if root is None else folder.relative_to(root).parts
                    self._place(group, self._fitted(folder, into, below), below, audience)
        return self._placing

    def _top_of(self, folder: Path, audience: str, *, before: bool = False) -> Path | None:
        """Find the folder from which a path counts now, or counted `before` this import."""
        if (export := _outermost(folder, self._exports)) is not None:
            return None if before else export
        request = self._request
        is_restated = not self._survey.keeps and any((request.audience, self._into, request.folder_names))
        for path in reversed((folder, *folder.parents)):
            known = self._known(path)
            if path in self._named and (known is None or is_restated) and not before:
                return path
            if known is not None and not self._into and not widens(known.audience, audience, self._people):
                return path
        return None

    def _decide(self, root: Path, groups: Mapping[tuple[Path, str], Mapping[int, Plan]]) -> str | None:
        """Choose where an imported folder lies in the tree; None if its files get no paths."""
        export = self._exports.get(root)
        if export is not None and export.format.entry == "bookmark":
            return self._into
        key = root if export is None else export.file
        known = self._known(key)
        if known is not None and (root not in self._named or self._survey.keeps):
            return known.into if known.shares_names else None
        shares = True if self._request.folder_names is None and self._into else self._request.folder_names
        if shares is None and known is None and self._is_from_before(root, groups):
            if any(folder != root for folder, _ in groups):
                self._placing.unasked.append(shown(key))
            return None
        old = known or ImportTop(True, self._survey.default, TOP)
        top = ImportTop(
            old.shares_names if shares is None else shares,
            self._survey.asked or old.audience,
            self._into or old.into,
        )
        if top != known:
            self._placing.tops[key] = top
        return top.into if top.shares_names else None

    def _is_from_before(self, root: Path, groups: Mapping[tuple[Path, str], Mapping[int, Plan]]) -> bool:
        """Tell whether a folder was imported without paths. One file at its top may have been published."""
        pathless = [
            folder
            for (folder, _), group in groups.items()
            for plan in group.values()
            if plan.source is not None and self._path_now(plan.source.item) is None
        ]
        return self._survey.keeps or pathless not in ([], [root])

    def _place(self, group: Mapping[int, Plan], path: str, below: Sequence[str], audience: str) -> None:
        placing, taken = self._placing, cache(partial(self._taken_names, path, audience))
        for number, plan in group.items():
            if plan.source is None or plan.before is None:
                placing.paths[number] = path
                file = self._survey.path(number)
                if (owner := taken().get(file.name.casefold())) is not None:
                    placing.doubled.append(FileNote(shown(file), owner))
            elif not self._follows(plan.source.item, plan.source.path, path, below, audience):
                continue
            elif plan.is_same:
                placing.moves[plan.source.item] = path
            else:
                placing.paths[number] = path
            if audience != PRIVATE and below:
                placing.shared.add(path)

    def _follows(self, item: Cid, file: Path, path: str, below: Sequence[str], audience: str) -> bool:
        """Tell whether the item of an earlier `file` has to move to `path`."""
        now = self._path_now(item)
        if (now or TOP) == path:
            return False
        if now is None or self._into is not None:
            return True
        if any(file.is_relative_to(one.place) for one in self._exports.values()):
            # Entries of exports are known by keys, which do not say where they lay.
            bodies = (one.record.body for one in versions(self._db, item))
            return all(body.path != path for body in bodies if isinstance(body, Item))
        root = self._top_of(file.parent, audience, before=True)
        return root is not None and file.parent.relative_to(root).parts != below

    def _path_now(self, item: Cid) -> str | None:
        place = place_of(self._db, item)
        return None if place is None else place.path

    def _taken_names(self, path: str, audience: str) -> dict[str, str]:
        """Map the file names in a circle's folder to the people who brought them."""
        if name_in(audience) is None:
            return {}
        people = self._people
        return {
            one.name.casefold(): "you" if one.owner == people.me else people.name(one.owner)[0]
            for one in TreeReader(self._db, Filter(audience=audience, now=self._now), None).entries(path)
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


def _outermost(folder: Path, roots: Container[Path]) -> Path | None:
    return next((path for path in reversed((folder, *folder.parents)) if path in roots), None)
