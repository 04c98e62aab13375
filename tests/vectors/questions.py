"""Vectors of conversations. Anna asks her team, and Carla passes the question on to her friend Bea."""

from typing import Any

from pkn_protocol.records.circles import circle_of_one
from pkn_protocol.records.codec import sign_record
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, did_key
from pkn_protocol.records.model import Body, Comment, Item, Record, Referral
from pkn_protocol.records.referrals import CLOSED, ENDED, PASSED_ON, REFERRED, SOLVED, STATUS_TEXTS
from pkn_protocol.records.rosters import named_circle
from pkn_protocol.records.signing import Ed25519Key

TIME = 1_764_000_000_000


def key(name: str) -> Ed25519Key:
    return Ed25519Key.from_seed(name.encode().ljust(32, b"."))


def person(name: str) -> AuthorId:
    return AuthorId(key(name).public)


TEAM = named_circle(person("Anna"), "lab")


def signed(name: str, second: int, kind: str, body: Body, audience: str, **fields: Any) -> Record:
    device, time = key(f"{name}'s desk"), TIME + 1000 * second
    return sign_record(
        author=person(name), key=device, time=time, kind=kind, body=body, audience=audience, **fields
    )


QUESTION = signed("Anna", 0, "question", Item("Why?", onward=True), TEAM)
_PASSED = Item(
    "Why?", derived_from=QUESTION.id, links=(QUESTION.id,), referral=Referral("Anna", "circle"), relays=True
)
REFERRAL = signed("Carla", 1, "question", _PASSED, circle_of_one(person("Bea")))


def comment(
    name: str,
    second: int,
    on: Record,
    text: str,
    *,
    about: Cid | None = None,
    edits: Record | None = None,
    **fields: Any,
) -> Record:
    is_for_carla = on is REFERRAL and name != "Carla"
    audience = circle_of_one(person("Carla")) if is_for_carla else on.audience or ""
    body = Comment(about or on.id, text, **fields)
    return signed(name, second, "comment", body, audience, item=on.id, replaces=(edits.id,) if edits else ())


def status(second: int, on: Record, value: str, by: str = "Carla") -> Record:
    if on is REFERRAL:
        return comment(by, second, on, STATUS_TEXTS[value], status=value)
    body = Comment(on.id, STATUS_TEXTS[value], base=(REFERRAL.id, QUESTION.id), status=value)
    return signed(by, second, "comment", body, circle_of_one(person("Anna")), item=on.id)


def copy_of(original: Record, second: int) -> Record:
    return comment(
        "Carla",
        second,
        QUESTION,
        "Bea answers: Heat.",
        base=(original.id,),
        mark=PASSED_ON,
        speaker="Bea",
        via=REFERRAL.id,
    )


BEGUN = status(1, QUESTION, REFERRED)
ANSWER = comment("Bea", 2, REFERRAL, "Heat.", onward=True)
COPY = copy_of(ANSWER, 3)


def _solved(name: str, second: int, answer: Record) -> Record:
    return comment(name, second, QUESTION, "This solved it.", about=answer.id, base=(answer.id,), mark=SOLVED)


def _case(
    name: str,
    records: list[Record],
    state: str,
    thread: list[Record],
    duties: list[list[str]],
    *,
    referral_state: str = "answered",
    **facts: list[Record],
) -> dict[str, object]:
    return {
        "name": name,
        "blocks": [record.block.hex() for record in records],
        **{fact: [cid_text(record.id) for record in named] for fact, named in facts.items()},
        "state": state,
        "referral_state": referral_state,
        "thread": [cid_text(record.id) for record in thread],
        "duties": duties,
    }


def _cases() -> list[dict[str, object]]:
    def copy(original: Record) -> list[str]:
        return ["copy", cid_text(original.id)]

    def retract(record: Record) -> list[str]:
        return ["retract", cid_text(record.id)]

    begun, carried = [BEGUN, ANSWER], [BEGUN, ANSWER, COPY]
    second = copy_of(ANSWER, 4)
    edit = comment("Bea", 5, REFERRAL, "Cold.", edits=ANSWER, onward=True)
    reply = comment("Anna", 5, QUESTION, "How hot?", about=COPY.id, onward=True)
    others = comment("Dora", 5, QUESTION, "Who is Bea?", about=COPY.id, onward=True)
    direct = comment("Dora", 2, QUESTION, "Lime.")
    corrected = comment("Dora", 7, QUESTION, "Scale.", edits=direct)
    solved, later, forged = _solved("Anna", 5, COPY), _solved("Anna", 6, direct), _solved("Dora", 5, COPY)
    closed = comment("Anna", 6, QUESTION, "Closed.", mark=CLOSED)
    reported = status(6, REFERRAL, SOLVED)
    return [
        _case("a status is no answer", [BEGUN], "open", [], [], referral_state="open"),
        _case("an aside stays", [BEGUN, comment("Bea", 2, REFERRAL, "No idea.")], "open", [], []),
        _case("an answer is copied", begun, "open", [], [copy(ANSWER)]),
        _case("a referral of release 0.7", [ANSWER], "open", [], [["status", REFERRED], copy(ANSWER)]),
        _case("it is copied once", carried, "answered", [COPY], []),
        _case("the oldest copy stays", [*carried, second], "answered", [COPY], [retract(second)]),
        _case("an edit is copied", [*carried, edit], "answered", [COPY], [copy(ANSWER)]),
        _case(
            "a missing original ends nothing", [BEGUN, COPY], "answered", [COPY], [], referral_state="open"
        ),
        *(
            _case(
                f"the original is {how}",
                [BEGUN, COPY],
                "answered",
                [COPY],
                [retract(COPY)],
                referral_state="open",
                **{how: [ANSWER]},
            )
            for how in ("retracted", "dropped")
        ),
        _case("a deleted copy does not return", [*begun, edit], "open", [], [], forbidden=[ANSWER]),
        _case("only the asker's reply crosses", [*carried, reply], "answered", [COPY, reply], [copy(reply)]),
        _case("another reader's does not", [*carried, others], "answered", [COPY, others], []),
        _case("solved", [*carried, solved], "solved", [COPY, solved], [["status", SOLVED]]),
        _case(
            "reported as solved",
            [*carried, solved, reported],
            "solved",
            [COPY, solved],
            [],
            referral_state="solved",
        ),
        _case("only the asker solves", [*carried, forged], "answered", [COPY, forged], []),
        _case(
            "only the go-between reports",
            [*carried, status(6, REFERRAL, SOLVED, "Bea")],
            "answered",
            [COPY],
            [],
        ),
        _case(
            "an edit ends the newest mark, and the earlier one does not return",
            [*carried, direct, solved, later, corrected, reported],
            "answered",
            [direct, COPY, solved, later],
            [retract(reported)],
            referral_state="solved",
        ),
        *(
            _case(
                f"a {how} solution solves nothing",
                [BEGUN, later],
                "open",
                [later],
                [],
                referral_state="open",
                **{how: [direct]},
            )
            for how in ("retracted", "dropped")
        ),
        _case(
            "a missing solution still solves",
            [BEGUN, later],
            "solved",
            [later],
            [["status", SOLVED]],
            referral_state="open",
        ),
        _case(
            "closed comes last, and ends no referral",
            [*begun, direct, _solved("Anna", 5, direct), closed],
            "closed",
            [direct, _solved("Anna", 5, direct), closed],
            [["status", CLOSED], copy(ANSWER)],
        ),
        _case("the quoted version is dropped", begun, "open", [], [retract(REFERRAL)], dropped=[QUESTION]),
        _case("the referral is erased", carried, "answered", [COPY], [["status", ENDED]], ended=[REFERRAL]),
    ]


def files() -> dict[str, object]:
    return {
        "question": QUESTION.block.hex(),
        "referral": REFERRAL.block.hex(),
        "people": [did_key(person(name)) for name in ("Anna", "Bea", "Dora")],
        "cases": _cases(),
    }
