"""The readers that a name means, when the user types it and when a text's front matter has it."""

import pytest

from pkn_protocol.records.circles import circle_of_one
from pkn_protocol.records.ids import did_key
from pkn_protocol.records.reader_sets import MAX_NAMED_READERS, ReaderSet
from pknd.base.errors import DomainError
from pknd.items.publishing.stated_circles import with_stated_audience
from pknd.social.trust.audiences import (
    audience_label,
    find_audience,
    find_circle,
    match_circles,
    person_label,
)
from tests.readers.cast import (
    AUDIENCES,
    BEN,
    CARLA,
    DORA,
    EVE,
    FINN,
    ME,
    STAFF,
    by_id,
    name_of,
    people,
    read_note,
    team,
)
from tests.support.people import Person

CHOIR = team("choir", BEN, ME, DORA)
BENS_STAFF = team("staff", BEN, ME)
CARLAS_CHOIR = team("choir", CARLA, ME)
DORAS_CHOIR = team("choir", DORA, ME)
LIKE_A_LIST = team("Ben, Carla", FINN, ME)
LIKE_A_WORD = team("Public", BEN, ME)
STRANGER = Person("Stranger").author


def key_start(person, length):
    return did_key(person).removeprefix("did:key:")[:length]


MEANINGS = {
    "a word": (people(), "trusted", "trusted"),
    "oneself": (people(), "Me", "private"),
    "one's own key": (people(), did_key(ME), "private"),
    "a team": (people(), " STAFF ", "staff"),
    "a team's id": (people(), STAFF.id, "staff"),
    "one's own team before another's": (people(BENS_STAFF), "staff", "staff"),
    "a team with its owner": (people(BENS_STAFF), "ben/staff", BENS_STAFF.id),
    "one's own team with its owner": (people(BENS_STAFF), "me/staff", "staff"),
    "a team with its owner's key": (people(DORAS_CHOIR), f"{key_start(DORA, 14)}/choir", DORAS_CHOIR.id),
    "a friend": (people(), "ben", "Ben"),
    "a colleague": (people(), "Dora", "Dora"),
    "a colleague with her team": (people(), "staff/Dora", "Dora"),
    "a key": (people(), did_key(STRANGER), circle_of_one(STRANGER)),
    "the start of a key": (people(), key_start(DORA, 8), "Dora"),
    "a list": (people(), "Carla, Ben", "Ben+Carla"),
    "a list with gaps": (people(), "Carla,, Ben,", "Ben+Carla"),
    "a list of one person": (people(), "Ben, ben", "Ben"),
    "a list with a blocked person": (people(), "Ben, Eve", "Ben+Eve"),
    "a new list": (people(), "Finn, Ben", ReaderSet(ME, frozenset({BEN, FINN})).audience),
    "a list's id": (people(), AUDIENCES["Ben+Carla"], "Ben+Carla"),
    "a petname with a comma": (people(petnames={DORA: "Ben, Carla"}), "Ben, Carla", "Dora"),
    "a joined team with a comma": (
        people(LIKE_A_LIST, joined_circle_ids={LIKE_A_LIST.id}),
        "Ben, Carla",
        LIKE_A_LIST.id,
    ),
    "one's own team with a comma": (people(own := team("Ben, Carla", ME)), "Ben, Carla", own.id),
    "a team with a comma and no people": (people(odd := team("Ben, Sons", FINN, ME)), "Ben, Sons", odd.id),
    "a team with a last comma": (people(odd := team("Ben,", FINN, ME)), "Ben,", odd.id),
}


@pytest.mark.parametrize("case", MEANINGS)
def test_a_typed_name_means(case):
    view, typed, expected = MEANINGS[case]
    assert name_of(find_audience(view, typed)) == expected


REFUSALS = {
    "an unknown name": (people(), "friends", "'friends' is none of your friends"),
    "no name": (people(), "", "'' is none of your friends"),
    "an empty list": (people(), ", ,", "nobody is named"),
    "a team in a list": (people(), "Ben, staff", "'staff' is not one"),
    "an unknown list's id": (people(reader_sets={}), AUDIENCES["Ben+Carla"], "is none of your friends"),
    "too short a key": (people(), key_start(DORA, 7), "is none of your friends"),
    "two teams": (people(CHOIR, CARLAS_CHOIR), "choir", "2 teams match"),
    "a team and a person": (people(team("Ben", CARLA, ME)), "Ben", "is a team and a person"),
    "a team that somebody has named like a list": (people(LIKE_A_LIST), "Ben, Carla", "names several people"),
    "a friend's own name": (
        people(petnames={FINN: "Uncle"}),
        "Finn",
        "only the name claimed by your friend ",
    ),
    "a team that the user has left": (people(left_circles=by_id(CHOIR)), "choir", "no longer in choir"),
    "a colleague named like a team to join": (
        people(joinable_circles=by_id(team("Dora", BEN, ME))),
        "Dora",
        "is none of your friends",
    ),
}


@pytest.mark.parametrize("case", REFUSALS)
def test_a_typed_name_is_refused(case):
    view, typed, message = REFUSALS[case]
    with pytest.raises(DomainError, match=message):
        find_audience(view, typed)


def test_only_so_many_people_can_be_named():
    keys = [did_key(Person(f"Guest {number}").author) for number in range(MAX_NAMED_READERS + 1)]
    view = people()
    assert len(view.addressees(find_audience(view, ", ".join(keys[1:])))) == MAX_NAMED_READERS
    with pytest.raises(DomainError, match=f"at most {MAX_NAMED_READERS} people"):
        find_audience(view, ", ".join(keys))


@pytest.mark.parametrize(
    "view",
    [
        people(),
        people(BENS_STAFF, CHOIR, CARLAS_CHOIR, DORAS_CHOIR),
        people(LIKE_A_LIST, LIKE_A_WORD),
        people(petnames={FINN: "Ben, Carla"}),
    ],
    ids=["plain names", "teams of one name", "misleading teams", "a petname like a list"],
)
def test_the_label_that_a_screen_hands_back_means_the_same_readers(view):
    for audience in (*AUDIENCES.values(), *view.circles):
        assert find_audience(view, audience_label(view, audience)) == audience
    for person in (BEN, DORA, EVE, STRANGER):
        assert find_audience(view, person_label(view, person)) == circle_of_one(person)


LABELS = {
    "a team": (people(), STAFF.id, "staff"),
    "another's team of the same name": (people(BENS_STAFF), BENS_STAFF.id, "Ben/staff"),
    "a team named like a friend": (people(odd := team("Ben", CARLA, ME)), odd.id, "Carla/Ben"),
    "a team named like a word": (people(LIKE_A_WORD), LIKE_A_WORD.id, "Ben/Public"),
    "a team to join": (people(joinable_circles=by_id(BENS_STAFF)), BENS_STAFF.id, "Ben/staff"),
    "a left team": (people(left_circles=by_id(CHOIR)), CHOIR.id, "choir"),
    "a left team named like one's own": (people(left_circles=by_id(BENS_STAFF)), BENS_STAFF.id, "Ben/staff"),
    "an unknown team named like one's own": (people(), BENS_STAFF.id, "(other)/staff"),
    "an unknown team named like a word": (people(), LIKE_A_WORD.id, "(other)/Public"),
    "oneself": (people(), circle_of_one(ME), "me"),
    "a person named like a word": (people(petnames={DORA: "public"}), AUDIENCES["Dora"], AUDIENCES["Dora"]),
    "a list": (people(), AUDIENCES["Ben+Carla"], "Ben, Carla"),
    "an unknown list": (people(reader_sets={}), AUDIENCES["Ben+Carla"], "several people"),
}


@pytest.mark.parametrize("case", LABELS)
def test_a_label_cannot_pass_for_other_readers(case):
    view, audience, expected = LABELS[case]
    assert audience_label(view, audience) == expected


def test_a_person_is_labelled_by_key_only_if_the_name_means_somebody_else():
    assert person_label(people(), BEN) == "Ben"
    assert person_label(people(petnames={DORA: "public"}), DORA) == did_key(DORA)


def test_a_name_of_both_a_team_and_a_person_offers_both():
    with pytest.raises(DomainError) as refusal:
        find_audience(people(team("Ben", CARLA, ME)), "Ben")
    assert refusal.value.hint == "type Carla/Ben or the person's id"


@pytest.mark.parametrize(
    ("typed", "match_members", "petnames", "expected"),
    [
        ("Dora/choir", True, {}, [DORAS_CHOIR]),
        ("Dora/choir", False, {}, []),
        ("Dora/choir", True, {FINN: "Dora"}, []),
    ],
)
def test_a_colleagues_name_stands_for_an_owner_only_on_request(typed, match_members, petnames, expected):
    view = people(DORAS_CHOIR, CHOIR, petnames=petnames)
    assert match_circles(view.circles, view, typed, match_members=match_members) == expected


def test_a_team_is_found_by_one_name_only():
    assert find_circle(people(CHOIR), "Choir") == CHOIR
    for view, message in (
        (people(CHOIR, CARLAS_CHOIR), "2 teams match"),
        (people(left_circles=by_id(CHOIR)), "no longer in choir"),
        (people(), "no team matches"),
    ):
        with pytest.raises(DomainError, match=message):
            find_circle(view, "choir")


BENS_OWN_NAME = {"chosen_petnames": {CARLA: "Carla"}}
STATED = {
    "one's own team": (people(), "staff", None, "staff"),
    "an unknown name": (people(), "beginners", None, "private"),
    "a friend": (people(), "Ben", None, "Ben"),
    "a colleague, whose name a team gave": (people(), "Dora", None, "private"),
    "a name that a friend gave himself": (people(**BENS_OWN_NAME), "ben", None, "private"),
    "that friend by his key": (people(**BENS_OWN_NAME), did_key(BEN), None, "Ben"),
    "that friend, also requested": (people(**BENS_OWN_NAME), "Ben", "Ben", "Ben"),
    "a joined team": (people(CHOIR, joined_circle_ids={CHOIR.id}), "choir", None, CHOIR.id),
    "a team that a friend added the user to": (people(CHOIR), "choir", None, "private"),
    "that team, with another request": (people(CHOIR), "choir", "staff", "private"),
    "that team with its owner": (people(CHOIR), "Ben/choir", None, CHOIR.id),
    "that team with its owner's own name": (people(CHOIR, **BENS_OWN_NAME), "Ben/choir", None, "private"),
    "a list that the user has chosen before": (people(), "Ben, Carla", None, "Ben+Carla"),
    "that list with a friend's own name": (people(**BENS_OWN_NAME), "Ben, Carla", None, "private"),
    "a new list": (people(reader_sets={}), "Ben, Carla", None, "private"),
    "a new list, also requested": (people(reader_sets={}), "Ben, Carla", "Ben+Carla", "Ben+Carla"),
}


@pytest.mark.parametrize("case", STATED)
def test_front_matter_names_only_readers_whose_name_the_user_has_chosen(case):
    view, name, requested, expected = STATED[case]
    note = read_note(f"---\naudience: {name}\n---\nText.\n")
    stated = with_stated_audience(note, view, requested and AUDIENCES[requested])
    assert name_of(stated.audience) == expected
    assert bool(stated.warnings) == (expected == "private")
