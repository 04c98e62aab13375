"""The program pandoc, which converts wiki markup to HTML. It is used where the user has installed it."""

from __future__ import annotations

import re
from functools import cached_property
from pathlib import Path
from subprocess import DEVNULL, PIPE, TimeoutExpired

from pkn_system import system
from pknd.base.programs import find_program
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.parsed_content import CaptureError

_SECONDS = 20
_MEMORY = "-M512m"
_LEAST = {"asciidoc": (3, 8, 3)}
_SANDBOXED = (2, 15)
"""The first version with `--sandbox`, in which a text can include no file and fetch no address."""
_RENAMED = {"--no-highlight": "--syntax-highlighting=none", "--mathjax": "--math-method=mathjax"}
"""Deprecated options and their successors."""


class NoPandoc(CaptureError):
    """Error for markup that no installed pandoc reads. `needed` names the version."""

    def __init__(self, path: Path, needed: str) -> None:
        super().__init__(
            "not-captured",
            f"{shown(path)} cannot become a page without {needed}",
            "install it from https://pandoc.org, and try again",
        )
        self.needed = needed


class Pandoc:
    """The installed pandoc, which is looked for on first use."""

    @cached_property
    def _program(self) -> str | None:
        return find_program("pandoc", "Pandoc")

    @cached_property
    def _version(self) -> tuple[int, ...]:
        found = re.search(rb"\d+(?:\.\d+)+", self._run("--version") or b"")
        return tuple(map(int, found[0].split(b"."))) if found else ()

    @cached_property
    def _options(self) -> list[str]:
        known = (self._run("--help") or b"").decode("utf-8", "replace")
        return [new if new.partition("=")[0] in known else old for old, new in _RENAMED.items()]

    def html(self, text: str, syntax: str, path: Path) -> str:
        """Convert the text of a file. Blocking. Raises CaptureError."""
        if self._version < (least := _LEAST.get(syntax, _SANDBOXED)):
            raise NoPandoc(
                path, f"pandoc {'.'.join(map(str, least))} or newer" if self._version else "pandoc"
            )
        options = ("--sandbox", f"--from={syntax}", "--to=html", "--wrap=none", *self._options)
        output = self._run(*options, "+RTS", _MEMORY, "-RTS", given=text.encode("utf-8", "replace"))
        if output is None:
            reason = "pandoc refuses its markup, or exceeds the limits of time and memory"
            raise CaptureError("not-captured", f"{shown(path)} cannot become a page: {reason}")
        return output.decode("utf-8", "replace")

    def _run(self, *arguments: str, given: bytes = b"") -> bytes | None:
        if self._program is None:
            return None
        try:
            process = system.start_apart([self._program, *arguments], stdin=PIPE, stdout=PIPE, stderr=DEVNULL)
        except OSError:
            return None
        with process:
            try:
                output, _ = process.communicate(given, _SECONDS)
            except TimeoutExpired:
                process.kill()
                return None
        return None if process.returncode else output
