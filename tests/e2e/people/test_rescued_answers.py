"""Bea answers her team's question, and keeps her words when another person deletes the answer."""

import pytest

from pkn_protocol.control.enclosures import EncloseRequest
from tests.support.harness import running
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.machines import join

pytestmark = pytest.mark.slow
QUESTION = "How does resin cure?"
NOTE = "# Hardening\n\nKeep it warm. %%Ask Tom.%%\n"
SENT = "# Hardening\n\nKeep it warm."
ADDED = "In your case, use seventy degrees."


@pytest.fixture
def team(tmp_path):
    dora, bea = InsideNode("Dora", tmp_path), InsideNode("Bea", tmp_path)
    with running(dora, bea):
        dora.pkn("team", "new", "works")
        bea.pkn("join", dora.pkn("invite", "--team", "works")["invitation"])
        yield dora, bea, do(dora, "ask", QUESTION, "--to", "works")


def do(node, *words):
    reply = node.pkn(*words)
    settle()
    return reply.get("id")


def answer_with_note(bea, question, text):
    """Send a note whose copy is `text`. Return the ids of the answer and of the copy."""
    source = bea.publish(NOTE, "--to", "private")
    request = EncloseRequest(text, "Log in with hunter22.", note=source)
    answer = Background.current().run(bea.inside.daemon.search.note_answers.send(question, request))
    settle()
    [comment] = bea.pkn("show", question)["comments"]
    return answer.id, comment["enclosure"]


def erase_password(dora):
    do(dora, "erase", "--words", "hunter22", "--team", "works", "--others", "--yes")


def rescued_text(node):
    items = [item for item in node.pkn("list")["items"] if item["title"].endswith("(kept)")]
    assert all(item["audience"] == "private" for item in items)
    return "\n".join(node.pkn("show", item["item"])["text"] for item in items)


@pytest.mark.parametrize("erased", ["words", "question"])
def test_a_sent_notes_own_lines_and_comments_outlast_an_erasure(team, erased):
    dora, bea, question = team
    _, note = answer_with_note(bea, question, f"{SENT}\n\n{ADDED}")
    do(bea, "comment", note, "Or eighty.")
    do(dora, "comment", note, "Our oven is too small.")
    if erased == "words":
        erase_password(dora)
    else:
        do(dora, "erase", question, "--others", "--yes")
    assert rescued_text(bea).count(ADDED) == 1 and "Or eighty." in rescued_text(bea)
    assert "too small" in rescued_text(dora) and "seventy" not in rescued_text(dora)
    assert "too small" not in rescued_text(bea)
    assert "Hardening (kept)" in bea.run("news").stdout


def test_a_note_that_was_sent_unchanged_is_not_kept_twice(team):
    dora, bea, question = team
    answer_with_note(bea, question, SENT)
    erase_password(dora)
    assert "hunter22" in rescued_text(bea) and "warm" not in rescued_text(bea)


def test_a_writer_who_deletes_her_answer_keeps_nothing(team):
    _, bea, question = team
    answer, _ = answer_with_note(bea, question, f"{SENT}\n\n{ADDED}")
    do(bea, "retract", answer, "--yes")
    assert not rescued_text(bea) and not bea.titles("seventy", "--local")


def test_no_computer_proposes_rescued_words_as_an_answer(team, tmp_path):
    dora, bea, question = team
    do(bea, "comment", question, "Log in with hunter22.")
    erase_password(dora)
    laptop = InsideNode("Bea", tmp_path / "laptop")
    laptop.inside.folder = laptop.home
    laptop.home.parent.mkdir(parents=True)
    Background.current().run(join(laptop.inside, bea.inside))
    with running(laptop):
        do(laptop, "connect", bea.address)
        do(dora, "ask", "How does this resin cure?", "--to", "works")
        for node in (bea, laptop):
            assert "hunter22" in rescued_text(node)
            news = node.run("news").stdout
            assert "this resin" in news and "may answer" not in news
