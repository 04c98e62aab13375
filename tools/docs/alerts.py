"""The page docs/reference/alerts.md, from the catalogue of alerts."""

import re

from pkn_protocol.alerts import AlertKind, Urgency
from pkn_protocol.control.steps import Notice
from pknd.base.advice import STEP_TEXTS

_HEAD = """# Alerts

<!-- written by tools/docs/generate.py from protocol/pkn_protocol/alerts.py; change it there -->

An alert is a condition that needs your attention. `pkn status` and the browser show the most urgent ones
first, in the order of the sections below. `pkn doctor` also finds those that take a slow check.
Alerts that ask for the same act share a row, except in `pkn status --all`, which shows each code.

For monitoring, read `alerts` in `pkn status --json`. Each alert's `code` stays the same in later releases,
which may add codes. An alert with `next` is a fault, and makes `pkn doctor` exit with 1. One without it
counts as information, unless it belongs to the first three sections. An alert's own text names the people
and things concerned, and its next step may be more exact than the one given here.
"""
_HEADINGS = {
    Urgency.BROKEN: "pkn cannot work",
    Urgency.LEAK: "Something may reach the wrong people",
    Urgency.LOSS: "Writing may be lost",
    Urgency.DISCLOSURE: "Notices on privacy",
    Urgency.FAULT: "Other faults",
    Urgency.DECISION: "Decisions that wait",
    Urgency.INFORMATION: "Information",
}
_PLACEHOLDER_NAMES = {"circle": "TEAM", "device": "COMPUTER"}


def alerts_page() -> str:
    lines = [_HEAD]
    for urgency in Urgency:
        lines += [f"## {_HEADINGS[urgency]}", "", "| Code | Meaning | Next step |", "|---|---|---|"]
        lines += (
            f"| `{kind.code}` | {kind.meaning} | {_describe_next_step(kind.next_step)} |"
            for kind in AlertKind
            if kind.urgency is urgency
        )
        lines.append("")
    return "\n".join(lines)


def _describe_next_step(advice: str) -> str:
    """Word a next step as the terminal does, with placeholders for the facts that only an alert has."""
    if not isinstance(advice, Notice) or advice.next_step is None:
        return advice
    values = {**_PLACEHOLDER_NAMES, **advice.next_step.facts, "pkn": "pkn"}
    pattern = STEP_TEXTS[advice.next_step.step]
    command = re.sub(r"\{(\w+)\}", lambda match: values.get(match[1], match[1].upper()), pattern)
    return f"{advice!s}; {command}" if advice else command
