"""The host's queue of offers. A refused tab is next, or near colleagues would starve a distant one."""

from __future__ import annotations

from pkn_protocol.channel import messages as m
from pkn_protocol.live.tree import StepTree

TURN_SECONDS = 1.5
"""Time for a refused tab to rebase and offer again. Only a tab that has vanished uses it up."""
_MAX_WAITING_TABS = 128


class Turns:
    def __init__(self) -> None:
        self.waiting: dict[bytes, m.Submit] = {}
        """Each tab's last offer, in the order of their turns."""
        self.until: float | None = None
        """The end of the first tab's turn."""

    def add(self, offer: m.Submit) -> None:
        if offer.tab in self.waiting or len(self.waiting) < _MAX_WAITING_TABS:
            self.waiting[offer.tab] = offer

    def advance(self, tree: StepTree, now: float) -> None:
        """Append offers to the line, until it is the turn of a tab that has yet to rebase."""
        while self.waiting:
            offer = next(iter(self.waiting.values()))
            if offer.parent == tree.head:
                if tree.has_room(offer.batches):
                    tree.add(offer.parent, offer.batches)
            elif not all(one.is_in(tree.clock) for one in offer.batches):
                self.until = now + TURN_SECONDS if self.until is None else self.until
                if now < self.until:
                    return
            del self.waiting[offer.tab]
            self.until = None
