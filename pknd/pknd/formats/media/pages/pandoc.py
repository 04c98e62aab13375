"""Wrapper of the program pandoc, which converts wiki markup to HTML if the user has installed it."""

from __future__ import annotations

import re
from functools import cached_property
from pathlib import Path
from subprocess import TimeoutExpired

from pknd.base.programs import find_program, start_converter
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.parsed_content import CaptureError

_TIMEOUT_SECONDS = 20
_MEMORY_LIMIT_OPTION = "-M512m"
_MIN_VERSION_BY_SYNTAX = {"asciidoc": (3, 8, 3)}
_MIN_SANDBOX_VERSION = (2, 15)
"""The first version with `--sandbox`, which stops a text from including files and fetching URLs."""
_NEW_OPTION_BY_DEPRECATED = {
    "--no-highlight": "--syntax-highlighting=none",
    "--mathjax": "--math-method=mathjax",
}
"""Deprecated options and their successors."""


class NoPandoc(CaptureError):
    """pandoc is missing, or too old for a file's markup. `required_version` says what to install."""

    def __init__(self, path: Path, required_version: str) -> None:
        super().__init__(
            "not-captured",
            f"{format_path(path)} cannot become a page without {required_version}",
            "install it from https://pandoc.org, and try again",
        )
        self.required_version = required_version


class Pandoc:
    """The installed pandoc, which is looked for on first use."""

    @cached_property
    def _program(self) -> str | None:
        return find_program("pandoc", "Pandoc")

    @cached_property
    def _version(self) -> tuple[int, ...]:
        match = re.search(rb"\d+(?:\.\d+)+", self._run("--version") or b"")
        return tuple(map(int, match[0].split(b"."))) if match else ()

    @cached_property
    def _options(self) -> list[str]:
        help_text = (self._run("--help") or b"").decode("utf-8", "replace")
        return [
            new if new.partition("=")[0] in help_text else old
            for old, new in _NEW_OPTION_BY_DEPRECATED.items()
        ]

    def to_html(self, text: str, syntax: str, path: Path) -> str:
        """Convert a file's text to HTML, or raise CaptureError. Blocking."""
        if self._version < (min_version := _MIN_VERSION_BY_SYNTAX.get(syntax, _MIN_SANDBOX_VERSION)):
            raise NoPandoc(
                path, f"pandoc {'.'.join(map(str, min_version))} or newer" if self._version else "pandoc"
            )
        options = ("--sandbox", f"--from={syntax}", "--to=html", "--wrap=none", *self._options)
        output = self._run(
            *options, "+RTS", _MEMORY_LIMIT_OPTION, "-RTS", input_bytes=text.encode("utf-8", "replace")
        )
        if output is None:
            reason = "pandoc refuses its markup, or exceeds the limits of time and memory"
            raise CaptureError("not-captured", f"{format_path(path)} cannot become a page: {reason}")
        return output.decode("utf-8", "replace")

    def _run(self, *arguments: str, input_bytes: bytes = b"") -> bytes | None:
        if self._program is None:
            return None
        try:
            process = start_converter([self._program, *arguments])
        except OSError:
            return None
        with process:
            try:
                output, _ = process.communicate(input_bytes, _TIMEOUT_SECONDS)
            except TimeoutExpired:
                process.kill()
                return None
        return None if process.returncode else output
