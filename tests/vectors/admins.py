"""Vectors of the changes of a circle with several admins."""

from dataclasses import replace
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
    Change,
    Former,
    GuestRequest,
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
from pkn_protocol.teams.disputes import judge_changes
from pkn_protocol.teams.log import ChangeLog
from pkn_protocol.teams.team import LogCircle
from tests.vectors.relayed import TIME

AUTHORS = {name: Ed25519Key.from_seed(name.encode() * 32) for name in "ABCDEF"}
DEVICES = {name: Ed25519Key.from_seed(name.encode() * 31 + b".") for name in "ABCDEFb"}
"""A small letter is a second device."""
PEOPLE = {name: AuthorId(key.public) for name, key in AUTHORS.items()}
CIRCLE, SECRET = named_circle(PEOPLE["A"], "aero"), bytes(range(32))
LINK_KEY = b"L" * 32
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
RULES = (
    "A#1 A-D A#2 B#3",
    "A-D A#1 B-C B#2",
    "A#1 A.E A#2",
    "A#1 A+E",
    "b#1 D!b D#2",
    "A@1 A~D A@2",
    "A@1 A/D A@2",
    "B@1 A-B A@2",
    "A@1 D!b",
)
"""Further signs: . adds without the past, ~ removes with `quit`, / with `asked`, # makes a key, @ a link."""
ANSWERS = (
    ("A+E", "A", "D", True),
    ("A+E A>E", "E", "D", False),
    ("A+E A>F", "F", "D", False),
    ("A-B A>D B+E", "B", "D", True),
    ("A-B A>D B-A", "B", "D", True),
    ("A-B A+B A>D B-A", "B", "D", True),
    ("A-B A+B A>C B-D", "B", "C", True),
    ("A-B A>D B*E B>E E-A", "E", "D", False),
    ("A-B A>D B-A B>C", "C", "D", True),
    ("A-B A>C B-A B-C B>D", "C", "D", True),
    ("A-B A>C B-A B-C B>D", "C", "D", False),
)
"""A story, the sender and the receiver of an answer after it, and whether the sender is a witness."""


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


def played_apart(story: str) -> dict[str, ChangeLog]:
    logs = dict.fromkeys(DEVICES, founded())
    for who, act, whom in map(tuple, story.split()):
        if act == ">":
            logs[whom] = logs[whom].extended(logs[who].changes)
        else:
            logs[who] = signed(logs[who], who, _act(who, act, whom))
    return logs


def _act(who: str, act: str, whom: str) -> Act:
    if act == "!":
        return lost(whom, final=who == whom.upper())
    if act in "#@":
        return Key(secret_hash(whom.encode() * 32)) if act == "#" else Link(whom.encode() * 32, TIME)
    if act in "-~/":
        return Remove(PEOPLE[whom], quit=act == "~", asked=act == "/")
    return Add(PEOPLE[whom], whom, admin=act == "*", past=act != ".")


def played(story: str) -> ChangeLog:
    return founded().extended(change for log in played_apart(story).values() for change in log.changes)


def continued() -> ChangeLog:
    """D continues the circle after E has joined it."""
    old, me = LogCircle(played("A+E"), {}), PEOPLE["D"]
    seat = Add(me, "D", admin=True, continues=True)
    first = sign_change(seat, circle=CIRCLE, author=me, key=DEVICES["D"], time=TIME)
    return signed(ChangeLog(CIRCLE, first.id).extended([first]), "D", *carried_over(old, me, old.names, {}))


def history(name: str, log: ChangeLog) -> dict[str, Any]:
    team = LogCircle(log, {})
    return {
        "name": name,
        "blocks": [one.block.hex() for one in _after_start(log)],
        "members": sorted(team.names[one] for one in team.people),
        "admins": sorted(team.names[one] for one in team.admins),
    }


def rules(name: str, changes: list[Change]) -> dict[str, Any]:
    log = founded().extended(changes)
    team, valid = LogCircle(log, {}), {at: one for at, one in enumerate(changes) if one.id in log}
    keys = {at: one.id for at, one in valid.items() if isinstance(one.act, Key)}
    return {
        "name": name,
        "blocks": [one.block.hex() for one in changes],
        "write_under": [at for at, key in keys.items() if log.may_write_under(key)],
        "readers": {
            str(at): sorted(team.names[one] for one in team.people if log.may_read(one, key))
            for at, key in keys.items()
        },
        "suspended": [
            at for at, one in valid.items() if isinstance(one.act, Link) and log.is_suspended(one.id)
        ],
        "invalid": [at for at in range(len(changes)) if at not in valid],
    }


def invalid_changes() -> list[Change]:
    """A removes B. Then D adds, B acts knowing the removal, A names B's seat, and A builds on D's add."""
    log = signed(founded(), "A", Remove(PEOPLE["B"]))
    removal = log.changes[-1]

    def change(who: str, act: Act, seat_of: str, parent: Change) -> Change:
        seat = log.all_seats(PEOPLE[seat_of])[0][0].id
        return sign_change(
            act,
            circle=CIRCLE,
            author=PEOPLE[who],
            key=DEVICES[who],
            time=TIME,
            seat=seat,
            parents=[parent.id],
        )

    by_plain, key = change("D", Add(PEOPLE["E"], "E"), "D", removal), Key(secret_hash(SECRET))
    return [
        removal,
        by_plain,
        change("B", key, "B", removal),
        change("A", key, "B", removal),
        change("A", key, "A", by_plain),
    ]


def answer(story: str, sender: str, receiver: str, is_witness: bool) -> dict[str, Any]:
    logs = played_apart(story)
    held = logs[receiver]
    given = [one for one in logs[sender].changes if one.id not in held]
    judged = judge_changes(
        held, given, PEOPLE[sender], DeviceId(DEVICES[sender].public), is_witness=is_witness
    )
    return {
        "name": f"{story}, then {sender} answers {receiver}",
        "held": [one.block.hex() for one in _after_start(held)],
        "sender": PEOPLE[sender].hex(),
        "witness": is_witness,
        "blocks": [one.block.hex() for one in given],
        "taken": [at for at, one in enumerate(given) if one.id in judged.log],
        "refused": bool(judged.refused),
    }


def links(name: str, *steps: tuple[str, Act]) -> dict[str, Any]:
    """A opens a link for one person, and then each step is done by its person."""
    log = signed(founded(), "A", Link(LINK_KEY, TIME, uses=1))
    for who, act in steps:
        log = signed(log, who, act)
    team = LogCircle(log, {})
    states = {guest: team.request_state(LINK_KEY, PEOPLE[guest]) for guest in "EF"}
    return {
        "name": name,
        "blocks": [one.block.hex() for one in _after_start(log)],
        "uses_left": team.uses_left(LINK_KEY),
        "guests": [[PEOPLE[guest].hex(), int(state)] for guest, state in states.items() if state is not None],
    }


def link_stories() -> list[dict[str, Any]]:
    used = ("A", Add(PEOPLE["E"], "E", link=LINK_KEY))
    asked = ("B", GuestRequest(LINK_KEY, PEOPLE["F"], "F"))
    refusal = GuestRequest(LINK_KEY, PEOPLE["F"], "F", refused=True)
    return [
        links("an unused link"),
        links("E takes its use", used),
        links("F waits", used, asked),
        links("C lets F in", used, asked, ("C", Add(PEOPLE["F"], "F"))),
        links("C refuses F", used, asked, ("C", refusal)),
        links("a plain member's refusal does not count", used, asked, ("D", refusal)),
        links("a refusal for another link", used, asked, ("C", replace(refusal, key=bytes(32)))),
        links("the link is ended while F waits", used, asked, ("A", Link(LINK_KEY, 0, uses=1))),
    ]


def _after_start(log: ChangeLog) -> list[Change]:
    return log.between(founded().heads, log.heads)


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
        "rules": [
            *(rules(story, _after_start(played(story))) for story in RULES),
            rules("invalid changes", invalid_changes()),
        ],
        "links": link_stories(),
        "answers": [answer(*one) for one in ANSWERS],
        "key": {
            "secret": SECRET.hex(),
            "change": cid_text(key),
            "epoch": epoch_key(SECRET, key).secret.hex(),
        },
    }
