"""Short digests of tests and of source files. The record of costs knows both only by these.

A test that has changed therefore counts as new, and a source file that has changed is no longer found.
"""

from __future__ import annotations

import ast
from functools import cache
from hashlib import blake2b
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
BROWSER = "tests/support/chromium.py"
"""Scripts and styles leave no marks. So they count as a part of this file, which the browser's tests run."""
_TRACED_FOLDERS = ("protocol", "pknd", "cli", "tests/support")
_BROWSER_FOLDERS = ("pknd/browser", "pknd/pknd/faces/web/static", "pknd/pknd/faces/web/templates")
_BROWSER_SUFFIXES = (".ts", ".js", ".css", ".html")


def _digest(*parts: str | bytes, size: int) -> str:
    encoded = (part.encode() if isinstance(part, str) else part for part in parts)
    return blake2b(b"\0".join(encoded), digest_size=size).hexdigest()


def digest_sources(repository: Path = REPOSITORY) -> dict[str, str]:
    """Return the digest of each file whose functions a measured run marks, by its path in the repository."""
    digests = {}
    for path in sorted(path for folder in _TRACED_FOLDERS for path in (repository / folder).rglob("*.py")):
        file = path.relative_to(repository).as_posix()
        parts = [path, *_list_browser_files(repository)] if file == BROWSER else [path]
        digests[file] = _digest(file, *map(Path.read_bytes, parts), size=4)
    return digests


def _list_browser_files(repository: Path) -> list[Path]:
    paths = (path for folder in _BROWSER_FOLDERS for path in (repository / folder).rglob("*"))
    return sorted(path for path in paths if path.suffix in _BROWSER_SUFFIXES and "built" not in path.parts)


def digest_test(test_id: str, path: Path) -> str:
    """Digest a test's id and code, and all else in its file except the imports and the other tests."""
    shared_code, code_by_test = _split_file(path)
    name = test_id.partition("[")[0].split("::")[1]
    return _digest(test_id, shared_code, code_by_test.get(name, ""), size=5)


@cache
def _split_file(path: Path) -> tuple[str, dict[str, str]]:
    source = path.read_text("utf-8")
    lines = source.split("\n")
    shared_code = []
    code_by_test = {}
    for node in ast.parse(source).body:
        first_line = min(part.lineno for part in (node, *getattr(node, "decorator_list", ())))
        code = "\n".join(lines[first_line - 1 : node.end_lineno])
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and node.name.startswith("test_"):
            code_by_test[node.name] = code
        elif not isinstance(node, ast.Import | ast.ImportFrom):
            shared_code.append(code)
    return "\n".join(shared_code), code_by_test
