"""The words that releases have printed into pipes, where a terminal now shows plainer ones.

Scripts look for these words, so the table is frozen: no entry changes, and none is added. New output has one
wording for both.
"""

from __future__ import annotations

from pkn_cli.output.terminal import is_piped

RELEASED_WORDINGS = {
    # Names of columns and fields.
    "attached": "annexes",
    "computer id": "device",
    "connection": "state",
    "copy of": "cut from",
    "copy or excerpt": "cuttings",
    "from outside": "internet",
    "person id": "person",
    "relation": "trust",
    "similar": "related",
    "team": "circle",
    "words": "question",
    # Computers.
    "computer": "device",
    "computers": "peers",
    "other computer": "peer",
    "this computer": "this machine",
    "it connected to this computer": "inbound",
    "on the local network": "mdns",
    "by its address": "manual",
    "by an invitation, or through another computer": "introduced",
    "No other computer is known yet.": "No peers yet.",
    "On one computer only": "On one machine only",
    "by hand, with {up}; to make it automatic: {install}": "when you type {up} (at each login: {install})",
    # People.
    "“{name}” (unverified)": "~{name} (claimed)",
    "friend": "trusted",
    "in team {teams}": "in {teams}",
    "strangers get only your public items; to add a friend": "to search each other's notes, trust each other",
    # Items.
    "change": "record",
    "author has sent false summaries": "summaries found false",
    "preview only": "{size}, not on this machine",
    "{size}, not downloaded": "{size}, not on this machine",
    "searches also find {items} by {people}": "{summaries} by {people}, for queries",
    "friend's friend": "friend of a friend",
    "friends' friends": "friends of friends",
}
"""The pipe's wording for each wording of the terminal. Both are patterns for `str.format`."""


def wording(text: str, **values: object) -> str:
    """Return `text` on a terminal, and its released wording in a pipe, with `values` filled in."""
    released = RELEASED_WORDINGS[text]
    return (released if is_piped() else text).format(**values)


def this_computer() -> str:
    """Name this computer in a column or a field."""
    return wording("this computer")


def released_distance(distance: int) -> str:
    return f"distance {distance}"


def released_audience(audience: str) -> str:
    """Word the team or the person that an item is for."""
    return f"to {audience}"


def released_membership(team: str, *, has_left: bool) -> str:
    """Word the relation to an author who is near only as a member of the item's team."""
    return f"formerly in {team}" if has_left else f"in {team}"
