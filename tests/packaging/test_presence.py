"""Where a file's absence permits something or advises a restore, "cannot tell" must not mean "absent"."""

import ast
import errno
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from pkn_system import presence
from pknd.formats.capture.sites.sources import read_site_file
from pknd.storage.keys.secrets import is_recovering

ROOT = Path(__file__).resolve().parents[2]
DAEMON = ROOT / "pknd" / "pknd"
GUARDED = """
    main.py exporting storage/keys storage/backup storage/config storage/repair.py storage/store/engine
    storage/store/contents network/devices/joining.py formats/capture/files formats/capture/sites
    formats/capture/notes/export_manifest.py formats/media/pages/dokuwiki.py importing/matching
    importing/held_back importing/round_trip importing/stages/match.py items/publishing/sharing_check.py
    daemon.py items/sources/file_matcher.py items/sources/files.py
    ../../cli/pkn_cli/starting.py ../../cli/pkn_cli/diagnosis/machine.py ../../cli/pkn_cli/commands/doctor.py
"""
LENIENT = {"exists", "is_file", "is_dir", "is_symlink", "lexists", "isfile", "isdir", "islink", "F_OK"}
PERMITTED = {
    "It only asks whether a drive answers at all.": "program.py:exists files.py:is_dir",
    "Reading the file comes next, and reports the error.": """
        regular_files.py:islink folder.py:isdir match.py:isfile""",
    "It looks into a folder that the import has listed, or has reported as unreadable.": """
        unreadable.py:F_OK export_manifests.py:F_OK scaffolding.py:lexists sources.py:lexists
        templates.py:isdir""",
    "Absence only leaves a link or a file's name out.": "links.py:is_file files.py:lexists",
}


def lenient_uses(file: Path) -> Iterator[str]:
    """A folder's `entry` raises by itself, and `exists(db)` is about a setting."""
    nodes = list(ast.walk(ast.parse(file.read_bytes())))
    settings = {
        node.func
        for node in nodes
        if isinstance(node, ast.Call) and any("db" in ast.unparse(arg) for arg in node.args)
    }
    for node in (node for node in nodes if isinstance(node, ast.Attribute) and node not in settings):
        is_strict = ast.unparse(node.value) in ("presence", "entry", "files", "setting")
        if node.attr in LENIENT and not is_strict:
            yield f"{file.name}:{node.attr}"


def test_each_lenient_look_at_a_file_has_a_reason() -> None:
    places = [DAEMON / name for name in GUARDED.split()]
    files = [file for place in places for file in (place.rglob("*.py") if place.is_dir() else [place])]
    assert {use for file in files for use in lenient_uses(file)} == set(" ".join(PERMITTED.values()).split())


def test_what_cannot_be_there_is_absent(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    for name in ("other", "file/below", "x" * 5000, "zero\0"):
        assert not presence.exists(tmp_path / name) and presence.is_surely_gone(tmp_path / name)


def test_a_closed_folder_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(path: Path, **_: object) -> None:
        raise PermissionError(errno.EACCES, "Permission denied", path)

    with monkeypatch.context() as patch:
        patch.setattr(os, "stat", refuse)  # No folder is closed to root.
        assert not presence.is_surely_gone(tmp_path / "note.md")
        with pytest.raises(PermissionError):
            read_site_file(tmp_path / "config" / "mkdocs.yml", strict=True)
        with pytest.raises(PermissionError):
            is_recovering(tmp_path / "keys")
