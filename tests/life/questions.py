"""Questions live at random, while computers are off, restored or removed, and admins erase words.

Anna asks Carla and her team "lab", whose admin is Dora. Carla asks Bea, or Bea's team "works".
"""

import random
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field

import pkn_client
from pkn_protocol.control.items import EDIT, ITEM, EditRequest, ShowOptions
from pkn_protocol.records.ids import parse_cid
from tests.life.common import NothingToDo, new_marker
from tests.support.harness import running
from tests.support.homes import back_up, go_back
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.machines import join

STEPS_BETWEEN_MEETINGS = 8
COPIES = (
    "SELECT count(*) FROM record WHERE item = ? AND mark = 'passed-on'"
    " AND rowid NOT IN (SELECT record FROM replaced)"
)


@dataclass
class Asked:
    item: str
    audience: str
    word: str
    referrals: list[str] = field(default_factory=list)


@dataclass
class Answer:
    """One of Bea's comments. `note` is a word of its enclosure."""

    id: str
    asked: Asked
    referral: str
    word: str
    note: str | None = None
    for_readers: bool = False
    is_deleted: bool = False
    is_copy_deleted: bool = False
    is_kept: bool = False
    source: str | None = None
    """Bea's private note."""
    note_word: str = ""
    """A word in the note's text, and not in its title."""


class Life:
    def __init__(self, folder, seed):
        self.chance = random.Random(seed)
        self.anna, self.carla, self.dora, self.bea = (
            InsideNode(name, folder) for name in ("Anna", "Carla", "Dora", "Bea")
        )
        self.laptop = InsideNode("Carla", folder / "laptop")
        self.nodes = [self.anna, self.carla, self.dora, self.bea, self.laptop]
        self.asked, self.answers, self.replies, self.asides = [], [], [], []
        self.backed_up = set()
        self.taken: Counter[Callable[..., object]] = Counter()
        self.erased = []

    def begin(self):
        anna, carla, dora, bea, laptop = self.nodes
        for friend in (anna, bea):
            friend.pkn("join", carla.pkn("invite")["invitation"])
        for admin, team, members in ((dora, "lab", (anna, carla)), (bea, "works", (carla,))):
            admin.pkn("team", "new", team)
            for member in members:
                member.pkn("join", admin.pkn("invite", "--team", team)["invitation"])
        laptop.inside.folder = laptop.home
        laptop.home.parent.mkdir(parents=True)
        Background.current().run(join(laptop.inside, carla.inside))
        self.meet()

    def word(self):
        return new_marker(self.chance)

    def pick(self, choices):
        """Choose a recent one more often, so that conversations get long."""
        if not (choices := list(choices)):
            raise NothingToDo
        return self.chance.choice(choices[-3:] if self.chance.random() < 0.7 else choices)

    def is_on(self, node):
        return node in Background.current().nodes

    def can_connect(self, node, other):
        return {node.name, other.name} not in ({"Bea", "Anna"}, {"Bea", "Dora"})

    def settle(self):
        settle()

    def on(self, node):
        """Start a computer, and connect it to those that it knows."""
        if not self.is_on(node):
            node.start()
            for other in filter(self.is_on, self.nodes):
                if other is not node and self.can_connect(node, other):
                    node.run("connect", other.address)
            self.settle()
        return node

    def go_between(self):
        return self.on(self.chance.choice([node for node in self.nodes if node.name == "Carla"]))

    def do(self, node, *words):
        """Run a command that may be refused, since its computer may lack or have lost the subject."""
        done = node.run(*words)
        print(f"{node.home.parent.name}/{node.name}: pkn {' '.join(words)}\n  {done.stdout}  {done.stderr}")
        assert "Traceback" not in done.stderr and "internal" not in done.stderr
        if done.returncode:
            raise NothingToDo

    def write(self, node, item, word, *words):
        self.do(node, *words)
        return comment_with(node, item, word)["id"]

    def check_more(self):
        """Run a variant's own checks, at each meeting."""

    def end(self):
        """Run a variant's last steps, after which the common checks no longer hold."""

    def meet(self):
        for node in self.nodes:
            self.on(node)
        settle(20)


def show(node, item):
    try:
        return node.control.json(ITEM.of(item), ShowOptions(fetch=False))
    except pkn_client.Error as error:
        assert error.code in ("no-such-item", "retracted"), error
        return None


def comment_with(node, item, word):
    found = [comment for comment in (show(node, item) or {}).get("comments", ()) if word in comment["text"]]
    if not found:
        raise NothingToDo
    return found[0]


def ask(life, audience=None, recipient=None):
    word, audience = life.word(), audience or life.chance.choice(["lab", "lab", "trusted"])
    item = life.on(life.anna).pkn("ask", f"Why does {word} leak?", "--onward", "--to", audience)["item"]
    print(f"Anna asks {audience} {word}: {item}")
    life.asked.append(Asked(item, audience, word))
    life.settle()
    pass_on(life, life.asked[-1], recipient)


def pass_on(life, asked=None, recipient=None):
    asked, carla = asked or life.pick(life.asked), life.go_between()
    life.do(carla, "share", asked.item, "--to", recipient or life.chance.choice(["Bea", "works"]), "--onward")
    asked.referrals += set(show(carla, asked.item)["conversation"]["referrals"]) - set(asked.referrals)


def pick_referral(life):
    bea = life.on(life.bea)
    return life.pick(
        (asked, referral) for asked in life.asked for referral in asked.referrals if show(bea, referral)
    )


def answer(life):
    (asked, referral), word = pick_referral(life), life.word()
    written = life.write(life.on(life.bea), referral, word, "answer", referral, f"Try {word}.", "--onward")
    life.answers.append(Answer(written, asked, referral, word))


def answer_with_note(life, subject=None, *, for_readers=False):
    (asked, referral), word, secret = subject or pick_referral(life), life.word(), life.word()
    bea, for_readers = life.on(life.bea), life.chance.random() < 0.7 or for_readers
    note_word = secret[::-1]
    note = bea.publish(f"# Log {secret}\n\nReplace the seal {note_word}.", "--to", "private")
    options = ["--with", note, "--yes", *["--for-readers"] * for_readers]
    written = life.write(bea, referral, word, "answer", referral, f"See {word}.", *options)
    life.answers.append(
        Answer(written, asked, referral, word, secret, for_readers, source=note, note_word=note_word)
    )


def speak_aside(life):
    life.asides.append(word := life.word())
    life.do(life.on(life.bea), "answer", pick_referral(life)[1], f"Between us, {word}.")


def copy_at(life, node, answers=None):
    life.on(node)
    candidates = life.answers if answers is None else answers
    chosen = life.pick(
        answer for answer in candidates if answer.word in words_on(show(node, answer.asked.item))
    )
    return chosen, comment_with(node, chosen.asked.item, chosen.word)["id"]


def reply(life):
    (chosen, copy), word = copy_at(life, life.anna), life.word()
    life.do(life.anna, "comment", copy, f"And {word}?", "--onward")
    life.replies.append((chosen, word))


def solve(life):
    life.do(life.anna, "comment", copy_at(life, life.anna)[1], "--solved")


def keep(life, answers=None):
    with suppress(NothingToDo):
        _, copy = copy_at(life, life.anna, [answer for answer in life.answers if not answer.for_readers])
        assert life.anna.run("comment", copy, "--solved", "--keep").returncode == 1
    chosen, copy = copy_at(
        life, life.anna, [answer for answer in answers or life.answers if answer.for_readers]
    )
    life.do(life.anna, "comment", copy, "--solved", "--keep")
    chosen.is_kept = True


def close_or_reopen(life):
    life.do(
        life.on(life.anna), "questions", life.chance.choice(["close", "reopen"]), life.pick(life.asked).item
    )


def edit_answer(life):
    chosen, bea = life.pick(life.answers), life.on(life.bea)
    text = comment_with(bea, chosen.referral, chosen.word)["text"]
    print(f"Bea edits {chosen.word}")
    bea.control.call(EDIT.of(chosen.id), EditRequest(text=f"Well. {text}"))


def delete_answer(life):
    chosen = life.pick(life.answers)
    life.do(life.on(life.bea), "retract", chosen.id, "--yes")
    chosen.is_deleted = True


def delete_copy(life):
    carla = life.go_between()
    chosen, copy = copy_at(life, carla)
    life.do(carla, "retract", copy, "--yes")
    chosen.is_copy_deleted = True


def erase_copy(life):
    chosen, copy = copy_at(life, life.dora)
    life.do(life.dora, "erase", copy, "--others", "--yes")
    chosen.is_copy_deleted = True


def erase_word(life, admin, team):
    """Erase the word of a question or referral in a team. Without such an item, a conversation begins."""

    def erasable():
        items = ((asked, item) for asked in life.asked for item in (asked.item, *asked.referrals))
        return [(asked, item) for asked, item in items if has_word(admin, item, asked.word, team)]

    life.on(admin)
    if not erasable():
        life.meet()
        ask(life, "lab", "works")
        life.settle()
        answer_with_note(life, (life.asked[-1], life.asked[-1].referrals[0]))
        life.settle()
    asked, item = life.pick(erasable())
    admin.pkn("erase", "--words", asked.word, "--team", team, "--others", "--yes")
    print(f"{admin.name} erases {asked.word} in {team}")
    assert "[erased]" in show(admin, item)["title"]
    life.erased.append((item, asked.word, team))
    return asked, item


def has_word(node, item, word, team):
    detail = show(node, item)
    return detail and detail["audience"] == team and not detail["trashed"] and word in detail["title"]


def erase_word_of_question(life):
    erase_word(life, life.dora, "lab")


def erase_word_of_referral(life):
    subject = erase_word(life, life.bea, "works")
    with suppress(NothingToDo):
        answer_with_note(life, subject)


def end_referral(life):
    life.do(life.go_between(), "retract", pick_referral(life)[1], "--yes")


def delete_question(life):
    life.do(life.on(life.anna), "retract", life.pick(life.asked[:-1]).item, "--yes")


def switch_off(life):
    if len(on := [node for node in life.nodes if life.is_on(node)]) > 1:
        node = life.chance.choice(on)
        print(f"{node.home} is switched off")
        node.stop()


def make_backup(life):
    node = life.on(life.chance.choice([life.anna, life.carla, life.carla, life.bea]))
    Background.current().run(back_up(node.inside))
    life.backed_up.add(node.name)


def restore(life):
    """The restored computer meets the others one by one. Only work that had reached them can return."""
    name = life.pick(sorted(life.backed_up))
    node = next(node for node in life.nodes if node.name == name)
    life.meet()
    print(f"{name} restores a backup")
    for other in life.nodes:
        other.stop()
    go_back(node.inside)
    life.on(node).pkn("status", "--review", "--yes")
    for other in life.chance.sample(life.nodes, len(life.nodes)):
        life.on(other)


def remove_laptop(life):
    if life.laptop not in life.nodes:
        raise NothingToDo
    life.meet()
    device = life.laptop.pkn("status")["device"]
    life.laptop.stop()
    life.nodes.remove(life.laptop)
    life.do(life.carla, "device", "remove", device, "--yes")


STEPS = {
    ask: 3,
    pass_on: 1,
    answer: 3,
    answer_with_note: 4,
    speak_aside: 1,
    reply: 2,
    solve: 1,
    keep: 3,
    close_or_reopen: 2,
    edit_answer: 2,
    delete_answer: 1,
    delete_copy: 1,
    erase_copy: 1,
    erase_word_of_question: 1,
    erase_word_of_referral: 1,
    end_referral: 1,
    delete_question: 1,
    switch_off: 4,
    make_backup: 2,
    restore: 2,
    remove_laptop: 1,
}


def thread(detail):
    """List the comments in order, but edited ones last: who lacks a first version cannot know its time."""
    comments = sorted(detail["comments"], key=lambda comment: comment["id"] if comment["edited"] else "")
    return [(comment["id"], comment["speaker"], comment["words"]) for comment in comments]


def words_on(detail):
    return " ".join(comment["text"] for comment in detail["comments"]) if detail else ""


def is_in_own_trash(question):
    """Outside teams, a deleted question stays in Anna's trash, and everybody else loses it."""
    return question["trashed"] and question["audience"] == "trusted"


def check_agreement(life, asked):
    readers = [node for node in life.nodes if node is not life.bea]
    views = [show(node, asked.item) for node in readers if node is not life.dora or asked.audience == "lab"]
    referrals = [show(life.bea, referral) for referral in asked.referrals]
    if views[0] is None or is_in_own_trash(views[0]):
        assert not any(views[1:]) and not any(referrals), f"{asked} is deleted, and still held"
        return
    state = views[0]["conversation"]["state"]
    for view in views:
        assert (view["conversation"]["state"], thread(view)) == (state, thread(views[0])), asked
    [(copies,)] = life.anna.asked_of_disk(COPIES, parse_cid(asked.item))
    # These are first versions, which a restored computer lacks of an edited copy.
    assert copies <= sum(bool(speaker) for _, speaker, _ in thread(views[0])), f"{asked} has a surplus copy"
    assert all(view["comment_count"] == len(view["comments"]) for view in views), asked
    for referral in filter(None, referrals):
        theirs = referral["conversation"]["state"]
        assert theirs == state or {theirs, state} == {"open", "answered"}, asked


def notes_of(node, answer):
    """List a computer's copies of an answer's note, without the private rescues of erased words."""
    items = node.pkn("list", "--limit", "500")["items"]
    return [item for item in items if answer.note in item["title"] and "(kept)" not in item["title"]]


def check_answer(life, answer):
    question, referral = show(life.anna, answer.asked.item), show(life.bea, answer.referral)
    stands, copies = answer.word in words_on(referral), words_on(question).count(answer.word)
    if answer.is_copy_deleted or (answer.is_deleted and referral):
        assert copies == 0, answer
    else:
        assert copies == 1 if stands else copies <= 1, answer
    if answer.note is None:
        return
    is_there = stands and not answer.is_copy_deleted
    is_kept = is_there and answer.is_kept
    for node, expected in (
        (life.anna, is_there + is_kept),
        (life.dora, is_kept and answer.asked.audience == "lab"),
    ):
        assert [note["speaker"] for note in notes_of(node, answer)] == ["Bea"] * expected, (node.name, answer)
    if not answer.is_kept or answer.asked.audience != "lab":
        assert not life.dora.files_with(answer.note.encode()), answer
    if not stands:
        assert answer.note not in str(life.carla.pkn("list", "--limit", "500")), answer


def check(life):
    life.meet()
    for asked in life.asked:
        check_agreement(life, asked)
    for answer in life.answers:
        check_answer(life, answer)
    for answer, word in life.replies:
        crossed = words_on(show(life.bea, answer.referral))
        must_cross = answer.word in crossed and not answer.is_copy_deleted
        assert crossed.count(word) == 1 if must_cross else crossed.count(word) <= 1, (answer, word)
    for item, word, team in life.erased:
        assert not any(has_word(node, item, word, team) for node in life.nodes), (item, word)
    for word in life.asides:
        assert not life.anna.files_with(word.encode()) and not life.dora.files_with(word.encode())
    life.check_more()


def live(life, rounds, weights=STEPS):
    steps = list(Counter(weights).elements()) * rounds
    life.chance.shuffle(steps)
    with running(*life.nodes[:4]):
        try:
            life.begin()
            for number, step in enumerate(
                [ask, make_backup, answer_with_note, answer_with_note, keep, *steps], 1
            ):
                try:
                    step(life)
                    life.taken[step] += 1
                except NothingToDo:
                    pass
                life.settle()
                if number % STEPS_BETWEEN_MEETINGS == 0:
                    check(life)
            check(life)
            life.end()
        finally:
            life.laptop.stop()
    print({step.__name__: number for step, number in life.taken.items()})
    return set(life.taken)
