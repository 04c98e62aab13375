"""Result of a check."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Finding:
    """Result of one check of `pkn doctor`.

    `message` is one sentence without a full stop. `next_step` says how to mend a fault, and is empty if there
    is none. `hint` is other advice.
    """

    check: str
    message: str
    next_step: str = ""
    hint: str = ""
    since: int | None = None
