"""A passed-on question ends with its original. Carla and Bea keep their own words, and none of Anna's."""

import pytest

from pkn_protocol.control.items import EDIT, EditRequest
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle

pytestmark = pytest.mark.slow
QUESTION = "Why does the zeolite pump leak?"
ASIDE = "> Ask the old hands.\n\nShe is in a hurry."


@pytest.fixture
def three(tmp_path):
    anna, carla, bea = (InsideNode(name, tmp_path) for name in ("Anna", "Carla", "Bea"))
    with running(anna, carla, bea):
        for friend in (anna, bea):
            do(friend, "join", carla.pkn("invite")["invitation"])
        do(anna, "team", "new", "lab", "Carla")
        do(bea, "team", "new", "works", "Carla")
        yield anna, carla, bea


def do(node, *words):
    reply = node.pkn(*words)
    settle()
    return reply.get("id")


def pass_on(anna, carla, recipient, *options):
    question = do(anna, "ask", QUESTION, "--onward", "--to", "lab")
    return question, do(carla, "share", question, "--to", recipient, "--onward", *options)


def add_line(node, item, line, *, suggest=False):
    text = f"{node.pkn('show', item)['text']}\n\n{line}"
    node.control.call(EDIT.of(item), EditRequest(text=text, suggest=suggest))
    settle()


def rescued_lines(node):
    """List the lines of a user's "(kept)" notes, without the headings and fences that pkn adds."""
    items = [item for item in node.pkn("list")["items"] if item["title"].endswith("(kept)")]
    assert all(item["audience"] == "private" and "zeolite" not in item["title"] for item in items)
    lines = (line for item in items for line in node.pkn("show", item["item"])["text"].splitlines()[1:])
    return sorted(line for line in lines if line and not line.startswith(("## ", "```")))


@pytest.mark.parametrize(
    ("recipient", "act"),
    [("Bea", "erase --others --yes"), ("works", "trash add"), ("Bea", "move --to private --yes")],
)
def test_each_keeps_her_own_words_when_the_original_ends(three, recipient, act):
    anna, carla, bea = three
    question, referral = pass_on(anna, carla, recipient, "--note", ASIDE)
    add_line(carla, referral, "It is the blue one.")
    add_line(bea, referral, "We have two of those.", suggest=recipient == "Bea")
    do(carla, "comment", referral, "Thanks for looking.")
    do(bea, "answer", referral, "Grease it.", "--onward")
    do(anna, "comment", anna.pkn("show", question)["comments"][0]["id"], "With tallow?", "--onward")
    assert "tallow" in str(bea.pkn("show", referral)["comments"])
    do(anna, *act.split(), question)

    assert bea.run("show", referral).returncode == 1
    assert rescued_lines(carla) == [
        "> Ask the old hands.",
        "It is the blue one.",
        "She is in a hurry.",
        "Thanks for looking.",
    ]
    assert rescued_lines(bea) == ["Grease it.", "We have two of those."]
    assert "(kept)" in bea.run("news").stdout
    assert not bea.files_with(b"zeolite") and not bea.files_with(b"tallow")


def test_a_reason_that_was_added_to_a_decision_is_kept(three):
    anna, carla, bea = three
    question, referral = pass_on(anna, carla, "Bea")
    for line in ("We have two of those.", "Both are blue."):
        add_line(bea, referral, line, suggest=True)
    for suggestion in carla.pkn("show", referral)["comments"]:
        do(carla, "merge", suggestion["id"], "--decline")
    decision, _ = [one for one in carla.pkn("show", referral)["comments"] if one["own"]]
    carla.control.call(EDIT.of(decision["id"]), EditRequest(text=f"{decision['text']} One was sold."))
    do(anna, "erase", "--others", "--yes", question)

    assert rescued_lines(carla) == ["One was sold."]


def test_the_question_is_not_kept_after_its_first_version_was_deleted(three):
    anna, carla, _ = three
    question, referral = pass_on(anna, carla, "Bea")
    add_line(carla, referral, "It is the blue one.")
    do(carla, "history", referral, "--drop-old", "--yes")
    do(anna, "erase", question, "--others", "--yes")
    assert rescued_lines(carla) == ["It is the blue one."]
    assert not carla.files_with(b"zeolite")


def test_those_who_added_no_words_get_no_note(three):
    anna, carla, bea = three
    question, referral = pass_on(anna, carla, "Bea")
    note = bea.publish("# Seals\n\nKeep them wet.", "--to", "private")
    do(bea, "answer", referral, "--with", note, "--yes")
    do(anna, "erase", question, "--others", "--yes")
    assert bea.run("show", referral).returncode == 1
    assert all("(kept)" not in str(node.pkn("list")) for node in (carla, bea))
