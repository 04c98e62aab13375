"""Result of a check."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Finding:
    """`found` is one sentence without a full stop. `next` mends a fault, and `hint` is other advice."""

    check: str
    found: str
    next: str = ""
    hint: str = ""
    since: int | None = None
