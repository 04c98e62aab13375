"""Selection of files for an import."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import field
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Step
from pkn_protocol.control.work import IgnoredFile, ImportRequest
from pkn_protocol.values import value_class
from pknd.capture.files import shown
from pknd.capture.folder import FoundFile, walk
from pknd.capture.secret_contents import secret_content
from pknd.capture.secret_files import secret_file
from pknd.errors import DomainError
from pknd.trust.circles import PRIVATE, PUBLIC


@value_class
class Chosen:
    """Files of a followed folder that a walk found before; an import takes these and walks no more.

    A file gets the audience `usual` if nothing states another one. `keeps`: an item keeps its audience unless
    the file states one, whatever the request asks for. `renamed` has the earlier paths of files. When all
    are read, `postponed` names those that are left for the next time.
    """

    found: Sequence[FoundFile]
    usual: str
    keeps: bool = False
    renamed: Mapping[Path, Path] = field(default_factory=dict)
    postponed: Callable[[], Container[str]] = frozenset


def walk_of(request: ImportRequest) -> Iterator[FoundFile]:
    """Walk the files and folders that a request names; blocking."""
    also = frozenset(map(Path, request.also))
    return walk([Path(path) for path in request.paths], everything=request.everything, also=also)


def ignored_files(found: Iterable[FoundFile]) -> tuple[IgnoredFile, ...]:
    """List what was left out, as the summary of an import has it."""
    return tuple(
        IgnoredFile(shown(one.path), one.ignored, one.secret) for one in found if one.ignored is not None
    )


def check_secret(path: str | None, text: str | None, audience: str) -> None:
    """Refuse a file or a text that holds keys or passwords, unless it is private; blocking.

    Raises:
        DomainError: others would get it.
    """
    if audience == PRIVATE:
        return
    found, name = None, "the text"
    if path is not None:
        name = shown(Path(path))
        found = secret_file(path, Path(path).name)
    elif text is not None:
        data = text.encode("utf-8", "replace")
        found = secret_content("text.md", data, lambda: data)
    if found is not None:
        readers = "everybody" if audience == PUBLIC else "the people you trust"
        raise DomainError(
            ErrorCode.CONFIDENTIAL,
            f"{name} holds {found}, and {readers} could read it",
            NextStep(Step.PUBLISH_ANYWAY),
        )
