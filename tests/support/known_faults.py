"""Tests of the faults in docs/known-faults.md, which are expected to fail until the fault is cured."""

from __future__ import annotations

import pytest


class StillFaulty(Exception):
    """The fault has shown. Any other exception is a broken set-up, and fails the test."""


def known_fault(row: str) -> pytest.MarkDecorator:
    """Mark the test of the row that begins with these words. It fails once `assert_cured` passes."""
    return pytest.mark.xfail(reason=row, raises=StillFaulty, strict=True)


def assert_cured(is_cured: object, seen: object) -> None:
    """Make a known fault's last assertion. `pytest --runxfail` prints what the user has `seen` instead."""
    __tracebackhide__ = True
    if not is_cured:
        raise StillFaulty(seen)
