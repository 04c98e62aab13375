"""Memory of the latest scans. An import asks many times about each text."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from hashlib import blake2b
from typing import TypeVar

from pknd.base.memo import Memo, Slot

T = TypeVar("T")
_SCAN_CACHE = Memo(2 * 1024 * 1024)
_ENTRY_BYTES = 130


def cached_scan(scan: Callable[..., list[T]], text: str, *options: Hashable) -> list[T]:
    """Scan a text, unless that was done lately. A scan returns offsets and no words, which may be erased."""
    digest = blake2b(text.encode("utf-8", "surrogatepass"), digest_size=16).digest()
    slot: Slot[list[T]] = _SCAN_CACHE.slot((scan, digest, options))
    if (results := slot.value) is None:
        results = scan(text, *options)
        slot.store(results, _ENTRY_BYTES * len(results))
    return results.copy()
