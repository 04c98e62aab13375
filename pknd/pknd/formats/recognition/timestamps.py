"""Where the next window begins, by the times that Whisper puts around each sentence."""

from __future__ import annotations

from collections.abc import Sequence

from pknd.formats.recognition.sound import RATE
from pknd.formats.recognition.steps import WINDOW_SECONDS

MAX_TOKENS = 224
"""The model stops after so many, which fast speech and some scripts reach."""
_TICK = RATE // 50
"""Samples between two tokens of times."""


def finished(ticks: Sequence[int], samples: int) -> tuple[int, int]:
    """Count the tokens and the samples of a window that need no second hearing. Text has negative ticks."""
    ends = [at for at in range(1, len(ticks)) if ticks[at - 1] < 0 <= ticks[at]]
    # The model closes its last sentence and begins no other if it has heard all.
    if ends and (ends[-1] + 1 < len(ticks) or len(ticks) >= MAX_TOKENS):
        end = ticks[ends[-1]] * _TICK
        # In the last second of a whole recording, it would only invent words.
        if end <= samples - (0 if samples == RATE * WINDOW_SECONDS else RATE):
            return ends[-1] + 1, end
    return len(ticks), samples
