"""Dataclasses for values that are made by the thousand."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TypeVar, dataclass_transform

T = TypeVar("T")


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
def value_class(cls: type[T]) -> type[T]:
    """Make a hashable dataclass with slots that is frozen for the type checker only.

    With `frozen=True` each field is set through `object.__setattr__`, which takes several times as long.
    A record passes through some hundred fields on its way to the disk.
    """
    return dataclass(slots=True, unsafe_hash=True)(cls)
