"""Every refusal, crossed with every kind of record and every path. The other side is what counts."""

import json
import re
from collections.abc import Callable
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.support.harness import running, trust_each_other
from tests.support.helpers import key_of, new_helper, second_computer
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.live import editor
from tests.support.named_readers import reads, save_picture

WORD = "xylorimba"
RECORDS_CDDL = Path(__file__).parents[3] / "docs/spec/records.cddl"


class Writing(NamedTuple):
    """Anna, and the audience and page on which she acts after the refusal."""

    anna: InsideNode
    carla: InsideNode
    audience: str
    page: str
    theirs: str
    """Carla's note for that team, or for Anna."""
    public: str

    def publish(self, *words: str) -> str:
        text = f"# On {WORD} {len(self.anna.pkn('list', '--limit', '200')['items'])}\n\nA {WORD}."
        return self.anna.publish(text, "--to", self.audience, *words)

    def publish_file(self) -> None:
        picture = save_picture(
            self.anna.home.with_name(f"{WORD}-{self.audience}.png"), 20 + len(self.audience)
        )
        self.anna.pkn("publish", picture, "--to", self.audience)

    def drop_old_version(self) -> None:
        self.anna.pkn("edit", self.page, "--append", f"More on the {WORD}.")
        self.anna.pkn("history", self.page, "--drop-old", "--yes")


ACTS: dict[str, Callable[[Writing], object]] = {
    "note": lambda it: it.publish("--kind", "note"),
    "page": lambda it: it.publish("--kind", "page"),
    "bookmark": lambda it: it.anna.pkn(
        "publish", f"https://{WORD}.invalid/{it.audience}", "--offline", "--to", it.audience
    ),
    "question": lambda it: it.anna.pkn("ask", f"Who has a {WORD} for {it.audience}?", "--to", it.audience),
    "file": Writing.publish_file,
    "comment": lambda it: it.anna.pkn("comment", it.page, f"See the {WORD}."),
    "rating": lambda it: it.anna.pkn("rate", it.theirs, "5"),
    "tagging": lambda it: it.anna.pkn("tag", it.theirs, WORD),
    "share": lambda it: it.anna.pkn("share", it.public, "--to", it.audience, "--note", WORD),
    "place": lambda it: it.anna.pkn("move", it.page, f"/{WORD}/"),
    "drop": Writing.drop_old_version,
    # Outside teams, `pkn retract` only puts an item into the trash.
    "retraction": lambda it: it.anna.pkn(
        "erase" if it.audience == "trusted" else "retract", it.publish(), "--yes"
    ),
    "relayed": lambda it: it.carla.pkn("comment", it.page, f"Carla's {WORD}."),
}
"""How Anna comes to write each kind of record that has readers."""
PUBLIC_KINDS = {
    "profile": "her name is public",
    "vouch": "a vouch and its withdrawal are public",
    "device": "everybody needs it to check her signatures",
    "recovery": "only she can open it",
    "grant": "he has no box in it, or only the list that no longer has him",
}
OTHER_KINDS = {
    "sealed": "the wrapper of the kinds in ACTS; holding one counts as holding its content",
    "hidden": "private, so it is sealed as they are",
    "departure": "the removal writes it, under the team's new key",
    "copies": "a member's receipt, under the team's key",
    "change": "no stored record; a removed member gets the changes up to his removal",
    "setting": "no stored record; only her own connected computers exchange these",
}


def test_every_kind_of_record_has_a_row():
    kinds = re.findall(r'kind: ((?:"\w+"(?: / )?)+)', RECORDS_CDDL.read_text())
    assert set(re.findall(r"\w+", " ".join(kinds))) == {*ACTS, *PUBLIC_KINDS, *OTHER_KINDS}


class Refusal(NamedTuple):
    """A refusal, with the audiences through which the other side reads Anna before it."""

    audiences: tuple[str, ...]
    commands: Callable[[InsideNode], list[tuple[str, ...]]]


REFUSALS = {
    "block": Refusal(("trusted", "works"), lambda sam: [("block", sam.id, "--yes")]),
    "untrust": Refusal(("trusted",), lambda sam: [("untrust", sam.id)]),
    "member": Refusal(
        ("works", "aero"),
        lambda sam: [("team", "remove", team, sam.id, "--yes") for team in ("works", "aero")],
    ),
    "computer": Refusal(
        ("trusted", "works", "aero"),
        lambda laptop: [("device", "remove", laptop.inside.env.keys.device.hex(), "--yes")],
    ),
}


def kinds_by(author: InsideNode, *, at: InsideNode, after: int) -> set[str]:
    """Return the kinds of an author's later records on a computer. A sealed one counts as its content."""
    written = author.asked_of_disk(
        "SELECT outer.id, coalesce(inner.kind, outer.kind) FROM record AS outer"
        " LEFT JOIN record AS inner ON inner.rowid = outer.inner AND outer.kind = 'sealed'"
        " WHERE outer.rowid > ? AND outer.author = ? AND outer.wire"
        # These end her earlier recovery records.
        " AND outer.kind <> 'retraction'",
        after,
        key_of(author),
    )
    stored_ids = {cid for (cid,) in at.asked_of_disk("SELECT id FROM record")}
    return {kind for cid, kind in written if cid in stored_ids}


def found_team(anna: InsideNode, name: str, members: list[InsideNode], drive: Path) -> None:
    """Found a team. "aero" has a mailbox, and "works" has none."""
    mailbox = ("--mailbox", str(drive)) if name == "aero" else ()
    anna.pkn("team", "new", name)
    if mailbox:
        drive.mkdir()
        anna.pkn("team", "mailbox", name, str(drive))
    link = anna.pkn("invite", "--team", name, "--uses", str(len(members)))["invitation"]
    for member in members:
        member.pkn("join", link, *mailbox)
    settle()


@pytest.mark.slow
@pytest.mark.parametrize("name", REFUSALS)
def test_the_other_side_gets_nothing_more_on_any_path(tmp_path, name):
    refusal = REFUSALS[name]
    anna, carla, sam = (InsideNode(person, tmp_path) for person in ("Anna", "Carla", "Sam"))
    server = new_helper(tmp_path)
    with running(anna, carla, sam, server), ExitStack() as stack:
        for person in anna, carla, sam:
            person.pkn("config", "set", "reach", "relayed")
            person.connect(server)
            trust_each_other(person, server)
        for friend in (anna, sam):
            friend.connect(carla)
            trust_each_other(friend, carla)
        carla.pkn("vouch", sam.id)
        sam.connect(anna)
        if "trusted" in refusal.audiences and name != "computer":
            trust_each_other(anna, sam)
        for team in {"works", "aero"}.intersection(refusal.audiences):
            found_team(anna, team, [carla] if name == "computer" else [carla, sam], tmp_path / "drive")
        other = sam
        if name == "computer":
            other = second_computer(anna, tmp_path / "laptop")
            stack.enter_context(running(other))
            other.pkn("config", "set", "reach", "relayed")
            other.connect(carla)
            other.connect(server)
        pages = {
            to: anna.publish(f"# Rota of {to}\n\nMedlar{to}.", "--to", to, "--kind", "page")
            for to in refusal.audiences
        }
        settle(60)
        assert all(reads(other, f"medlar{to}") for to in refusal.audiences)
        tabs = AsyncExitStack()
        run = Background.current().run
        stack.callback(lambda: run(tabs.aclose()))
        if "works" in pages:
            typists = [
                run(tabs.enter_async_context(editor(person.inside, pages["works"])))
                for person in (anna, carla, other)
            ]
            settle()

        for command in refusal.commands(other):
            anna.pkn(*command)
        settle()
        [(last_row,)] = anna.asked_of_disk("SELECT max(rowid) FROM record")

        if "works" in pages:
            run(type_word(typists[0]))
            settle(10)
            assert [WORD in typist.words for typist in typists] == [True, True, False]
            run(tabs.aclose())
        for audience, page in pages.items():
            theirs = carla.publish(
                f"Carla on {audience}.", "--to", "Anna" if audience == "trusted" else audience
            )
            public = carla.publish(f"Carla in public on {audience}.", "--to", "public")
            settle()
            writing = Writing(anna, carla, audience, page, theirs, public)
            for act in ACTS.values():
                act(writing)
                settle()
        anna.query(WORD)
        settle(60)
        assert kinds_by(anna, at=carla, after=last_row) >= ACTS.keys() - (
            set() if "trusted" in pages else {"relayed"}
        )

        # Alone with the helper and the mailbox, he gets no more than beside her.
        anna.stop()
        other.stop()
        other.start()
        settle(60)
        anna.start()
        settle(60)
        assert anna.address in json.dumps(carla.pkn("peers"))
        assert anna.address not in json.dumps(other.pkn("peers"))
        assert anna.inside.env.keys.device not in other.inside.daemon.network.channel.connections
        # A drop has no words, and deletes the old versions that he got before.
        assert kinds_by(anna, at=other, after=last_row) <= {*PUBLIC_KINDS, "drop"}
        assert not other.files_with(WORD.encode())


async def type_word(typist):
    typist.type(WORD)
