"""Texts of a followed folder that have changed places, noted before their files have rested."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Mapping
from pathlib import Path

from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import capture_file
from pknd.library.sources.files import snapshot_file
from pknd.storage.store.contents.files import BlockFiles
from pknd.storage.store.sources.source_files import source_at
from pknd.transfer.importing.moved_texts import find_moves


class Moves:
    def __init__(self, files: BlockFiles) -> None:
        self.found: dict[Path, Path] = {}
        """The earlier path of each text whose old or new path is taken."""
        self._files = files
        self._renamed: dict[Path, Path] = {}
        self._contents: dict[str, tuple[bytes, bytes]] = {}
        """The stamp and the content's digest of each changed file."""

    def update(
        self, db: sqlite3.Connection, stamps: Mapping[str, bytes], renamed: Mapping[Path, Path]
    ) -> None:
        """Take in a scan: the `stamps` of its changed files, and those whose old path is empty. Blocking."""
        earlier = {**self._renamed, **self.found}
        self._renamed = dict(renamed)
        if not any(source_at(db, Path(path)) for path in stamps):
            self.found = {}
            self._contents = {}
            return
        self._contents = {path: self._content(path, stamp) for path, stamp in stamps.items()}
        contents = {Path(path): content for path, (_, content) in self._contents.items()}
        self.found = find_moves(db, self._files, contents)
        taken = set(self.found.values())
        # A moved file that is edited before it has rested is still the same.
        for path, old in earlier.items():
            if path in self.found or old in taken or path not in contents or old not in contents:
                continue
            source = source_at(db, old)
            if source is not None and source.file.content != contents[old] and source_at(db, path) is None:
                self.found[path] = old
                taken.add(old)

    def tied_to(self, absent: Iterable[str]) -> set[str]:
        """Find the files that must wait for `absent` ones, because items move between them."""
        others: dict[str, list[str]] = {}
        for path, old in self.found.items():
            others.setdefault(str(path), []).append(str(old))
            others.setdefault(str(old), []).append(str(path))
        tied: set[str] = set()
        waiting = list(absent) if others else []
        while waiting:
            new = set(others.get(waiting.pop(), ())) - tied
            tied |= new
            waiting += new
        return tied

    def _content(self, path: str, stamp: bytes) -> tuple[bytes, bytes]:
        if (known := self._contents.get(path)) is not None and known[0] == stamp:
            return known
        try:
            return stamp, snapshot_file(Path(path), capture_file(Path(path))).content or b""
        except (DomainError, OSError):
            # The import reports it.
            return stamp, b""
