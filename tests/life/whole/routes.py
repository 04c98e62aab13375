"""The writing routes of the control API, and those that no act takes."""

import re
from collections.abc import Iterable

from pkn_protocol.control.routes import all_routes

EXEMPT = {
    "POST shutdown": "ends a process; the life stops and kills its daemons from outside",
    "POST backups/note": "publishes a private copy from a backup, which may rightly hold erased words",
    "POST backups/reread": "writes nothing",
    "POST watch": "writes nothing, and waits without end",
    "POST invitations/check": "writes nothing",
    "POST phones": "listens in the local network, and a life keeps to loopback",
    "DELETE phones/{number}": "needs a paired phone",
    "POST circles/{circle}/mailbox/guests": "needs a link that expires while no member is awake",
    "POST circles/{circle}/admit": "needs two outsiders who are on, and use one link",
    "POST circles/{circle}/refuse": "needs two outsiders who are on, and use one link",
    "POST visibility": "needs a local network, and a life keeps to loopback",
    "POST devices/{device}/review": "has its own random histories, in test_removed_devices.py",
    "POST tags/rename": "writes what tagging writes, and each tag of a life is a word of its own",
    "POST trash/restore": "has its own random histories, in test_same_item.py",
    "POST items/{item}/file": "imports what a followed folder would import a moment later",
    "POST meaning/offer": "downloads a model",
    "POST recognition/again": "needs tesseract or a speech model, which take seconds for a file",
    "POST items/{item}/corrections": "needs recognised words",
}


def writing_routes() -> set[str]:
    """Return all routes but those with GET, such as `PUT items/{item}`. Some of them only read."""
    routes = all_routes().values()
    return {f"{route.method} {route.path.removeprefix('/v1/')}" for route in routes if route.method != "GET"}


def routes_of(requests: Iterable[tuple[str, str]]) -> set[str]:
    patterns = {route: re.compile(re.sub(r"\{\w+\}", "[^/]+", route)) for route in writing_routes()}
    lines = [f"{method} {path}" for method, path in requests]
    return {route for route, pattern in patterns.items() if any(map(pattern.fullmatch, lines))}
