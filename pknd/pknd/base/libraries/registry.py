"""The libraries that are known not to load. Like imports themselves, this holds for the whole process."""

import re
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from importlib import import_module
from importlib.metadata import requires
from types import ModuleType

from pkn_protocol.control.status import LogLevel
from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_system import system
from pknd.base import log
from pknd.base.descriptors import OutOfDescriptors, are_exhausted
from pknd.base.errors import DomainError
from pknd.base.libraries.catalogue import Library, describe_error, find_culprit

_reasons: dict[Library, str] = {}
_recoveries = Counter[Library]()


class LibraryError(DomainError):
    """A feature does not work, because its library does not load."""

    def __init__(self, library: Library, reason: str) -> None:
        advice = f"install pkn again or run `{_reinstall_command(library)}`, then restart pkn"
        super().__init__(
            "library-broken",
            f"the library {library.distribution} does not load ({reason}), so {library.loss}",
            Notice(advice, code=NoticeCode.NAMES_COMMAND),
        )
        self.library = library

    @property
    def notice(self) -> str:
        """Sentences to put into a page. They name no path, since the page may be exported."""
        library = self.library
        return f"The library {library.distribution} does not load, so {library.loss}. Install pkn again."


def record_failure(library: Library, reason: str) -> LibraryError:
    """Remember that a library does not load, and log that once."""
    error = LibraryError(library, reason)
    if library not in _reasons:
        log.event("library.broken", LogLevel.WARNING, error=error.message, hint=error.hint)
    _reasons[library] = reason
    return error


def record_success(library: Library) -> None:
    if _reasons.pop(library, None) is not None:
        _recoveries[library] += 1
        log.event("library.loads_again", library=library.distribution)


def count_recoveries() -> int:
    """Count the times that a broken library has loaded again."""
    return _recoveries.total()


def known_failures() -> list[LibraryError]:
    return [LibraryError(library, reason) for library, reason in list(_reasons.items())]


def explain_import_error(error: BaseException) -> DomainError | None:
    """Record and explain an error that comes from loading a library. Return None for any other error."""
    if find_culprit(error) is None:
        error = _find_import_failure(error) or error
    library = find_culprit(error)
    if library is None:
        return None
    if are_exhausted():
        return OutOfDescriptors()
    return record_failure(library, describe_error(error))


def _find_import_failure(error: BaseException) -> Exception | None:
    """If an error is about a name that a module lacks, return the error of importing that module, if any.

    When two threads import a module that fails, only the first gets its error. Python hands the
    unfinished module to the second.
    """
    match error:
        case AttributeError(obj=ModuleType(__name__=module)) | ImportError(name=str(module), path=str()):
            try:
                import_module(module)
            except Exception as failure:
                return failure
    return None


@contextmanager
def loading_libraries() -> Iterator[None]:
    """Raise `LibraryError` if the block fails to import a library."""
    try:
        yield
    except Exception as error:
        if cause := explain_import_error(error):
            raise cause from error
        raise


@cache
def _reinstall_command(library: Library) -> str:
    """Build the command that installs a version of the library that fits pkn."""
    pattern = re.compile(rf"{re.escape(library.distribution)}[<=>][^;]*")
    matches = filter(None, map(pattern.match, requires("pknd") or ()))
    requirement = next((match[0] for match in matches), library.distribution)
    return f'{system.shell_quote(sys.executable)} -m pip install --force-reinstall "{requirement}"'
