"""Outcome of a dial, and the pause before the next one."""

from __future__ import annotations

from enum import Enum, auto

from pkn_protocol.channel.errors import CloseCode

FIRST_SECONDS = 1.0
MOST_SECONDS = 300.0
_REFUSALS = frozenset(
    {
        CloseCode.BLOCKED,
        CloseCode.NO_COMMON_VERSION,
        CloseCode.TOO_MANY,
        CloseCode.OVER_BUDGET,
        CloseCode.BAD_MESSAGE,
        CloseCode.BAD_PROOF,
    }
)


class DialOutcome(Enum):
    """Result of a dial to one address."""

    CONNECTED = auto()
    SELF = auto()
    WRONG_DEVICE = auto()
    DUPLICATE = auto()
    REFUSED = auto()
    FAILED = auto()


def is_refusal(code: CloseCode) -> bool:
    """Tell whether the two sides do not want each other, so that another dial soon would be useless."""
    return code in _REFUSALS


def outcome_of(code: CloseCode) -> DialOutcome:
    """Return the outcome of a handshake that ended with this code."""
    named = {
        CloseCode.SELF: DialOutcome.SELF,
        CloseCode.WRONG_DEVICE: DialOutcome.WRONG_DEVICE,
        CloseCode.DUPLICATE: DialOutcome.DUPLICATE,
    }
    return named.get(code, DialOutcome.REFUSED if code in _REFUSALS else DialOutcome.FAILED)


def delay_seconds(failures: int, chance: float) -> float:
    """Return the pause after so many failures in a row. It doubles each time.

    `chance` is uniform in 0 to 1, so that many devices do not dial together.
    """
    whole = min(MOST_SECONDS, FIRST_SECONDS * 2.0 ** min(max(0, failures - 1), 16))
    return whole * (0.5 + chance / 2)
