"""Templates compiled once for all daemons of this process. Compiling takes most of a test of a view."""

from __future__ import annotations

from functools import partialmethod
from unittest.mock import patch

from jinja2 import Environment
from jinja2.bccache import Bucket, BytecodeCache


class _InMemory(BytecodeCache):
    def __init__(self) -> None:
        self._code: dict[str, bytes] = {}

    def load_bytecode(self, bucket: Bucket) -> None:
        if bucket.key in self._code:
            bucket.bytecode_from_string(self._code[bucket.key])

    def dump_bytecode(self, bucket: Bucket) -> None:
        self._code[bucket.key] = bucket.bytecode_to_string()


def install() -> None:
    cached = partialmethod(Environment.__init__, bytecode_cache=_InMemory())
    patch.object(Environment, "__init__", cached).start()
