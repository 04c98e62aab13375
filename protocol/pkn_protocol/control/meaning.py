"""Shapes of search by meaning."""

from __future__ import annotations

from pkn_protocol.values import dataclass

OFF = "off"
MODEL_BYTES = {"english": 91_335_478, "multilingual": 479_724_006}
"""Size of the download of each model that the setting `meaning` can name."""


@dataclass(frozen=True, slots=True)
class MeaningState:
    """`model` is the setting. `done` of `total` items have all their vectors. `ready`: queries use the model.
    `downloaded` counts bytes during a download. `problem` says why the work has stopped."""

    model: str
    done: int
    total: int
    ready: bool = False
    downloaded: int | None = None
    problem: str | None = None
