"""The figures of a benchmark, as a Markdown table and as JSON."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, asdict, dataclass, field
from pathlib import Path
from statistics import median

RESULTS = Path(__file__).resolve().parent / "results"
"""The figures that the manual shows."""
TRIALS = RESULTS.parents[1] / "build" / "bench"
"""The figures of any run, with their samples."""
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

    def row(self, above: Figure | None = None) -> str:
        """Leave out the name and the amount if the row above has them, beside another comparison."""
        if above is not None and (above.name, above.value) == (self.name, self.value):
            return f"| | | {self.comparison} | {self.ratio} |"
        return f"| {self.name} | {self.amount} | {self.comparison} | {self.ratio} |"

    @property
    def amount(self) -> str:
        return self._with_unit(self.value)

    @property
    def comparison(self) -> str:
        if not self.beside:
            return ""
        name, other = self.beside
        return f"{name}: {self._with_unit(other)}"

    @property
    def ratio(self) -> str:
        if not self.beside or not self.beside[1]:
            return ""
        return f"{self.value / self.beside[1]:.2f}"

    def _with_unit(self, value: float) -> str:
        return f"{value:{',.0f' if abs(value) >= 100 else '.3g'}} {self.unit}".strip()


@dataclass(frozen=True, slots=True)
class Run:
    """The figures of one benchmark, with the version of pkn and the machine that they were measured on."""

    version: str
    machine: Mapping[str, object]
    figures: Sequence[Figure]

    def write(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(json.dumps(asdict(self), indent=1, ensure_ascii=False) + "\n", "utf-8")

    @classmethod
    def read(cls, path: Path) -> Run:
        document = json.loads(path.read_text("utf-8"))
        figures = [Figure(**fields) for fields in document["figures"]]
        return cls(document["version"], document["machine"], figures)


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
