"""Planning of the folder that each imported file gets in pkn's folder tree.

A file's folder in the tree mirrors its path below its import root. The import root is the outermost folder on
disk that was imported for the file's readers.

When a file moves on disk, its item moves too. The item of an unmoved file stays where people have put it,
and a folder that they have renamed keeps that name for its later files.
"""

import os
import sqlite3
from collections import Counter
from collections.abc import Container, Mapping, Sequence
from dataclasses import field
from functools import cache, partial
from hashlib import blake2b
from pathlib import Path
from typing import Any, NamedTuple

from pkn_protocol.amounts import summarise_names
from pkn_protocol.control.work import FileNote, ImportRequest
from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Item
from pkn_protocol.records.paths import TOP, UNFIT, path_problem, typed_path
from pkn_protocol.records.places import KIND as PLACE
from pkn_protocol.records.places import read_placement
from pkn_protocol.records.rosters import name_in
from pkn_protocol.values import dataclass
from pknd.formats.capture.files.reading import format_path
from pknd.importing.scan import ImportScan
from pknd.importing.structure.folder_places import LocalFile, TreePlaces, named_place, strip_folders
from pknd.items.publishing.typed_folders import find_folder, shown_tree
from pknd.items.sources.planning import FilePlan
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.folders.trees import TreeReader
from pknd.storage.store.records.items.places import place_of
from pknd.storage.store.records.items.states import state_of, state_records_of
from pknd.storage.store.records.lookup import ItemFilter
from pknd.storage.store.settings import IMPORT_TOP, Setting
from pknd.storage.store.sources.source_files import (
    Source,
    audience_of_source,
    source_paths_below,
    sources_below,
)

_PlanGroups = Mapping[tuple[Path, str], Mapping[int, FilePlan]]
"""Plans of files, grouped by (folder on disk, audience), and then by file number."""
_MAX_SAMPLED_FILES = 50
"""Number of a folder's earlier files whose items tell where that folder now is in the tree."""


class ImportRoot(NamedTuple):
    """The stored settings of a folder on disk that was imported."""

    shares_names: bool
    """Whether readers see the names of the subfolders."""
    audience: str
    """The audience that the folder was imported for."""
    destination: str
    """The folder in pkn's tree that the files go to."""
    is_own_name: bool = False
    """Whether pkn took `destination` from the folder's name, which not every reader may see."""


def get_import_root(db: sqlite3.Connection, path: Path) -> ImportRoot | None:
    value = _root_setting(path).get(db)
    return None if value is None else ImportRoot(*value)


def put_import_root(db: sqlite3.Connection, path: Path, import_root: ImportRoot) -> None:
    _root_setting(path).put(db, import_root)


def forget_import_root(db: sqlite3.Connection, path: Path) -> None:
    _root_setting(path).remove(db)


def _root_setting(path: Path) -> Setting[Any]:
    # A hash, since a retraction leaves no path behind.
    return IMPORT_TOP.of(blake2b(os.fsencode(path), digest_size=16).digest())


@dataclass(slots=True)
class FolderPlan:
    """The folders in pkn's tree that the files of one import go to."""

    paths: dict[int, str] = field(default_factory=dict)
    """The folder of each file that will be written, by file number."""
    moves: dict[Cid, str] = field(default_factory=dict)
    """The new folder of each item that must move although its file is unchanged."""
    roots: dict[Path, ImportRoot] = field(default_factory=dict)
    """The settings to store for the imported folders, by their paths on disk."""
    shared_folders: set[str] = field(default_factory=set)
    """The folders whose paths other people will see."""
    without_folder_names: set[int] = field(default_factory=set)
    """The numbers of the files whose folder names the user has declined to share."""
    awaiting_consent: list[str] = field(default_factory=list)
    """Imported folders whose subfolders' names are shared only once the user agrees.

    They become `ImportSummary.unasked`.
    """
    name_clashes: list[FileNote] = field(default_factory=list)
    """New files whose folder in the team already has an item of that name.

    They become `ImportSummary.doubled`.
    """
    places: dict[Path, str] = field(default_factory=dict)
    """The place that pkn has chosen for each folder that is imported for the first time."""
    retitled: set[int] = field(default_factory=set)
    """The files whose new items take their folder's name in place of a generic title."""
    notes: list[FileNote] = field(default_factory=list)

    def save_roots(self, db: sqlite3.Connection) -> None:
        for path, import_root in self.roots.items():
            put_import_root(db, path, import_root)


def is_in_imported_folder(db: sqlite3.Connection, folder: Path) -> bool:
    """Tell whether a folder was imported before, by itself or with a folder around it."""
    return any(get_import_root(db, path) for path in (folder, *folder.parents))


def needs_folder_name_consent(db: sqlite3.Connection, folder: Path) -> bool:
    """Tell whether a followed folder has subfolders, and the user was never asked to share their names."""
    if is_in_imported_folder(db, folder):
        return False
    return any(Path(os.fsdecode(path)).parent != folder for path in source_paths_below(db, folder))


class FolderPlanner:
    """Planner of the folders of one import; blocking."""

    def __init__(
        self, db: sqlite3.Connection, scan: ImportScan, request: ImportRequest, people: PeopleView, now: int
    ) -> None:
        self._db = db
        self._scan = scan
        self._request = request
        self._people = people
        self._now = now
        tree = shown_tree(db, people, scan.requested_audience or scan.default_audience, now)
        self._requested_folder = None if request.folder is None else find_folder(tree, request.folder)
        self._exports = {export.output.folder: export for export in scan.converted.exports}
        self._requested_folders = {path for path in map(Path, request.paths) if path.is_dir()}
        self._requested_roots = self._requested_folders | {export.file for export in self._exports.values()}
        self._load_import_root = cache(partial(get_import_root, db))
        self._cached_place_of = cache(partial(place_of, db))
        self._cached_find_root = cache(self._find_root)
        self._folder_plan = FolderPlan()
        self._new_top_folders: set[str] = set()

    def plan(self, plans: Mapping[int, FilePlan]) -> FolderPlan:
        groups_by_root: dict[Path | None, dict[tuple[Path, str], dict[int, FilePlan]]] = {}
        for number, plan in plans.items():
            key = self._scan.team_files.folder_of(self._scan.path(number)), plan.audience
            root = self._cached_find_root(*key) or (
                _outermost_root(key[0], self._requested_folders) if plan.current_id is None else None
            )
            groups_by_root.setdefault(root, {}).setdefault(key, {})[number] = plan
        shares_names = self._request.folder_names
        for path in self._requested_folders:
            audience = self._scan.usual_audience(path / "-")
            groups_by_root.setdefault(root := self._cached_find_root(path, audience), {})
            stored_root = self._load_import_root(path)
            if shares_names and (
                declined_above := self._folders_with_private_names(path) - self._requested_roots
            ):
                message = (
                    "its folder names are not shared, because you declined that for "
                    f"{format_path(min(declined_above))}"
                )
                self._folder_plan.notes.append(FileNote(format_path(path), message))
            if root != path and shares_names is not None and (stored_root or not shares_names):
                # Record the user's decision on a subfolder of an imported folder.
                import_root = stored_root or ImportRoot(shares_names, audience, TOP)
                self._folder_plan.roots[path] = import_root._replace(shares_names=shares_names)
        for root, groups in groups_by_root.items():
            self._plan_root(root, groups)
        return self._folder_plan

    def _plan_root(self, root: Path | None, groups: _PlanGroups) -> None:
        root_place = self._requested_folder if root is None else self._choose_destination(root, groups)
        import_root = (self._folder_plan.roots.get(root) or self._load_import_root(root)) if root else None
        has_own_name = import_root is not None and import_root.is_own_name
        export = self._exports.get(root) if root else None
        shares_names = self._request.folder_names
        for (folder, audience), group in groups.items():
            declined_folders = self._folders_with_private_names(folder if export is None else export.file)
            is_name_sharing_declined = shares_names is False or bool(
                declined_folders - self._requested_roots if shares_names else declined_folders
            )
            is_name_sharing_declined = is_name_sharing_declined or (
                root is not None and self._would_reveal_name(root, folder, audience)
            )
            if is_name_sharing_declined:
                self._folder_plan.without_folder_names.update(group)
            elif self._request.own_place or (has_own_name and self._scan.keeps_audience):
                self._folder_plan.retitled.update(group)
            destination = root_place
            if import_root and has_own_name and not self._may_see_place(import_root, folder, audience):
                destination = TOP
            if destination is None:
                continue
            if root and not is_name_sharing_declined:
                subfolders = folder.relative_to(root).parts
                flat_folder = destination if declined_folders else None
                path = self._extend_path_while_valid(folder, destination, subfolders)
                needs_place = any(plan.current_id is None or plan.has_moved for plan in group.values())
                if needs_place and self._keeps_its_place(root) and flat_folder is None:
                    path = self._follow_renaming(root, folder, path, audience)
                self._plan_folder(group, path, subfolders, audience, root=root, flat_folder=flat_folder)
            elif self._requested_folder:
                self._plan_folder(group, destination, (), audience, root=root)
            elif destination != TOP:
                self._plan_folder(
                    {number: plan for number, plan in group.items() if plan.current_id is None},
                    destination,
                    (),
                    audience,
                )

    def _keeps_its_place(self, root: Path) -> bool:
        """Tell whether a folder on disk was imported before, and this import asks for no other place."""
        stored_root = self._load_import_root(root)
        new_root = self._folder_plan.roots.get(root, stored_root)
        return bool(stored_root and new_root and new_root.destination == stored_root.destination)

    def _follow_renaming(self, root: Path, folder: Path, path: str, audience: str) -> str:
        """Return the present name of `path`, the folder in the tree that mirrors a `folder` on disk.

        It was renamed if it is empty, and the items of the earlier files lie together in another folder.
        """
        tree = TreePlaces(self._db, audience, self._people.me)
        names: tuple[str, ...] = ()
        former_path: str | None = path
        while (
            former_path not in (None, TOP) and folder.is_relative_to(root) and not tree.has_items(former_path)
        ):
            # Items with fewer readers do not count, since their folder's name is not for these readers.
            places = Counter(
                strip_folders(self._current_folder(source.item), source.path.parent.relative_to(folder).parts)
                for source in sources_below(self._db, folder, _MAX_SAMPLED_FILES)
                if not widens_audience(
                    audience_of_source(self._db, source) or PRIVATE, audience, self._people
                )
            )
            if places:
                [(place, count)] = places.most_common(1)
                is_renamed = place != TOP and 2 * count > places.total()
                return self._extend_path_while_valid(folder, place, names) if place and is_renamed else path
            names = (folder.name, *names)
            former_path = strip_folders(path, names)
            folder = folder.parent
        return path

    def _may_see_place(self, import_root: ImportRoot, folder: Path, audience: str) -> bool:
        """Tell whether a file's readers may learn the name of the imported folder itself."""
        usual_audience = self._scan.usual_audience(folder / "-")
        if import_root.shares_names and not widens_audience(usual_audience, audience, self._people):
            return True
        shared_tree = TreeReader(self._db, ItemFilter(audience=audience, now=self._now), self._people.me)
        return bool(shared_tree.item_counts(import_root.destination))

    def _would_reveal_name(self, root: Path, folder: Path, audience: str) -> bool:
        """Tell whether an automatic import from a private folder would reveal a subfolder's name to others.

        That must not happen, because no user reviews the plan when a followed folder is imported.
        """
        import_root = self._load_import_root(root)
        if (
            not self._scan.keeps_audience
            or audience == PRIVATE
            or import_root is None
            or import_root.audience != PRIVATE
        ):
            return False
        path = typed_path("/".join((import_root.destination, *folder.relative_to(root).parts)))
        shared_tree = TreeReader(self._db, ItemFilter(audience=audience, now=self._now), self._people.me)
        return folder != root and not shared_tree.item_counts(path)

    def _folders_with_private_names(self, path: Path) -> set[Path]:
        """Find the folders at or above a path whose names the user has declined to share."""
        return {
            folder
            for folder in (path, *path.parents)
            if (import_root := self._load_import_root(folder)) and not import_root.shares_names
        }

    def _find_root(self, folder: Path, audience: str, *, before_import: bool = False) -> Path | None:
        """Find the import root of a folder on disk: the outermost folder that is imported for `audience`.

        With `before_import`, find the root that applied before this import.
        """
        if (export := _outermost_root(folder, self._exports)) is not None:
            return None if before_import else export
        request = self._request
        has_explicit_settings = not self._scan.keeps_audience and any(
            (request.audience, self._requested_folder, request.folder_names)
        )
        for path in reversed((folder, *folder.parents)):
            stored_root = self._load_import_root(path)
            if (
                path in self._requested_folders
                and (stored_root is None or has_explicit_settings)
                and not before_import
            ):
                return path
            if (
                stored_root is not None
                and not self._requested_folder
                and not widens_audience(stored_root.audience, audience, self._people)
            ):
                return path
        return None

    def _choose_destination(self, root: Path, groups: _PlanGroups) -> str | None:
        """Choose the folder in the tree for an imported folder. Return None if its files get no folder."""
        export = self._exports.get(root)
        if export is not None and export.format.entry_noun == "bookmark":
            return self._requested_folder
        root_path = root if export is None else export.file
        stored_root = self._load_import_root(root_path)
        shares_names = self._request.folder_names
        if stored_root is not None and (root_path not in self._requested_roots or self._scan.keeps_audience):
            return stored_root.destination
        # A wiki's folders are named after pages, and a newer export may have moved all of those.
        is_wiki = export is not None and export.format.is_wiki
        if (
            shares_names is None
            and stored_root is None
            and not is_wiki
            and self._was_imported_without_folders(root, groups)
        ):
            if any(folder != root for folder, _ in groups):
                self._folder_plan.awaiting_consent.append(format_path(root_path))
                return None
            if self._requested_folder is None:
                return None
        old_root = stored_root or self._place_new_root(root, groups)
        import_root = ImportRoot(
            old_root.shares_names if shares_names is None else shares_names,
            self._scan.requested_audience or self._request.choice or old_root.audience,
            self._requested_folder or old_root.destination,
            old_root.is_own_name and not self._requested_folder,
        )
        if import_root != stored_root:
            self._folder_plan.roots[root_path] = import_root
        return import_root.destination

    def _place_new_root(self, root: Path, groups: _PlanGroups) -> ImportRoot:
        """Choose the place of a folder that this computer has not imported before."""
        scan = self._scan
        request = self._request
        place = self._infer_destination(root, groups)
        if root in self._exports or self._requested_folder or scan.is_upload:
            return ImportRoot(True, scan.default_audience, place)
        tree = TreePlaces(self._db, scan.usual_audience(root / "-"), self._people.me)
        name = format_path(Path(root.name))
        may_use_name = request.folder_names is not False and not self._folders_with_private_names(root)
        # The first pages of a team are its wiki itself.
        is_wiki = tree.is_team and request.pages is not False and not tree.has_items(TOP)
        earlier_place = place if place != TOP else self._find_earlier_place(root, groups, tree)
        if earlier_place is not None:
            place = earlier_place
        elif request.own_place and may_use_name and not is_wiki:
            place = tree.find_free(name, self._folder_plan.places.values())
        elif may_use_name:
            self._warn_of_merging(root, groups, tree)
        if place != TOP:
            self._folder_plan.places[root] = place
        is_own_name = place != TOP and (
            earlier_place is None or (request.own_place and place == named_place(name))
        )
        return ImportRoot(True, scan.default_audience, place, is_own_name)

    def _find_earlier_place(self, root: Path, groups: _PlanGroups, tree: TreePlaces) -> str | None:
        """Find the place that a folder has from another path, another computer or a colleague."""
        scan = self._scan
        request = self._request
        if not tree.is_team and not tree.has_items(TOP):
            return None
        name = format_path(Path(root.name))
        files = []
        known_places = Counter[str | None]()
        for (folder, _), group in groups.items():
            subfolders = folder.relative_to(root).parts
            for number, plan in group.items():
                files.append(
                    LocalFile(
                        subfolders, scan.converted.conversions.item_name(scan.path(number)), plan.file.digest
                    )
                )
                if plan.source is not None:
                    known_places[strip_folders(self._current_folder(plan.source.item), subfolders)] += 1
        del known_places[None]
        for place, count in known_places.most_common(1):
            if place == named_place(name) or count > 1 or 2 * count >= len(files):
                return place if request.own_place or place == named_place(name) else TOP
        return tree.find_earlier(name, files, anywhere=request.own_place or request.continues)

    def _warn_of_merging(self, root: Path, groups: _PlanGroups, tree: TreePlaces) -> None:
        """Warn if subfolders of a new folder have the names of folders at the top of the tree."""
        places = {
            named_place(format_path(Path(folder.relative_to(root).parts[0])))
            for folder, _ in groups
            if folder != root
        } - {TOP}
        merged = [
            f'"{place[1:]}"'
            for place in sorted(places)
            if place in self._new_top_folders or tree.has_items(place)
        ]
        self._new_top_folders |= places
        if merged:
            text = f"the tree already has {summarise_names(merged, 3)}, so two folders are mixed there"
            self._folder_plan.notes.append(FileNote(format_path(root), f"{text}; --folder keeps them apart"))

    def _was_imported_without_folders(self, root: Path, groups: _PlanGroups) -> bool:
        """Tell whether a folder was imported before without the names of its subfolders.

        One earlier file directly in the folder proves nothing, since that file may have been published alone.
        """
        earlier_placements = [
            (folder, self._current_folder(plan.source.item))
            for (folder, _), group in groups.items()
            for plan in group.values()
            if plan.source is not None
        ]
        if self._scan.keeps_audience or [
            folder for folder, path in earlier_placements if path is None
        ] not in (
            [],
            [root],
        ):
            return True
        # A refusal on another machine shows only in the items.
        subfolder_placements = {
            (folder, path)
            for folder, path in earlier_placements
            if folder != root and not self._load_import_root(folder)
        }
        return bool(subfolder_placements) and all(
            strip_folders(path, [folder.name]) is None for folder, path in subfolder_placements
        )

    def _infer_destination(self, root: Path, groups: _PlanGroups) -> str:
        """Infer an imported folder's destination in the tree from where most of its files' items lie.

        Such items exist if the files were imported before on another machine, or from another path.
        """
        audiences = {audience for _, audience in groups}
        destination_counts = Counter(
            strip_folders(self._current_folder(plan.source.item), folder.relative_to(root).parts)
            for (folder, audience), group in groups.items()
            if not any(widens_audience(audience, other, self._people) for other in audiences)
            for plan in group.values()
            if plan.source is not None and plan.current_id is not None
        )
        file_count = sum(map(len, groups.values()))
        return next(
            (
                destination
                for destination, count in destination_counts.items()
                if destination and 2 * count >= file_count and count > 1
            ),
            TOP,
        )

    def _plan_folder(
        self,
        group: Mapping[int, FilePlan],
        path: str,
        subfolders: Sequence[str],
        audience: str,
        *,
        root: Path | None = None,
        flat_folder: str | None = None,
    ) -> None:
        """Assign the tree folder `path` to the files of one folder on disk.

        `flat_folder` is where these files were put earlier, while their folder's name was not shared.
        """
        folder_plan = self._folder_plan
        owners_by_name = cache(partial(self._owners_by_name, path, audience))
        for number, plan in group.items():
            team_file = self._scan.team_files.by_path.get(self._scan.path(number))
            if team_file is not None and team_file.folder is None:
                continue
            if plan.source is None or plan.current_id is None:
                folder_plan.paths[number] = path
                file = self._scan.path(number)
                if (owner := owners_by_name().get(file.name.casefold())) is not None:
                    folder_plan.name_clashes.append(FileNote(format_path(file), owner))
            elif not self._should_move_item(plan.source, path, subfolders, audience, root, flat_folder):
                continue
            elif plan.is_same:
                folder_plan.moves[plan.source.item] = path
            else:
                folder_plan.paths[number] = path
            if audience != PRIVATE and path not in (TOP, self._requested_folder):
                folder_plan.shared_folders.add(path)

    def _should_move_item(
        self,
        source: Source,
        path: str,
        subfolders: Sequence[str],
        audience: str,
        root: Path | None,
        flat_folder: str | None,
    ) -> bool:
        """Tell whether the item of an already imported file must move to `path`.

        A move that a person has made by hand is not undone.
        """
        item = source.item
        file = source.path
        current_folder = self._current_folder(item)
        if (current_folder or TOP) == path:
            return False
        if current_folder in (None, flat_folder):
            return True
        if (
            current_folder == TOP
            and state_of(self._db, item).position.rank
            and folder_history(self._db, item) == {TOP}
        ):
            # A rank needs a path, so an item that had none got the top with it.
            return True
        if self._requested_folder is not None:
            stored_root = None
            if root is not None:
                export = self._exports.get(root)
                stored_root = self._load_import_root(root if export is None else export.file)
            # A `--folder` asks for a move, unless it repeats the earlier one.
            if root is None or (
                stored_root is not None and stored_root.destination != self._requested_folder
            ):
                return True
            if stored_root is None:
                return path not in folder_history(self._db, item)
        else:
            root = self._cached_find_root(file.parent, audience, before_import=True)
        if any(file.is_relative_to(export.stable_root) for export in self._exports.values()):
            # Entries of exports are known by keys, which do not say where they lay.
            return path not in folder_history(self._db, item)
        if root is None or not file.is_relative_to(root):
            return self._requested_folder is not None
        return file.parent.relative_to(root).parts != subfolders

    def _current_folder(self, item: Cid) -> str | None:
        place = self._cached_place_of(item)
        return None if place is None else place.path

    def _owners_by_name(self, path: str, audience: str) -> dict[str, str]:
        """Map the file names in a circle's folder to the names of their owners."""
        if name_in(audience) is None:
            return {}
        people = self._people
        return {
            entry.name.casefold(): "you" if entry.owner == people.me else people.name(entry.owner)[0]
            for entry in TreeReader(self._db, ItemFilter(audience=audience, now=self._now), None).entries(
                path
            )
            if entry.name
        }

    def _extend_path_while_valid(self, folder: Path, destination: str, subfolders: Sequence[str]) -> str:
        """Append the names of subfolders to `destination`, and stop before the path becomes invalid."""
        path = destination
        for name in subfolders:
            extended_path = typed_path(f"{path}/{UNFIT.sub('-', name)}")
            if (problem := path_problem(extended_path)) is not None:
                self._folder_plan.notes.append(
                    FileNote(format_path(folder), f'its files lie in "{path}": {problem}')
                )
                break
            path = extended_path
        return path


def folder_history(db: sqlite3.Connection, item: Cid) -> set[str]:
    """Return all folders that an item has ever been in."""
    records = [stored.record for stored in state_records_of(db, item)]
    stated_paths = (record.body.path for record in records if isinstance(record.body, Item))
    placed_paths = (read_placement(record).path for record in records if record.kind == PLACE)
    return {path for path in (*stated_paths, *placed_paths) if path is not None}


def _outermost_root(folder: Path, roots: Container[Path]) -> Path | None:
    return next((path for path in reversed((folder, *folder.parents)) if path in roots), None)
