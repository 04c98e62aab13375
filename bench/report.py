"""The figures of a benchmark, as a Markdown table and as JSON in bench/results/."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, asdict, dataclass, field
from pathlib import Path
from statistics import median

RESULTS = Path(__file__).resolve().parent / "results"
TABLE_HEAD = "| Figure | pkn | Compared with | Ratio |\n|---|---|---|---|"


class Skipped(Exception):
    """An optional input or program is missing."""


@dataclass(frozen=True, slots=True)
class Figure:
    """A measured value. `beside` is the name and value of its comparison, in the same unit."""

    name: str
    value: float
    unit: str
    _: KW_ONLY
    beside: tuple[str, float] | None = None
    samples: Sequence[float] = ()
    details: Mapping[str, object] = field(default_factory=dict)

    def row(self) -> str:
        comparison = ratio = ""
        if self.beside:
            name, other = self.beside
            comparison = f"{name}: {self._amount(other)}"
            ratio = f"{self.value / other:.2f}" if other else ""
        return f"| {self.name} | {self._amount(self.value)} | {comparison} | {ratio} |"

    def _amount(self, value: float) -> str:
        return f"{value:{',.0f' if abs(value) >= 100 else '.3g'}} {self.unit}".strip()


def median_of(
    name: str, samples: Sequence[float], unit: str, other: str = "", others: Sequence[float] = ()
) -> Figure:
    """Make a figure of a median, beside that of a comparison if it has samples."""
    beside, details = ((other, median(others)), {other: others}) if others else (None, {})
    return Figure(name, median(samples), unit, beside=beside, samples=samples, details=details)


def despite_failures(*parts: Iterable[Figure]) -> Iterator[Figure]:
    """Run each generator of figures, and raise their errors only after the last."""
    errors = []
    for part in parts:
        try:
            yield from part
        except Exception as error:
            errors.append(error)
    if errors:
        raise ExceptionGroup("some figures were not measured", errors)


def write(benchmark: str, figures: Sequence[Figure], machine: Mapping[str, object]) -> None:
    RESULTS.mkdir(exist_ok=True)
    document = {"benchmark": benchmark, "machine": dict(machine), "figures": list(map(asdict, figures))}
    for suffix, text in (
        ("json", json.dumps(document, indent=1, ensure_ascii=False)),
        ("md", "\n".join([TABLE_HEAD, *(figure.row() for figure in figures)])),
    ):
        (RESULTS / f"{benchmark}.{suffix}").write_text(text + "\n", encoding="utf-8")
