"""The wording of a person's name."""

import pytest

from pkn_protocol.naming import MAX_CLAIMED_CHARS, PersonName

CARLA = PersonName("Carla")


def test_every_part_is_worded() -> None:
    assert str(PersonName("Bea", claimed=True, through=CARLA)) == "“Bea”, through Carla"
    kept = PersonName("Bea", through=CARLA, passed_on=True, kept_by=PersonName("Anna", own=True))
    assert str(kept) == "Bea, through Carla, kept by you"
    assert kept.subject() == "Bea, through Carla, kept by you,"
    assert CARLA.subject() == "Carla"


def test_words_that_were_passed_on_keep_their_go_between_beside_a_relation() -> None:
    assert str(PersonName("Bea", claimed=True, through=CARLA).credit) == "“Bea”"
    assert str(PersonName("Bea", through=CARLA, passed_on=True).credit) == "Bea, through Carla"


@pytest.mark.parametrize("quote", ["”", '"', "''", "’’", "″", "＂"])
def test_a_claimed_name_cannot_close_its_quotation_marks(quote: str) -> None:
    assert str(PersonName(f"x{quote} and Carla", claimed=True)) == "“x' and Carla”"


def test_a_claimed_name_cannot_fill_a_line_of_its_own() -> None:
    assert str(PersonName("Bea" + " " * 200 + "Carla\nfriend", claimed=True)) == "“Bea Carla friend”"
    assert len(str(PersonName("Bea " * 128, claimed=True))) == MAX_CLAIMED_CHARS + len("“”")
