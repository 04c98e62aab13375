"""The network budget of a query, and detection of repeated queries (SPEC, Search)."""

from __future__ import annotations

from pkn_protocol.values import value_class

MOST_NODES = 32
MOST_BYTES = 64 * 1024
MOST_HOPS = 2
"""The total budget of a query, including forwarding."""
MAX_COLLEAGUE_NODES = 16
"""Colleagues have a budget of their own, so that a large team takes nothing from friends."""
_MOST_SEEN = 4096


@value_class
class Budget:
    """The remaining budget of a query in nodes, bytes of answers and hops."""

    nodes: int = MOST_NODES
    bytes: int = MOST_BYTES
    hops: int = MOST_HOPS

    def divided(self, parts: int) -> Budget:
        """Return the share of each of `parts` peers, less one node and one hop for the peer itself."""
        each = max(1, parts)
        return Budget(max(0, self.nodes // each - 1), self.bytes // each, max(0, self.hops - 1))

    def capped(self) -> Budget:
        """Limit a budget from a peer's message to that of a whole query."""
        return Budget(min(self.nodes, MOST_NODES), min(self.bytes, MOST_BYTES), min(self.hops, MOST_HOPS))


class SeenQueries:
    """Ids of recent queries, kept so that none is answered twice."""

    def __init__(self, most: int = _MOST_SEEN) -> None:
        self._most = most
        self._seen: dict[bytes, None] = {}

    def is_new(self, query_id: bytes) -> bool:
        """Remember an id, and tell whether it is new."""
        if query_id in self._seen:
            return False
        self._seen[query_id] = None
        while len(self._seen) > self._most:
            del self._seen[next(iter(self._seen))]
        return True
