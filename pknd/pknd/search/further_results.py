"""The results that follow a browser's first screen, without a new search."""

from collections.abc import Callable, Sequence
from hashlib import blake2b

from pkn_protocol.control.query import Hit
from pkn_protocol.control.summaries import ItemSummary
from pknd.base.memo import Memo, Slot
from pknd.search.first_screen import FurtherHits, UnquotedHit
from pknd.search.local_search import LocalSearch

_MAX_CACHED_LISTS = 32
_CACHE_SECONDS = 10 * 60
"""Long enough to read the first results."""
_KEY_BYTES = 8


class FurtherResults:
    """Keeper of unquoted hits' ids and order, in memory. An erasure drops them all."""

    def __init__(self, local_search: LocalSearch, monotonic: Callable[[], float]) -> None:
        self._local_search = local_search
        self._monotonic = monotonic
        self._lists = Memo(_MAX_CACHED_LISTS)

    def keep(self, hits: Sequence[UnquotedHit]) -> str:
        """Return the key of a list. It stays the same if the peers' answers leave the list as it was."""
        further = FurtherHits.of(hits)
        content = (further.request.query, further.hits)
        key = blake2b(repr(content).encode(), digest_size=_KEY_BYTES).hexdigest()
        self._lists.slot(key).store((self._monotonic(), further))
        return key

    async def quote_cached(self, key: str) -> tuple[Hit, ...] | None:
        """Quote those hits of a list that the user may still see. Return None if it is no longer cached."""
        slot: Slot[tuple[float, FurtherHits]] = self._lists.slot(key)
        if slot.value is None:
            return None
        cached_at, further = slot.value
        if self._monotonic() - cached_at > _CACHE_SECONDS:
            return None
        return await self._local_search.quote(further)

    async def quote_now[Item: ItemSummary](self, hits: Sequence[Item]) -> list[Item | Hit]:
        """Quote the hits that still need it."""
        unquoted = [hit for hit in hits if isinstance(hit, UnquotedHit)]
        if not unquoted:
            return list(hits)
        quoted = {hit.item: hit for hit in await self._local_search.quote(FurtherHits.of(unquoted))}
        current = (quoted.get(hit.item) if isinstance(hit, UnquotedHit) else hit for hit in hits)
        return [hit for hit in current if hit is not None]
