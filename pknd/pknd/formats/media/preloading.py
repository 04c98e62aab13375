"""Loading of all that libraries would import late, when the confined process can open no file."""

from __future__ import annotations

import dis
import encodings
import gc
import pkgutil
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from importlib import import_module
from importlib.util import resolve_name
from types import CodeType, FunctionType

from pkn_system import system

_IMPORTED_BY_C = ("_strptime", "unicodedata", "copyreg")
_PARSERS = frozenset({"email", "zipfile", "xml", "html", "json", "re", "encodings"})
"""Packages of the standard library that read foreign bytes. Others import debuggers and servers late."""
_NEVER = (
    "tkinter",
    "PIL.ImageQt",
    "PIL.ImageTk",
    "PIL.ImageShow",
    "doctest",
    "unittest",
    "pdb",
    "webbrowser",
)
_IMPORT_NAME = dis.opmap["IMPORT_NAME"]


def import_eagerly() -> None:
    """Switch off the lazy imports of Python 3.15. Call this before any library loads."""
    if (set_filter := getattr(sys, "set_lazy_imports_filter", None)) is not None:
        set_filter(lambda *_: False)


def preload_and_confine(memory_bytes: int, missed: Callable[[str], None]) -> None:
    """Load all codecs, and the modules that functions of the loaded libraries import; then confine.

    Optional libraries that are not loaded yet stay out. Any later import fails, and `missed` gets its name,
    since a library may hide that failure.
    """
    codecs = (one.name for one in pkgutil.iter_modules(encodings.__path__, "encodings."))
    wanted = {*_IMPORTED_BY_C, *codecs}
    absent: set[str] = set()
    seen: set[FunctionType] = set()
    while wanted:
        for name in sorted(wanted):
            try:
                import_module(name)
            except ImportError:
                # It is for another system, or it names a function.
                absent.add(name)
        functions = {one for one in gc.get_objects() if type(one) is FunctionType} - seen
        seen |= functions
        wanted = {name for one in functions for name in _late_imports(one)} - sys.modules.keys() - absent
    _fill_caches()
    system.confine(memory_bytes)
    sys.meta_path.insert(0, _NoMoreImports(absent, missed))


def _fill_caches() -> None:
    """Let chardet read its tables, which it does on first use, in cached functions without arguments."""
    for name, module in list(sys.modules.items()):
        for one in list(vars(module).values()) if name.startswith("chardet.") else ():
            if hasattr(one, "cache_info"):
                with suppress(TypeError):
                    one()


class _NoMoreImports:
    def __init__(self, absent: set[str], missed: Callable[[str], None]) -> None:
        self._absent = absent
        self._missed = missed

    def find_spec(self, name: str, path: object = None, target: object = None) -> None:
        # A file may name an encoding that does not exist.
        if name not in self._absent and not name.startswith("encodings."):
            self._absent.add(name)
            self._missed(name)
        raise ModuleNotFoundError(f"{name} was not loaded before the process was confined", name=name)


def _late_imports(function: FunctionType) -> Iterator[str]:
    library = str(function.__globals__.get("__name__")).partition(".")[0]
    if library in ("__main__", "_distutils_hack", "pkn_system") or (
        library in sys.stdlib_module_names and library not in _PARSERS
    ):
        return
    for name in _imports(function.__code__, function.__globals__.get("__package__")):
        top = name.partition(".")[0]
        is_needed = library == "pknd" or top in sys.stdlib_module_names or top in sys.modules
        if is_needed and not name.startswith(_NEVER):
            yield name


def _imports(code: CodeType, package: str | None) -> Iterator[str]:
    """Name what the import statements of a function may load."""
    if _IMPORT_NAME in code.co_code[::2]:
        steps = [one for one in dis.get_instructions(code) if one.opname != "EXTENDED_ARG"]
        for level, names, step in zip(steps, steps[1:], steps[2:], strict=False):
            if step.opcode == _IMPORT_NAME:
                module = resolve_name("." * level.argval + step.argval, package)
                yield module
                if isinstance(names.argval, tuple):
                    yield from (f"{module}.{name}" for name in names.argval)
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _imports(inner, package)
