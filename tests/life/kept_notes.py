"""The life of questions, with edits and erasures of kept notes, and at its end a person who leaves the team.

The checks compare what each screen says of a note's readers with what the computers hold.
"""

from contextlib import suppress

from tests.life.common import NothingToDo
from tests.life.questions import (
    STEPS,
    Life,
    answer_with_note,
    ask,
    comment_with,
    delete_answer,
    end_referral,
    keep,
    live,
    notes_of,
    show,
    switch_off,
)
from tests.support.page import read_view

READERS = "the readers of the question"


class LifeWithKeptNotes(Life):
    def __init__(self, folder, seed, leaver):
        super().__init__(folder, seed)
        self.leaver = next(node for node in self.nodes if node.name == leaver)
        self.has_left = False
        self.erased_words = []

    def check_more(self):
        for answer in self.answers:
            if answer.note:
                check_named_readers(self, answer)
                check_one_copy(self, answer)

    def end(self):
        """One person leaves "lab" with two kept notes in it. The others go on, and take answers back."""
        self.meet()
        for _ in range(2):
            keep_new_note(self)
        self.do(self.leaver, "team", "leave", "lab", "--yes")
        self.has_left = True
        self.meet()
        steps = [delete_newest_answer, delete_answer, end_referral, edit_kept_note, switch_off]
        for step in self.chance.sample(steps, len(steps)):
            with suppress(NothingToDo):
                step(self)
            self.settle()
        self.meet()
        self.check_more()


def note_in_thread(node, item, answer):
    with suppress(NothingToDo):
        return comment_with(node, item, answer.word)["note"]
    return None


def keep_new_note(life):
    ask(life, "lab", "Bea")
    life.meet()
    answer_with_note(life, (life.asked[-1], life.asked[-1].referrals[0]), for_readers=True)
    life.meet()
    keep(life, life.answers[-1:])
    life.meet()


def pick_kept_note(life, node):
    """Choose a note that is kept for "lab". If there is none, one is kept first."""

    def find_notes():
        answers = (answer for answer in life.answers if answer.is_kept and answer.asked.audience == "lab")
        notes = ((answer, note_in_thread(node, answer.asked.item, answer)) for answer in answers)
        return [(answer, note["kept"]) for answer, note in notes if note and note["kept"]]

    life.on(node)
    if not find_notes() and not life.has_left:
        life.meet()
        keep_new_note(life)
    return life.pick(find_notes())


def edit_kept_note(life):
    editor = life.chance.choice([life.anna, life.dora])
    life.do(editor, "edit", pick_kept_note(life, editor)[1], "--append", f"Also {life.word()}.")


def erase_word_of_kept_note(life):
    answer, note = pick_kept_note(life, life.dora)
    word = answer.note_word
    life.do(life.dora, "erase", "--words", word, "--team", "lab", "--others", "--yes")
    life.erased_words.append((note, word))


def erase_kept_note(life):
    life.meet()
    answer, note = pick_kept_note(life, life.dora)
    life.do(life.dora, "erase", note, "--others", "--yes")
    answer.is_kept = False
    life.meet()


def delete_newest_answer(life):
    life.do(life.on(life.bea), "retract", life.answers[-1].id, "--yes")


def check_named_readers(life, answer):
    """No screen names fewer readers than a note has. The admin is told of a note that stays behind."""
    anna, carla, dora, bea = life.nodes[:4]
    is_kept = any(note["kept_by"] for node in (carla, dora) for note in notes_of(node, answer))
    readers = [node.name for node in (anna, carla) if notes_of(node, answer)] + [READERS] * is_kept
    source = show(bea, answer.source)
    if source and not source["sent_copies"] and life.has_left and readers:
        assert answer.note in str(dora.pkn("status")["alerts"]), answer
    elif source and readers:
        lock = read_view(bea, f"/items/{answer.source}").find_class("readers")[0].text_content()
        assert all(reader in lock for reader in readers) and "Only" not in lock, (lock, answer)
        assert all(note["sent"] for note in notes_of(bea, answer)), answer
    for node in (anna, carla, bea):
        enclosures = (note for note in notes_of(node, answer) if not note["kept_by"])
        for enclosure in enclosures if is_kept else ():
            if enclosure["item"] != answer.source:
                assert READERS in show(node, enclosure["item"])["other_readers"], (node.name, answer)
    for node in life.nodes:
        for item in (answer.asked.item, answer.referral):
            note = note_in_thread(node, item, answer)
            assert not (is_kept and note and "Only" in note["notice"]), (node.name, answer)


def check_one_copy(life, answer):
    """All members see the kept note in the thread, with its erasures."""
    members = [node for node in life.nodes[:3] if not (life.has_left and node is life.leaver)]
    notes = [note_in_thread(node, answer.asked.item, answer) for node in members]
    if answer.asked.audience != "lab" or not any(note and note["kept"] for note in notes):
        return
    assert len({(note["id"], note["kept"], len(note["edited_by"])) for note in notes}) == 1, answer
    for node, note in zip(members, notes, strict=True):
        if (note["id"], answer.note_word) in life.erased_words:
            assert note["has_erasures"] and answer.note_word not in node.run("show", answer.asked.item).stdout


def live_with_kept_notes(folder, seed, leaver):
    weights = STEPS | {edit_kept_note: 3, erase_word_of_kept_note: 2, erase_kept_note: 1}
    return live(LifeWithKeptNotes(folder, seed, leaver), 1, weights)
