"""How one setting of `config.toml` is read, and what is said of it."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

from pkn_protocol.values import value_class


@value_class
class SettingRule:
    """How one setting is read. `default` is text to be parsed, or words when `parse` never sees it."""

    parse: Callable[[str], Any]
    default: str
    allowed_values: str
    example: str
    description: str
    needs_restart: bool = False
    # What holds is worked out elsewhere (the profile's name, the volume's size).
    has_computed_default: bool = False


def number_parser(minimum: float, maximum: float) -> Callable[[str], float]:
    """Make a parser of numbers between two others."""

    def parse(text: str) -> float:
        value = float(text)
        if not (math.isfinite(value) and minimum <= value <= maximum):
            raise ValueError
        return value

    return parse
