"""The hints of questions outlast notes on other subjects, and follow every note that may answer."""

import pytest

from pknd.search import expert_search
from pknd.search.experts.evidence import find_evidence
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle

pytestmark = pytest.mark.slow


def test_only_a_note_on_its_subject_makes_a_question_search_again(tmp_path, monkeypatch):
    searches = []

    def count_search(*arguments, **options):
        searches.append(arguments)
        return find_evidence(*arguments, **options)

    monkeypatch.setattr(expert_search, "find_evidence", count_search)
    (notes := tmp_path / "notes").mkdir()
    for number in range(80):
        (notes / f"{number}.md").write_text(f"# Bed {number}\n\nSow row{number} in March.\n")
    dora, bea = InsideNode("Dora", tmp_path), InsideNode("Bea", tmp_path)

    def hint():
        settle()
        [question] = bea.pkn("questions")["questions"]
        return question["hint"]

    with running(dora, bea):
        dora.pkn("team", "new", "works")
        bea.pkn("join", dora.pkn("invite", "--team", "works")["invitation"])
        bea.pkn("import", str(notes), "--to", "private", "--yes")
        dora.pkn("ask", "Does frost soften medlars?", "--to", "works")
        # A decoy recovery record may follow the question by seconds, and any such record renews the hint.
        settle(10)
        first_hint = hint()
        assert searches and "Your note" not in first_hint

        searches.clear()
        walnuts = bea.publish("# Walnuts\n\nThey dry in a net, away from frost.", "--to", "private")
        assert hint() == first_hint and not searches

        medlars = bea.publish("# Frost softens medlars\n\nFrost does soften medlars.", "--to", "private")
        assert "Frost softens medlars" in hint()
        bea.pkn("retract", medlars, "--yes")
        assert hint() == first_hint
        bea.pkn("edit", walnuts, "--title", "Frost and medlars", "--append", "Frost will soften medlars too.")
        assert "Frost and medlars" in hint()


@pytest.mark.parametrize(
    ("other_notes", "question", "title", "text"),
    [
        (
            "Sow row{} in March.",
            "Kartoffeln Tomaten?",
            "Kartoffeln und Tomaten",
            "Die Kartoffeln und die Tomaten sind nicht für das gleiche Beet, weil sie krank werden.",
        ),
        ("שורה {} נזרעת בחודש מרץ", "מחשב מדפסת?", "המחשב והמדפסת", "המחשב והמדפסת נמצאים בחדר הגדול"),
    ],
    ids=["language", "prefixes"],
)
def test_a_note_with_new_spellings_changes_the_hint(tmp_path, other_notes, question, title, text):
    (notes := tmp_path / "notes").mkdir()
    for number in range(40):
        (notes / f"{number}.md").write_text(f"# Bed {number}\n\n{other_notes.format(number)}\n")
    dora, bea = InsideNode("Dora", tmp_path), InsideNode("Bea", tmp_path)
    with running(dora, bea):
        dora.pkn("team", "new", "works")
        bea.pkn("join", dora.pkn("invite", "--team", "works")["invitation"])
        bea.pkn("import", str(notes), "--to", "private", "--yes")
        dora.pkn("ask", question, "--to", "works")
        settle()
        assert not bea.pkn("questions")["questions"][0]["hint"]
        bea.publish(f"# {title}\n\n{text}", "--to", "private")
        settle()
        assert title in bea.pkn("questions")["questions"][0]["hint"]
