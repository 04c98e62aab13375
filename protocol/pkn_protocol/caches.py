"""The caches of this process that hold users' words. An erasure empties them all."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from typing import TYPE_CHECKING, Protocol, TypeVar
from weakref import WeakValueDictionary

if TYPE_CHECKING:
    from functools import _lru_cache_wrapper

K = TypeVar("K")
T = TypeVar("T")


class Cache(Protocol):
    def cache_clear(self) -> None: ...


_CACHES: WeakValueDictionary[int, Cache] = WeakValueDictionary()


def register(cache: Cache) -> None:
    """Let `clear_text_caches` empty a cache for as long as it exists."""
    _CACHES[id(cache)] = cache


def clear_text_caches() -> None:
    # This list is a copy, so another thread may register meanwhile.
    for reference in _CACHES.valuerefs():
        if (cache := reference()) is not None:
            cache.cache_clear()


def word_cache(maxsize: int) -> Callable[[Callable[..., T]], _lru_cache_wrapper[T]]:
    """Like `lru_cache`, for a function whose arguments or results have users' words."""

    def decorate(function: Callable[..., T]) -> _lru_cache_wrapper[T]:
        register(cached := lru_cache(maxsize)(function))
        return cached

    return decorate


class WordDict(dict[K, T]):
    """A cache that its user bounds. Read it with `get`, since another thread may empty it at any time."""

    def __init__(self) -> None:
        register(self)

    def cache_clear(self) -> None:
        self.clear()
