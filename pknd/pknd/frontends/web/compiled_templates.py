"""A disk cache of compiled templates.

Without the cache, compiling would take a third of the time from the daemon's start to the first page.
"""

import os
import sys
from contextlib import suppress
from pathlib import Path

import jinja2
from jinja2.bccache import Bucket, FileSystemBytecodeCache

from pkn_protocol.control.status import LogLevel
from pknd.base import log
from pknd.base.version import VERSION


class CompiledTemplates(FileSystemBytecodeCache):
    """Jinja's bytecode cache, kept in `__pycache__`.

    If the installation is read-only, the cache is kept in the data folder.
    """

    def __init__(self, home: Path) -> None:
        pycache = Path(__file__).with_name("__pycache__")
        folder = pycache if os.access(pycache, os.W_OK) else home / "compiled"
        super().__init__(str(folder), f"template-%s.{sys.implementation.cache_tag}.pyc")

    def get_source_checksum(self, source: str) -> str:
        return super().get_source_checksum(f"{VERSION} {jinja2.__version__} {source}")

    def load_bytecode(self, bucket: Bucket) -> None:
        # A file that a power cut has damaged raises anything, and is compiled again.
        with suppress(Exception):
            super().load_bytecode(bucket)

    def dump_bytecode(self, bucket: Bucket) -> None:
        try:
            Path(self.directory).mkdir(exist_ok=True)
            super().dump_bytecode(bucket)
        except OSError as error:
            log.event("web.template_not_cached", LogLevel.DEBUG, error=str(error))
