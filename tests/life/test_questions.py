"""Questions live at random: over connections, and between two firms that share only a folder."""

import pytest

from tests.life.common import daily_seeds
from tests.life.kept_notes import (
    edit_kept_note,
    erase_kept_note,
    erase_word_of_kept_note,
    live_with_kept_notes,
)
from tests.life.questions import (
    Life,
    erase_word_of_question,
    erase_word_of_referral,
    keep,
    live,
    remove_laptop,
    restore,
)
from tests.life.questions_apart import live_apart

pytestmark = pytest.mark.slow


def test_a_short_life_of_questions(tmp_path):
    taken = live(Life(tmp_path, seed=1), rounds=1)
    wanted = {keep, restore, remove_laptop, erase_word_of_question, erase_word_of_referral}
    assert wanted <= taken, "choose a seed that takes these"


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("seed", daily_seeds())
def test_a_long_life_of_questions(tmp_path, seed):
    live(Life(tmp_path, seed), rounds=2)


@pytest.mark.long
@pytest.mark.needs("release")
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("seed", daily_seeds())
def test_a_life_of_questions_through_a_folder(tmp_path, seed):
    live_apart(tmp_path, seed)


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("seed", daily_seeds(2))
def test_a_life_of_kept_notes_with_a_leaver(tmp_path, seed):
    taken = live_with_kept_notes(tmp_path, seed, leaver="Carla" if seed % 2 else "Anna")
    assert taken & {edit_kept_note, erase_word_of_kept_note, erase_kept_note}
