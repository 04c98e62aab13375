"""Bounds and times of broadcast. Times are in milliseconds."""

from __future__ import annotations

from pkn_protocol.values import value_class


@value_class
class BroadcastLimits:
    """Limits that a simulation may vary. Wire limits are in `messages`."""

    eager_at_first: int = 5
    """Neighbours that get pushes before a tree exists. A random graph of this degree reaches all in about log
    N steps (HyParView uses 5 for 10,000 nodes)."""
    lazy: int = 3
    """Lazy neighbours that get each id. If the tree fails, a node hears nothing with probability e^-3, and a
    comparison brings the record."""
    new_for: int = 2000
    """Time for which a neighbour counts as new after its first ids, since the tree may still grow there."""
    missed_for: int = 10_000
    missed: int = 512
    """Age and number of recent records announced to a neighbour that joins the tree."""
    announce_after: int = 30
    """Ids wait between this time and twice as long. That batches them, and keeps two neighbours from
    announcing a record to each other."""
    patience: int = 150
    """Initial timeout for the tree to deliver an announced record. It adapts up to `most_patience`."""
    most_patience: int = 1500
    graft_again: int = 500
    """Timeout before asking the next announcer."""
    announcers: int = 4
    """Announcers remembered for each missing record."""
    shorter_by: int = 1
    """Hops that a path must save to replace the tree's."""
    history: int = 16_384
    """Records remembered, about 6 MiB. Older ones are looked up in the store."""
    history_for: int = 120_000
    arriving_for: int = 30_000
    """A received record that is not stored within this time may come again."""
    missing_each: int = 4096
    """Limit on missing records per announcer. More are left to the next comparison."""
    queued_each: int = 4096
    """Limit on queued ids per neighbour. For more, a comparison is cheaper."""
    trees: int = 512
    """Per-author trees kept for each neighbour. An evicted author returns to the shared tree, which costs a
    duplicate or a repair."""
    undelivered: int = 256
    """After this many undelivered records, a neighbour's announcements are ignored."""
    ignored_for: int = 60_000
