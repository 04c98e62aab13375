"""Verdicts in words."""

from __future__ import annotations

from pkn_cli.output.amounts import ago
from pkn_cli.output.foreign import harmless
from pkn_cli.output.references import name_of
from pkn_protocol.control.verdicts import Verdict


def verdict_words(verdict: Verdict) -> str:
    """Name the mark, its author and its age."""
    mark = harmless(verdict.mark.replace("-", " "))
    return f"{mark}: {name_of(verdict, own=verdict.own)}, {ago(verdict.time)}"
