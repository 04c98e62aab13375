"""The rules of a conversation, on the vectors and on the facts that these leave out."""

import json
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest

from pkn_protocol.questions.crossing import ForwardingObstacle, find_forwarding_route
from pkn_protocol.questions.duties import (
    CarriedQuestion,
    CopyDuty,
    ForbidDuty,
    ReferralCandidate,
    ReportDuty,
    RetractDuty,
    plan_duties,
)
from pkn_protocol.questions.facts import Side
from pkn_protocol.questions.state import question_status_of
from pkn_protocol.questions.thread import strip_fallback_text, thread_of
from pkn_protocol.questions.turns import follow_up_for, has_asker_replied
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.ids import AuthorId, DeviceId, cid_text, parse_cid
from pkn_protocol.records.model import Comment, Item
from pkn_protocol.records.referrals import ENDED, KEPT, MAX_ANSWERS, PASSED_ON, SOLVED
from tests.vectors import questions
from tests.vectors.questions import ANSWER, BEGUN, COPY, QUESTION, REFERRAL, TEAM, comment, person, status

VECTORS = json.loads(Path(questions.__file__).with_name("questions.json").read_text("utf-8"))
ANNA, CARLA, DORA, BEA = map(person, ("Anna", "Carla", "Dora", "Bea"))
DESK, LAPTOP = REFERRAL.by, questions.key("laptop").public


@dataclass(frozen=True)
class People:
    me: AuthorId = CARLA
    search_distances: dict[AuthorId, int] = field(
        default_factory=lambda: dict.fromkeys((ANNA, CARLA, DORA, BEA), 1)
    )
    members: frozenset[AuthorId] = frozenset({ANNA, CARLA, DORA})
    blocked: tuple[AuthorId, ...] = ()
    circles: tuple[str, ...] = (TEAM,)
    left_circles: tuple[str, ...] = ()
    removed_devices: tuple[tuple[AuthorId, DeviceId], ...] = ()

    @property
    def known_people(self):
        return self.search_distances

    def readers(self, audience):
        return (self.members if audience == TEAM else {only_member(audience)}) - {self.me}


def side(version, *records, **facts):
    return Side(
        version.id, version, version.author, tuple(r for r in records if r.item == version.id), **facts
    )


def carried(*records, **facts):
    return CarriedQuestion(
        side(QUESTION, *records), (ReferralCandidate(side(REFERRAL, *records), (REFERRAL,)),), **facts
    )


def plan(case, people=None, device=DESK):
    def described(duty):
        match duty:
            case CopyDuty():
                return ["copy", cid_text(duty.original.comment_id)]
            case ReportDuty():
                return ["status", duty.status]
            case RetractDuty():
                return ["retract", cid_text(duty.record_id)]
        return ["forbid", cid_text(duty.original)]

    return [described(duty) for duty in plan_duties(case, people or People(), device)]


def test_the_vectors_are_current():
    assert questions.files() == VECTORS


@pytest.mark.parametrize("case", VECTORS["cases"], ids=lambda case: case["name"])
def test_a_vector_holds_in_either_order_of_arrival(case):
    named = {
        fact: frozenset(map(parse_cid, case.get(fact, ())))
        for fact in ("dropped", "ended", "retracted", "forbidden")
    }
    for blocks in (case["blocks"], case["blocks"][::-1]):
        records = [decode_record(bytes.fromhex(block)) for block in blocks]
        question, referral = (
            side(
                item,
                *records,
                dropped=named["dropped"],
                retracted=named["retracted"],
                has_ended=item.id in named["ended"],
            )
            for item in (QUESTION, REFERRAL)
        )
        facts = CarriedQuestion(
            question, (ReferralCandidate(referral, (REFERRAL,)),), named["retracted"], named["forbidden"]
        )
        assert question_status_of(question, People()) == case["state"]
        assert question_status_of(referral, People()) == case["referral_state"]
        assert list(map(cid_text, thread_of(question))) == case["thread"]
        assert plan(facts) == case["duties"]


def test_other_devices_take_over_only_from_a_removed_one():
    case = carried(BEGUN, ANSWER)
    assert plan(case, device=LAPTOP) == []
    assert plan(case, People(removed_devices=((CARLA, DESK),)), LAPTOP) == [["copy", cid_text(ANSWER.id)]]


def test_only_the_go_betweens_own_record_ties_a_referral():
    def without_own_version(*records, **facts):
        return CarriedQuestion(
            side(QUESTION, *records, **facts), (ReferralCandidate(side(REFERRAL, *records)),)
        )

    assert plan(without_own_version(ANSWER)) == []
    assert plan(without_own_version(BEGUN, ANSWER)) == [["copy", cid_text(ANSWER.id)]]
    assert plan(without_own_version(has_ended=True)) == [["retract", cid_text(REFERRAL.id)]]


def test_a_dropped_copy_forbids_its_original():
    case = carried(BEGUN, ANSWER, last_copy_ids={ANSWER.id: COPY.id})
    case = replace(case, question=replace(case.question, dropped=frozenset({COPY.id})))
    assert plan_duties(case, People(), DESK) == [ForbidDuty(COPY.id, case.question, ANSWER.id)]


def test_a_copy_goes_if_its_original_turns_out_to_be_forbidden():
    case = carried(BEGUN, ANSWER, COPY, forbidden=frozenset({ANSWER.id}))
    assert plan(case, device=LAPTOP) == [["retract", cid_text(COPY.id)]]


def test_each_side_is_told_when_the_other_is_out_of_reach():
    for people, told in (
        (People(search_distances={ANNA: 1}), [QUESTION, REFERRAL]),
        (People(search_distances={ANNA: 1}, blocked=(BEA,)), [QUESTION]),
        (People(circles=(), left_circles=(TEAM,)), [REFERRAL]),
    ):
        duties = plan_duties(carried(BEGUN, ANSWER), people, DESK)
        reports = [(duty.status, duty.side.item) for duty in duties if isinstance(duty, ReportDuty)]
        assert reports == [(ENDED, item.id) for item in told] and len(reports) == len(duties)
    ended = status(4, QUESTION, ENDED)
    assert plan(carried(BEGUN, ended)) == [["retract", cid_text(ended.id)]]


def test_a_solved_question_stays_solved_for_a_former_friend():
    case = carried(BEGUN, status(4, REFERRAL, SOLVED))
    assert plan(case, People(search_distances={ANNA: 1})) == [["status", ENDED]] * 2


def test_nobody_edits_a_comment_by_naming_it():
    forged = comment("Dora", 9, QUESTION, "Buy mine.", edits=COPY)
    assert [entry.post.record for entry in thread_of(side(QUESTION, COPY, forged)).values()] == [COPY]


_MANY = [comment("Bea", 2 + number, REFERRAL, "More.", onward=True) for number in range(MAX_ANSWERS)]


@pytest.mark.parametrize(
    ("people", "held", "about", "obstacle"),
    [
        (People(BEA), side(REFERRAL), REFERRAL, None),
        (People(BEA), side(REFERRAL, status(4, REFERRAL, ENDED)), REFERRAL, ForwardingObstacle.ENDED),
        (People(BEA), side(REFERRAL, *_MANY), REFERRAL, ForwardingObstacle.LIMIT),
        (People(ANNA), side(QUESTION, BEGUN, COPY), COPY, None),
        (People(ANNA), side(QUESTION, COPY, status(4, QUESTION, ENDED)), COPY, ForwardingObstacle.ENDED),
        (People(ANNA), side(QUESTION, COPY, status(4, QUESTION, ENDED, "Dora")), COPY, None),
        (
            People(ANNA, members=frozenset({ANNA})),
            side(QUESTION, COPY),
            COPY,
            ForwardingObstacle.CARRIER_LEFT,
        ),
        (People(BEA, blocked=(CARLA,)), side(REFERRAL), REFERRAL, ForwardingObstacle.CARRIER_CANNOT_READ),
        (People(DORA), side(QUESTION, COPY), COPY, ForwardingObstacle.NOT_ASKER),
    ],
)
def test_words_cross_unless_an_obstacle_is_known(people, held, about, obstacle):
    crossing = find_forwarding_route(held, people, about.id)
    assert crossing is not None and crossing.obstacle is obstacle


def test_the_words_lack_only_what_older_programs_need():
    link = f"[A note for Anna](pkn:{cid_text(ANSWER.id)})"
    copy = Comment(QUESTION.id, "", speaker="Bea", encloses=ANSWER.id)
    assert (
        strip_fallback_text(copy, f"Bea answers: Bea answers: see {link}.\n\n{link}")
        == f"Bea answers: see {link}."
    )
    assert strip_fallback_text(Comment(QUESTION.id, ""), f"Bea answers: {link}") == f"Bea answers: {link}"


def test_the_writer_is_told_of_a_kept_note_for_as_long_as_it_stands():
    note = questions.signed("Anna", 5, "note", Item("Log"), TEAM).id
    conversation = (BEGUN, ANSWER, COPY)
    [duty] = plan_duties(carried(*conversation, kept_notes={ANSWER.id: note}), People(), DESK)
    assert isinstance(duty, ReportDuty)
    assert (duty.status, duty.side.item, duty.base) == (KEPT, REFERRAL.id, (ANSWER.id, note))
    report = comment("Carla", 6, REFERRAL, "Kept.", status=KEPT, base=duty.base)
    assert plan(carried(*conversation, report, kept_notes={ANSWER.id: note})) == []
    assert plan(carried(*conversation, report)) == [], "a missing note has not ended"
    assert plan(carried(*conversation, report, ended_notes={note})) == [["retract", cid_text(report.id)]]


def _copy(second, speaker, **fields):
    original = comment("Bea", second, REFERRAL, "Heat.", onward=True)
    return comment(
        "Carla", second, QUESTION, "Heat.", base=(original.id,), mark=PASSED_ON, speaker=speaker, **fields
    )


@pytest.mark.parametrize(
    ("writers", "labels"),
    [
        ([(1, REFERRAL), (2, REFERRAL), (1, REFERRAL)], ["Bea", "Bea (2)", "Bea"]),
        ([(4, REFERRAL), (4, ANSWER)], ["Bea", "Bea"]),
        ([(None, REFERRAL), (None, ANSWER)], ["Bea", "Bea (2)"]),
        ([(None, None), (None, REFERRAL), (1, REFERRAL)], ["Bea", "Bea", "Bea"]),
    ],
    ids=["in one team", "one writer on two referrals", "by release 0.8", "across upgrades"],
)
def test_namesakes_are_numbered(writers, labels):
    copies = [
        _copy(second, "Bea", speaker_number=number, via=referral and referral.id)
        for second, (number, referral) in enumerate(writers, 2)
    ]
    thread = thread_of(side(QUESTION, *copies, _copy(9, "Emil", speaker_number=3)))
    assert [entry.speaker for entry in thread.values()] == [*labels, "Emil"]


def test_a_writer_keeps_her_number():
    first = comment(
        "Carla", 3, QUESTION, "Heat.", base=(ANSWER.id,), mark=PASSED_ON, speaker="Bea", speaker_number=7
    )
    more = comment("Bea", 4, REFERRAL, "More.", onward=True)
    [duty] = plan_duties(carried(BEGUN, ANSWER, first, more), People(), DESK)
    assert isinstance(duty, CopyDuty) and duty.speaker_number == 7
    [duty] = plan_duties(carried(BEGUN, first, more), People(), DESK)
    assert isinstance(duty, CopyDuty)
    assert duty.speaker_number == 8, "the number of an unknown writer is not given again"


def test_the_later_word_decides_whose_turn_it_is():
    answer = comment("Dora", 5, QUESTION, "Lime.")
    earlier, later = (comment("Anna", second, QUESTION, "Anybody?") for second in (4, 6))
    slow_clock = comment("Anna", 1, QUESTION, "Which lime?", about=answer.id)
    lapsed_mark = comment("Anna", 7, QUESTION, "Solved.", mark=SOLVED)
    for word, is_follow_up in ((earlier, False), (later, True), (slow_clock, True), (lapsed_mark, False)):
        question = side(QUESTION, answer, word)
        assert (follow_up_for(question, DORA) is not None) == is_follow_up
        assert has_asker_replied(question, People(ANNA)) == is_follow_up
        assert follow_up_for(question, CARLA) is None
    again = comment("Dora", 2, QUESTION, "Any.", about=slow_clock.id)
    assert follow_up_for(side(QUESTION, answer, slow_clock, again), DORA) is None


def test_a_reply_that_the_go_between_only_carries_is_not_her_turn():
    reply = comment("Anna", 5, QUESTION, "How hot?", about=COPY.id, onward=True)
    assert follow_up_for(side(QUESTION, BEGUN, COPY, reply), CARLA) is None
    assert follow_up_for(side(QUESTION, BEGUN, comment("Anna", 5, QUESTION, "Any news?")), CARLA)
