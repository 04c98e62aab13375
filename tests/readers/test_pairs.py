"""Every pair of audiences under each rule that compares two."""

from contextlib import suppress
from functools import partial
from itertools import product

import pytest

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.records.reader_sets import ReaderSet
from pknd.base.errors import DomainError
from pknd.items.publishing.attachments import narrow_audience
from pknd.social.trust.audiences import (
    check_widening,
    choose_audience,
    clamp_audience,
    loses_readers,
    widens_audience,
)
from tests.readers.cast import AUDIENCES, BEN, CARLA, DORA, FINN, ME, name_of, people, team, wrong_cells

# From the row's audience to the column's. A team may get new members, so it is never a part of another team.
GAINS_READERS = """
               private  Ben  Dora  Ben+Carla  Ben+Eve  staff  board  trusted  public
    private    .        yes  yes   yes        yes      yes    yes    yes      yes
    Ben        .        .    yes   yes        yes      yes    yes    yes      yes
    Dora       .        yes  .     yes        yes      yes    yes    yes      yes
    Ben+Carla  .        .    yes   .          yes      yes    yes    yes      yes
    Ben+Eve    .        .    yes   yes        .        yes    yes    yes      yes
    staff      .        .    .     yes        yes      .      yes    yes      yes
    board      .        .    yes   .          yes      yes    .      yes      yes
    trusted    .        .    yes   .          yes      yes    .      .        yes
    public     .        .    .     .          .        .      .      .        .
"""


def test_a_change_gains_readers():
    view = people()
    assert wrong_cells(GAINS_READERS, lambda old, new: widens_audience(old, new, view)) == []


def test_a_change_that_gains_readers_needs_a_yes():
    view = people()

    def is_refused(old, new):
        check_widening(view, "it", old, new, confirmed=True)
        with suppress(DomainError):
            check_widening(view, "it", old, new, confirmed=False)
            return False
        return True

    assert wrong_cells(GAINS_READERS, is_refused) == []


@pytest.mark.parametrize(
    ("old", "new", "as_copy", "message"),
    [
        ("private", "public", False, "it is for you alone, and would go to everybody"),
        ("staff", "Ben+Carla", False, "it is for staff, and would go to Ben and Carla"),
        (
            "Ben",
            "trusted",
            True,
            "it is for Ben, and would go to trusted people as a separate copy; "
            "the one for Ben stays as it is",
        ),
    ],
)
def test_the_question_names_both_audiences(old, new, as_copy, message):
    with pytest.raises(DomainError) as refusal:
        check_widening(people(), "it", AUDIENCES[old], AUDIENCES[new], confirmed=False, as_copy=as_copy)
    assert (refusal.value.code, refusal.value.message) == (ErrorCode.WIDENS, message)


def test_without_the_members_every_other_audience_may_gain_readers():
    table = """
                   private  Ben  Dora  Ben+Carla  Ben+Eve  staff  board  trusted  public
        private    .        yes  yes   yes        yes      yes    yes    yes      yes
        Ben        .        .    yes   yes        yes      yes    yes    yes      yes
        Dora       .        yes  .     yes        yes      yes    yes    yes      yes
        Ben+Carla  .        yes  yes   .          yes      yes    yes    yes      yes
        Ben+Eve    .        yes  yes   yes        .        yes    yes    yes      yes
        staff      .        yes  yes   yes        yes      .      yes    yes      yes
        board      .        yes  yes   yes        yes      yes    .      yes      yes
        trusted    .        yes  yes   yes        yes      yes    yes    .        yes
        public     .        .    .     .          .        .      .      .        .
    """
    assert wrong_cells(table, widens_audience) == []


def test_readers_whom_the_user_has_not_named_count_as_new():
    unknown = ReaderSet(ME, frozenset({BEN, FINN}))
    from_ben = ReaderSet(BEN, frozenset({ME, CARLA}))
    view = people(reader_sets={from_ben.audience: from_ben})
    assert widens_audience("trusted", unknown.audience, view)
    assert widens_audience("trusted", from_ben.audience, view)


def test_an_audience_without_readers_today_may_get_some():
    alone = team("alone", ME)
    view = people(alone, opinions={})
    assert widens_audience("private", alone.id, view)
    assert widens_audience("private", "trusted", view)
    assert widens_audience(alone.id, "trusted", view)
    assert widens_audience("trusted", "public", view)


def test_a_change_loses_readers():
    table = """
                   private  Ben  Dora  Ben+Carla  Ben+Eve  staff  board  trusted  public
        private    .        .    .     .          .        .      .      .        .
        Ben        yes      .    yes   .          .        .      .      .        .
        Dora       yes      yes  .     yes        yes      .      yes    yes      .
        Ben+Carla  yes      yes  yes   .          yes      yes    .      .        .
        Ben+Eve    yes      yes  yes   yes        .        yes    yes    yes      .
        staff      yes      yes  yes   yes        yes      .      yes    yes      .
        board      yes      yes  yes   yes        yes      yes    .      .        .
        trusted    yes      yes  yes   yes        yes      yes    yes    .        .
        public     yes      yes  yes   yes        yes      yes    yes    yes      .
    """
    view = people()
    assert wrong_cells(table, lambda old, new: loses_readers(old, new, view)) == []


@pytest.mark.parametrize("colleagues", [(), (DORA,)])
def test_no_friend_loses_a_note_that_goes_to_a_team_of_all_friends(colleagues):
    everyone = team("everyone", ME, BEN, CARLA, FINN, *colleagues)
    assert not loses_readers("trusted", everyone.id, people(everyone))
    assert loses_readers("public", everyone.id, people(everyone))


def test_the_narrower_of_request_and_text_wins_and_two_of_a_width_leave_it_private():
    # The row is requested, and the text names the column.
    table = """
                   private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted    public
        private    private  private  private  private    private  private  private  private    private
        Ben        private  Ben      private  private    private  private  private  Ben        Ben
        Dora       private  private  Dora     private    private  private  private  Dora       Dora
        Ben+Carla  private  private  private  Ben+Carla  private  private  private  Ben+Carla  Ben+Carla
        Ben+Eve    private  private  private  private    Ben+Eve  private  private  Ben+Eve    Ben+Eve
        staff      private  private  private  private    private  staff    private  staff      staff
        board      private  private  private  private    private  private  board    board      board
        trusted    private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted    trusted
        public     private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted    public
    """
    for default in AUDIENCES.values():
        assert wrong_cells(table, partial(choose_audience, default=default)) == []


def test_the_default_counts_only_if_neither_request_nor_text_names_readers():
    for default, named in product(AUDIENCES.values(), repeat=2):
        assert choose_audience(None, None, default) == default
        assert choose_audience(named, None, default) == named
        assert choose_audience(None, named, default) == named


@pytest.mark.parametrize(
    ("requested", "in_text", "code"),
    [("friends", None, ErrorCode.BAD_REQUEST), ("public", "friends", ErrorCode.NOT_CAPTURED)],
)
def test_an_unknown_audience_is_refused(requested, in_text, code):
    with pytest.raises(DomainError, match="there is no audience 'friends'") as refusal:
        choose_audience(requested, in_text, "private")
    assert refusal.value.code == code


def test_a_file_gets_the_readers_of_its_note_unless_it_is_private_or_the_note_is_public():
    # The row is wished for the file, and the column is its note's.
    table = """
                   private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted  public
        private    private  private  private  private    private  private  private  private  private
        Ben        private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted  Ben
        Dora       private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted  Dora
        Ben+Carla  private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted  Ben+Carla
        Ben+Eve    private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted  Ben+Eve
        staff      private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted  staff
        board      private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted  board
        trusted    private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted  trusted
        public     private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted  public
    """
    assert wrong_cells(table, lambda wished, note: clamp_audience(wished, [note])) == []


@pytest.mark.parametrize(
    ("wished", "notes", "expected"),
    [
        ("public", [], "private"),
        ("public", ["private", "staff"], "staff"),
        ("public", ["staff", "trusted"], "trusted"),
        ("staff", ["staff", "trusted"], "staff"),
        ("trusted", ["Ben", "public"], "trusted"),
    ],
)
def test_a_file_of_several_notes_gets_at_most_the_readers_of_the_widest(wished, notes, expected):
    assert name_of(clamp_audience(AUDIENCES[wished], [AUDIENCES[note] for note in notes])) == expected


def test_a_shared_file_is_narrowed_to_its_last_note_but_never_gains_readers_by_it():
    # The row is the file's, and the column is that of the only note that still shows it.
    table = """
                   private  Ben      Dora       Ben+Carla  Ben+Eve    staff      board      trusted    public
        private    private  private  private    private    private    private    private    private    private
        Ben        private  Ben      Ben        Ben        Ben        Ben        Ben        Ben        Ben
        Dora       private  Dora     Dora       Dora       Dora       Dora       Dora       Dora       Dora
        Ben+Carla  private  Ben      Ben+Carla  Ben+Carla  Ben+Carla  Ben+Carla  Ben+Carla  Ben+Carla  Ben+Carla
        Ben+Eve    private  Ben      Ben+Eve    Ben+Eve    Ben+Eve    Ben+Eve    Ben+Eve    Ben+Eve    Ben+Eve
        staff      private  Ben      Dora       staff      staff      staff      staff      staff      staff
        board      private  Ben      board      Ben+Carla  board      board      board      board      board
        trusted    private  Ben      trusted    Ben+Carla  trusted    trusted    board      trusted    trusted
        public     private  Ben      Dora       Ben+Carla  Ben+Eve    staff      board      trusted    public
    """  # noqa: E501
    view = people()
    assert wrong_cells(table, lambda file, note: narrow_audience(file, [note], view)) == []


def test_a_file_that_two_teams_see_keeps_its_readers():
    assert narrow_audience("public", [AUDIENCES["staff"], AUDIENCES["board"]], people()) == "public"
