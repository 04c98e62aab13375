"""Value classes compare, hash and print as frozen dataclasses do."""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import product
from typing import Any

import pytest

from pkn_protocol.values import value_class


def declared(names: str) -> Any:
    hidden = {"secret": field(default=0, repr=False), "cache": field(default=0, compare=False)}
    defaults = {name: hidden[name] for name in names.split() if name in hidden}
    return type("Value", (), {"__annotations__": dict.fromkeys(names.split(), int), **defaults})


@pytest.mark.parametrize("names", ["", "a", "a b", "a cache", "a secret cache"])
def test_a_value_class_behaves_as_a_frozen_dataclass(names: str) -> None:
    ours, usual = value_class(declared(names)), dataclass(frozen=True)(declared(names))
    for one, other in product(product((0, 1), repeat=len(names.split())), repeat=2):
        assert (ours(*one) == ours(*other)) is (usual(*one) == usual(*other))
        assert hash(ours(*one)) == hash(usual(*one))
        assert repr(ours(*one)) == repr(usual(*one))
        assert ours(*one) != usual(*one)


def test_a_method_of_the_class_itself_stays() -> None:
    @value_class
    class Key:
        seed: bytes

        def __repr__(self) -> str:
            return "Key()"

    assert repr(Key(b"secret")) == "Key()"
