"""Dataclasses for values, quick to define and to make."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, fields
from operator import attrgetter
from typing import Any, TypeVar, cast, dataclass_transform

T = TypeVar("T")


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
def value_class(cls: type[T]) -> type[T]:
    """Make a hashable dataclass with slots that is frozen for the type checker only.

    With `frozen=True` each field is set through `object.__setattr__`, which takes several times as long.
    A record passes through some hundred fields on its way to the disk. And `dataclass` would compile six
    methods for each of some hundred classes at every start. Here it compiles only `__init__`.
    """
    made: Any = dataclass(slots=True, eq=False, repr=False)(cls)
    compared = _getter([one.name for one in fields(made) if one.compare])

    def equal(self: object, other: object) -> object:
        return compared(self) == compared(other) if type(other) is type(self) else NotImplemented

    def hashed(self: object) -> int:
        return hash(compared(self))

    for name, method in (("__eq__", equal), ("__hash__", hashed), ("__repr__", _describe)):
        if name not in vars(cls):
            setattr(made, name, method)
    return cast("type[T]", made)


def _getter(names: Sequence[str]) -> Callable[[object], tuple[object, ...]]:
    if len(names) > 1:
        return attrgetter(*names)
    return lambda value: tuple([getattr(value, name) for name in names])


def _describe(value: Any) -> str:
    shown = (f"{one.name}={getattr(value, one.name)!r}" for one in fields(value) if one.repr)
    return f"{type(value).__qualname__}({', '.join(shown)})"
