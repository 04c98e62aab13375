"""The readers of a file that is published or imported: again, with limits, and as a copy."""

from dataclasses import replace
from itertools import permutations
from typing import Any

import pytest

from pknd.importing.held_back.item_limits import _stated_limit
from pknd.importing.limits import (
    AtMost,
    Cause,
    NoNewReaders,
    ShownBy,
    Skip,
    Wait,
    combine,
    keep_as_shared,
)
from pknd.items.contents.saved_files import widest_copy_audience
from pknd.items.sources.planning import SAME_READERS_NOTICE, SAVED_FILE_NOTICE, AudienceRules
from tests.readers.cast import AUDIENCES, name_of, people, wrong_cells
from tests.support.people import Person

RULES = AudienceRules(default="trusted", people=people())
STAFF, BOARD, BEN = (AUDIENCES[name] for name in ("staff", "board", "Ben"))


def test_a_request_narrows_a_published_file_but_does_not_widen_it():
    # The row has read the file so far, and the column is requested.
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
    assert wrong_cells(table, lambda old, new: replace(RULES, requested=new).decide(old)[0]) == []


def test_a_changed_text_takes_a_file_from_all_whom_it_no_longer_names():
    # The row has read the file so far, and its text now names the column.
    table = """
                   private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board      trusted    public
        private    private  private  private  private    private  private  private    private    private
        Ben        private  Ben      private  Ben        Ben      Ben      Ben        Ben        Ben
        Dora       private  private  Dora     private    private  Dora     private    private    Dora
        Ben+Carla  private  Ben      private  Ben+Carla  private  private  Ben+Carla  Ben+Carla  Ben+Carla
        Ben+Eve    private  Ben      private  private    Ben+Eve  private  private    private    Ben+Eve
        staff      private  Ben      Dora     private    private  staff    private    private    staff
        board      private  Ben      private  Ben+Carla  private  private  board      board      board
        trusted    private  Ben      private  Ben+Carla  private  private  board      trusted    trusted
        public     private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board      trusted    public
    """
    assert wrong_cells(table, lambda old, new: replace(RULES, stated_in_file=new).decide(old)[0]) == []


def test_with_a_yes_a_file_gets_whichever_readers_are_requested():
    for old, new in permutations(AUDIENCES.values(), 2):
        assert replace(RULES, requested=new, may_widen=True).decide(old) == (new, "")


def test_a_file_that_pkn_saved_gets_no_reader_whom_its_pages_lacked():
    # The row could read the pages, and the column is requested for the file.
    table = """
                   private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board      trusted    public
        private    private  private  private  private    private  private  private    private    private
        Ben        private  Ben      private  Ben        Ben      Ben      Ben        Ben        Ben
        Dora       private  private  Dora     private    private  Dora     private    private    Dora
        Ben+Carla  private  Ben      private  Ben+Carla  private  private  Ben+Carla  Ben+Carla  Ben+Carla
        Ben+Eve    private  Ben      private  private    Ben+Eve  private  private    private    Ben+Eve
        staff      private  Ben      Dora     private    private  staff    private    private    staff
        board      private  Ben      private  Ben+Carla  private  private  board      board      board
        trusted    private  Ben      private  Ben+Carla  private  private  board      trusted    trusted
        public     private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board      trusted    public
    """

    def decide(pages, requested):
        return replace(RULES, saved_from=pages, requested=requested).decide(None)[0]

    assert wrong_cells(table, decide) == []


DECISIONS: dict[str, Any] = {
    "a new file": ({}, None, "trusted", ""),
    "a file without a request": ({}, "public", "public", SAME_READERS_NOTICE),
    "a wider request": ({"requested": "public"}, STAFF, "staff", SAME_READERS_NOTICE),
    "a followed folder's old file": (
        {"requested": "private", "keeps_existing": True},
        "public",
        "public",
        SAME_READERS_NOTICE,
    ),
    "a followed folder's new file": ({"requested": "private", "keeps_existing": True}, None, "private", ""),
    "a followed folder's file with a wider text": (
        {"requested": "private", "keeps_existing": True, "stated_in_file": "public"},
        "public",
        "private",
        "",
    ),
    "a narrower text": ({"stated_in_file": "private"}, None, "private", "its text says private"),
    "a text with its reason": (
        {"stated_in_file": "private", "reason": "a draft"},
        None,
        "private",
        "a draft",
    ),
    "a text that agrees": ({"stated_in_file": "trusted"}, None, "trusted", ""),
    "another team in the text": (
        {"stated_in_file": BOARD},
        STAFF,
        "private",
        "its text names other readers than before",
    ),
    "a team's picture": (
        {"embedding_audiences": frozenset({STAFF})},
        None,
        "staff",
        "only notes for staff show it",
    ),
    "a picture without a note": (
        {"embedding_audiences": frozenset()},
        None,
        "private",
        "no page shows or links it",
    ),
    "a public note's picture": ({"embedding_audiences": frozenset({"public"})}, None, "trusted", ""),
    "new hidden content": ({"unshown_reason": "hidden"}, None, "private", "hidden"),
    "hidden content, despite a yes": (
        {"unshown_reason": "hidden", "requested": "public", "may_widen": True},
        BEN,
        "Ben",
        "hidden",
    ),
    "hidden content for fewer": ({"unshown_reason": "hidden", "requested": BEN}, "trusted", "Ben", ""),
    "a saved file": ({"saved_from": BEN}, None, "Ben", SAVED_FILE_NOTICE),
}


@pytest.mark.parametrize("case", DECISIONS)
def test_the_readers_of_a_file_and_the_reason(case):
    facts, previous, *expected = DECISIONS[case]
    audience, reason = replace(RULES, **facts).decide(previous)
    assert [name_of(audience), reason] == expected


KEY = AtMost(Cause.CREDENTIAL, "a key", "private")
FORMER_DRAFT = AtMost(Cause.HELD_BACK, "a former draft", STAFF)
HIDDEN = NoNewReaders(Cause.UNSHOWN, "hidden")
IN_STAFF_NOTE = ShownBy(frozenset({STAFF}))
LIMITS: dict[str, Any] = {
    "none": ([], [], "public"),
    "a key": ([KEY], [], "private"),
    "a key with a yes": ([KEY], [Cause.CREDENTIAL], "public"),
    "a key with another yes": ([KEY, FORMER_DRAFT], [Cause.HELD_BACK], "private"),
    "the earlier cause": ([KEY, FORMER_DRAFT], [], "private"),
    "the remaining cause": ([KEY, FORMER_DRAFT], [Cause.CREDENTIAL], "staff"),
    "hidden content": ([HIDDEN], [], "private"),
    "hidden content that a note shows": ([HIDDEN, IN_STAFF_NOTE], [], "staff"),
    "a secret that a note shows": ([replace(HIDDEN, spares_attachments=False), IN_STAFF_NOTE], [], "private"),
    "two notes": ([IN_STAFF_NOTE, ShownBy(frozenset({"trusted"}))], [], "trusted"),
    "a key that a note shows": ([KEY, IN_STAFF_NOTE], [], "private"),
}


@pytest.mark.parametrize("case", LIMITS)
def test_the_limits_of_an_import_hold_in_any_order(case):
    limits, consents, expected = LIMITS[case]
    for order in permutations(limits):
        assert (
            name_of(combine(replace(RULES, requested="public"), None, order, consents).audience) == expected
        )


def test_a_file_that_waits_or_is_skipped_has_each_reason_that_a_yes_would_lift():
    key, guess, note = (Wait(cause, cause.name) for cause in (Cause.CREDENTIAL, Cause.GUESS, Cause.NOTES))
    retracted = Skip(Cause.RETRACTED, "retracted")
    verdict = combine(RULES, "trusted", [guess, note, retracted, key])
    assert verdict.skip == retracted
    assert verdict.wait and verdict.wait.reason == "CREDENTIAL; GUESS"


@pytest.mark.parametrize(("requested", "notice"), [("public", "a key"), ("private", None)])
def test_a_file_that_an_earlier_release_shared_is_named_while_it_stays_shared(requested, notice):
    rules = replace(RULES, requested=requested)
    limit = keep_as_shared(rules, "trusted", Cause.HISTORY, "a key")
    assert combine(rules, "trusted", [limit, FORMER_DRAFT]).notice == notice


def test_a_text_limits_its_item_for_later_unless_it_says_public():
    for audience in (None, *AUDIENCES.values()):
        limit = _stated_limit(replace(RULES, stated_in_file=audience))
        assert (limit and limit.audience) == (None if audience == "public" else audience)


@pytest.mark.parametrize(("reason", "shown"), [("a draft", "a draft"), ("", "its text says private")])
def test_a_limit_keeps_its_reason(reason, shown):
    limit = _stated_limit(replace(RULES, stated_in_file="private", reason=reason))
    assert limit and limit.reason == f"it was held back at its import: {shown}"


def test_a_copy_of_anothers_item_is_private_unless_that_is_public_or_a_teams():
    author, reader = Person("Author"), Person("Reader")
    for name, audience in AUDIENCES.items():
        note = author.note("Nettles")
        note = note if audience == "public" else replace(note, audience=audience)
        assert widest_copy_audience(note, author.author) == audience
        is_shared_on = name in ("public", "staff", "board")
        assert widest_copy_audience(note, reader.author) == (audience if is_shared_on else "private")
