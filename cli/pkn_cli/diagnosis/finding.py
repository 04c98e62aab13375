"""Result of a check."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Finding:
    """`message` is one sentence without a full stop.

    `next_step` mends a fault, and `hint` is other advice.
    """

    check: str
    message: str
    next_step: str = ""
    hint: str = ""
    since: int | None = None
