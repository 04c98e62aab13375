"""The parser, default and help texts of one setting in `config.toml`."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

from pkn_protocol.values import value_class


@value_class
class SettingRule:
    """The parser, default and help texts of one setting.

    `default` is parsed like a user's value. With `has_computed_default` it is only a description, and the
    unset value is None.
    """

    parse: Callable[[str], Any]
    default: str
    allowed_values: str
    example: str
    description: str
    needs_restart: bool = False
    # The effective default is decided elsewhere, as from the profile's name or the volume's size.
    has_computed_default: bool = False


def number_parser(minimum: float, maximum: float) -> Callable[[str], float]:
    """Return a parser that accepts numbers from `minimum` to `maximum`."""

    def parse(text: str) -> float:
        value = float(text)
        if not (math.isfinite(value) and minimum <= value <= maximum):
            raise ValueError
        return value

    return parse
