"""Files of a followed folder that are missing: renamed, in the cloud, or deleted."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping
from dataclasses import field
from functools import partial
from pathlib import Path

from pkn_protocol.control.work import GoneFile
from pkn_protocol.values import value_class
from pknd.storage.environment import Environment
from pknd.storage.store.sources.folders import FollowedFolder
from pknd.storage.store.sources.source_files import places_below, sources_below
from pknd.transfer.folders.scan import Scan
from pknd.transfer.importing.missing_files import gone_from
from pknd.transfer.importing.renamed_files import renamed_files


@value_class
class Missing:
    """`paths` are those of published files that are not there. `renamed` has the earlier path of each renamed
    file, and `gone` the items of the others."""

    paths: frozenset[bytes] = frozenset()
    renamed: Mapping[Path, Path] = field(default_factory=dict)
    gone: tuple[GoneFile, ...] = ()


def find_missing(
    env: Environment,
    folder: FollowedFolder,
    found: Scan,
    changed: Collection[str],
    before: Missing,
    *,
    fresh: bool,
) -> Missing:
    """Find missing files; blocking. Renamed ones are recognised at once, before somebody changes them.

    `before` is the last result, and `fresh` says that there are new files since.
    """
    places = env.store.read_now(partial(places_below, folder=folder.path))
    here = set(map(os.fsencode, found.stamps))
    here.update(os.fsencode(one.path) for one in found.others)
    paths = frozenset(path for path in places - here if not _is_in_cloud(path, here))
    if not paths:
        return Missing()
    new = [Path(path) for path in changed if os.fsencode(path) not in places]
    renamed = {now: was for now, was in before.renamed.items() if now in new and os.fsencode(was) in paths}
    if fresh or paths != before.paths:
        renamed |= _recognised(env, folder, paths, [one for one in new if one not in renamed], renamed)
    elif renamed == before.renamed:
        return before
    everything = set(map(Path, found.stamps)) | {one.path for one in found.others}
    gone, _ = gone_from(env, [folder.path], everything, set(renamed.values()))
    return Missing(paths, renamed, tuple(one for one in gone if os.fsencode(one.path) in paths))


def _recognised(
    env: Environment,
    folder: FollowedFolder,
    paths: Collection[bytes],
    new: list[Path],
    renamed: Mapping[Path, Path],
) -> dict[Path, Path]:
    if not new:
        return {}
    known = set(renamed.values())
    below = env.store.read_now(partial(sources_below, folder=folder.path))
    missing = [one for one in below if os.fsencode(one.path) in paths and one.path not in known]
    usual = folder.audience or folder.usual
    return env.store.read_now(
        lambda db: renamed_files(db, env.store.files, new, missing, usual=usual) if missing else {}
    )


def _is_in_cloud(path: bytes, here: Collection[bytes]) -> bool:
    """Tell whether a placeholder of a cloud folder stands for a file."""
    folder, slash, name = path.rpartition(os.fsencode(os.sep))
    return any(
        one in here
        for one in (path + b".nextcloud", path + b".owncloud", folder + slash + b"." + name + b".icloud")
    )
