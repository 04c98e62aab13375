"""The result of recognising one page, or half a minute of sound."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pkn_protocol.records.recognised import Paragraph

WINDOW_SECONDS = 30
"""The longest sound of one step, and so of one paragraph."""


class RecognitionStep(NamedTuple):
    """The paragraphs recognised in one page or window of sound, up to the position `end`.

    `progress` is the fraction of the file that is done, if known.
    """

    paragraphs: Sequence[Paragraph]
    end: int
    progress: float | None
    problem: str | None = None
    """The reason why this stretch could not be read."""
