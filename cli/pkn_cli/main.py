"""Entry point of `pkn`."""

import gc
import os
import sys

_GC_THRESHOLD = 100_000
"""Number of new objects after which the garbage collector runs.

Most commands end before they reach this number. Collecting earlier would be wasted, because their objects
belong to loaded modules.
"""
_LAZY_PACKAGES = {"pkn_cli", "pkn_client", "pkn_protocol", "pkn_system", "click", *sys.stdlib_module_names}


def main() -> None:
    """Run the command line, and end the process with the exit status."""
    gc.set_threshold(_GC_THRESHOLD)
    _open_closed_streams()
    if sys.version_info >= (3, 15):  # noqa: UP036 - the Windows setup carries 3.14
        sys.set_lazy_imports_filter(_may_wait)
        sys.set_lazy_imports("all")
    from pkn_cli.root import pkn
    from pkn_system import system

    system.prepare_streams()
    try:
        pkn.main()
    finally:
        # Python's last collections would take a tenth of a command's time.
        gc.freeze()


def _may_wait(importer: str | None, imported: str, _names: tuple[str, ...] | None) -> bool:
    """Tell whether an import at the top of a module waits until its name is used.

    Other libraries than click load at once: they may count on the side effects of their imports, and a
    missing one must fail in the `try` that expects it. Python's own modules are not left out, since that
    would also undo their `lazy import`.
    """
    return {(importer or "").partition(".")[0], imported.partition(".")[0]} <= _LAZY_PACKAGES


def _open_closed_streams() -> None:
    """Open the null device for each standard stream that is closed, for example by the shell's `<&-`.

    Otherwise the next file that is opened would get the stream's descriptor.
    """
    for name, mode in (("stdin", "r"), ("stdout", "w"), ("stderr", "w")):
        if getattr(sys, name) is None:
            null = open(os.devnull, mode, encoding="utf-8")  # noqa: PTH123, SIM115 - it stays open
            setattr(sys, name, null)
