"""Vectors of the changes of a circle with several admins."""

from __future__ import annotations

from typing import Any

from pkn_protocol.records.codec import countersign_device, sign_record
from pkn_protocol.records.device_removal import removal_records
from pkn_protocol.records.ids import AuthorId, DeviceId, cid_text
from pkn_protocol.records.model import Device
from pkn_protocol.records.rosters import named_circle
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.teams.changes import (
    Act,
    Add,
    Former,
    Key,
    Link,
    Lost,
    Merge,
    OldEpoch,
    Remove,
    epoch_key,
    secret_hash,
    sign_change,
)
from pkn_protocol.teams.continuing import carried_over
from pkn_protocol.teams.log import ChangeLog
from pkn_protocol.teams.team import Team
from tests.vectors.relayed import TIME

AUTHORS = {name: Ed25519Key.from_seed(name.encode() * 32) for name in "ABCDEF"}
DEVICES = {name: Ed25519Key.from_seed(name.encode() * 31 + b".") for name in "ABCDEFb"}
"""A small letter is a second device."""
PEOPLE = {name: AuthorId(key.public) for name, key in AUTHORS.items()}
CIRCLE, SECRET = named_circle(PEOPLE["A"], "aero"), bytes(range(32))
STORIES = {
    "A-B B-A": "CD",
    "A-D B*D": "ABC",
    "A-D A>B B+D": "ABCD",
    "A-B B*E B>E E+F": "ACD",
    "B+E B>A A-B": "ACDE",
    "A-B B-D": "AC",
    "b+E b>B b+F B!b": "ABCDE",
    "b+E D!b": "ABCDE",
}
"""The members after: - removes, + adds, * adds as an admin, ! notes a lost device, > tells."""


def signed(log: ChangeLog, device: str, *acts: Act) -> ChangeLog:
    for act in acts:
        log = log.signed(act, author=PEOPLE[device.upper()], key=DEVICES[device], time=TIME)
    return log


def founded() -> ChangeLog:
    """A, B and C are admins, and D is a member."""
    return signed(ChangeLog(CIRCLE), "A", *(Add(PEOPLE[one], one, admin=one != "D") for one in "ABCD"))


def lost(device: str, *, final: bool) -> Lost:
    return Lost(
        removal_records(AUTHORS[device.upper()], DeviceId(DEVICES[device].public), (), time=TIME)[0], final
    )


def device_block(name: str) -> bytes:
    author, key = PEOPLE[name.upper()], DEVICES[name]
    body = Device(DeviceId(key.public), name, countersign_device(author, key, TIME))
    return sign_record(author=author, key=AUTHORS[name.upper()], time=TIME, kind="device", body=body).block


def played(story: str) -> ChangeLog:
    logs = dict.fromkeys(DEVICES, founded())
    for who, act, whom in map(tuple, story.split()):
        if act == ">":
            logs[whom] = logs[whom].extended(logs[who].changes)
        elif act == "!":
            logs[who] = signed(logs[who], who, lost(whom, final=who == whom.upper()))
        else:
            logs[who] = signed(
                logs[who], who, Remove(PEOPLE[whom]) if act == "-" else Add(PEOPLE[whom], whom, act == "*")
            )
    return founded().extended(change for log in logs.values() for change in log.changes)


def continued() -> ChangeLog:
    """D continues the circle after E has joined it."""
    old, me = Team(played("A+E"), {}), PEOPLE["D"]
    seat = Add(me, "D", admin=True, continues=True)
    first = sign_change(seat, circle=CIRCLE, author=me, key=DEVICES["D"], time=TIME)
    return signed(ChangeLog(CIRCLE, first.id).extended([first]), "D", *carried_over(old, me, old.names))


def history(name: str, log: ChangeLog) -> dict[str, Any]:
    team = Team(log, {})
    return {
        "name": name,
        "blocks": [one.block.hex() for one in log.between(founded().heads, log.heads)],
        "members": sorted(team.names[one] for one in team.people),
        "admins": sorted(team.names[one] for one in team.admins),
    }


def files() -> dict[str, Any]:
    others = (
        OldEpoch(bytes(16), 3),
        Former(PEOPLE["F"], "F"),
        Link(bytes(32), TIME),
        Merge(),
        Key(secret_hash(SECRET)),
    )
    log = signed(founded(), "A", *others)
    key = log.changes[-1].id
    return {
        "circle": CIRCLE,
        "start": [
            *(device_block(one).hex() for one in DEVICES),
            *(one.block.hex() for one in founded().changes),
        ],
        "histories": [*(history(story, played(story)) for story in STORIES), history("the other acts", log)],
        "continuation": history("D continues after A+E", continued()),
        "key": {
            "secret": SECRET.hex(),
            "change": cid_text(key),
            "epoch": epoch_key(SECRET, key).secret.hex(),
        },
    }
