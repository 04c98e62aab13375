"""Outside teams a later reader gets only the present, by every path, and the writer keeps her history."""

from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from pathlib import Path
from random import Random
from urllib.request import urlopen

import pytest

from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.records.drops import is_ancestry_record
from pkn_protocol.records.ids import parse_cid
from pkn_protocol.records.model import Item, Unknown
from pknd.network.sync.intake import Intake
from pknd.storage.store.contents.reading import read_text
from pknd.storage.store.records.lookup import decode_stored, get_record
from tests.protocol.pages.members import CIRCLE
from tests.support import recognition, settling
from tests.support.authoring import friends, reaches, seen
from tests.support.chain import chain as chain
from tests.support.chain import link, opened, publish, without_leads
from tests.support.forging import write_record
from tests.support.harness import running
from tests.support.helpers import awake, befriend_apart, id_of, join_as_readers, new_helper, second_computer
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.people import NOW, Person
from tests.support.photos import photo
from tests.support.sizes import sizes

pytestmark = pytest.mark.slow

JOIN_SECONDS = 30


def held_words(reader: InsideNode, words: Iterable[str]) -> set[str]:
    """Find those of `words` that are in a computer's decrypted records and texts."""
    store = reader.inside.env.store

    def read_all(db) -> bytes:
        records = [decode_stored(block) for (block,) in db.execute("SELECT block FROM record")]
        versions = (record for record in records if isinstance(record.body, Item))
        texts = [read_text(db, store.files, version, max_bytes=1 << 20) or "" for version in versions]
        return b"\n".join([*(record.block for record in records), *(text.encode() for text in texts)])

    held = store.read_blocking(read_all)
    return {word for word in words if word.encode() in held}


def edit(writer: InsideNode, item: str, text: str, *more: str) -> None:
    writer.pkn("edit", item, "-", *more, text=text)


def comments(reader: InsideNode, item: str) -> set[str]:
    return {comment["text"] for comment in reader.pkn("show", item)["comments"]}


class History:
    """Random edits of some pages, in which each line, title and comment has a word of its own."""

    def __init__(self, writer: InsideNode, audience: str, seed: int) -> None:
        self.writer = writer
        self.random = Random(seed)
        self.written: set[str] = set()
        self.pages: dict[str, list[str]] = {}
        self.comments: dict[str, str] = {}
        for _ in range(2):
            words = [self._word() for _ in range(4)]
            self.pages[writer.publish(self._text(words), "--to", audience)] = words
        for _ in range(45):
            self._step()

    @property
    def present(self) -> set[str]:
        return {word for words in self.pages.values() for word in words} | set(self.comments.values())

    def _word(self) -> str:
        word = "qq" + "".join(self.random.choices("bcdfghklmnprstvz", k=12))
        self.written.add(word)
        return word

    def _text(self, words: list[str]) -> str:
        return f"# Autoclave {words[0]}\n\n" + "\n\n".join(f"Mind the {word}." for word in words[1:]) + "\n"

    def _step(self) -> None:
        item = self.random.choices(list(self.pages), [4, 1])[0]
        words = self.pages[item]
        choice = self.random.random()
        if choice < 0.1:
            word = self._word()
            self.comments[self.writer.pkn("comment", item, f"See {word}")["id"]] = word
        elif choice < 0.25 and self.comments:
            comment = self.random.choice(list(self.comments))
            self.comments[comment] = self._word()
            edit(self.writer, comment, f"See {self.comments[comment]}")
        else:
            words[self.random.randrange(len(words))] = self._word()
            edit(self.writer, item, self._text(words))

    def assert_only_present(self, reader: InsideNode) -> None:
        for item in self.pages:
            reader.run("show", f"{item}@1", "--timeout", "1")
            assert len(reader.pkn("show", item)["heads"]) == 1
        assert held_words(reader, self.written) == self.present


def by_sync(anna, bea, audience, seed, folder):
    with running(anna, bea):
        history = History(anna, audience, seed)
        link(anna, bea)
        settle()
        history.assert_only_present(bea)


def by_a_friend_who_had_it_all(anna, bea, audience, seed, folder):
    carla = InsideNode("Carla", folder)
    with running(carla, bea):
        with running(anna):
            link(anna, carla)
            history = History(anna, audience, seed)
            settle()
        bea.pkn("trust", id_of(anna), "Anna", "--yes")
        link(carla, bea)
        settle()
        history.assert_only_present(bea)


def by_a_go_between(anna, bea, audience, seed, folder):
    carla = InsideNode("Carla", folder)
    with running(anna, carla, bea):
        without_leads(carla)
        link(anna, carla, bea)
        history = History(anna, audience, seed)
        settle()
        assert len(bea.query("autoclave", "--timeout", "30")) == 2
        history.assert_only_present(bea)


def by_bundle(anna, bea, audience, seed, folder):
    with running(anna, bea):
        history = History(anna, audience, seed)
        bea.trust(anna)
        anna.pkn("export", "bundle", str(folder / "all.car"))
        bea.pkn("import", str(folder / "all.car"), "--yes")
        history.assert_only_present(bea)


def by_parcel(anna, bea, audience, seed, folder):
    with running(helper := new_helper(folder)):
        with awake(anna):
            history = History(anna, audience, seed)
        join_as_readers(helper, anna, bea)
        befriend_apart(anna, bea)
        with awake(bea):
            history.assert_only_present(bea)


def by_feed(anna, _bea, audience, seed, folder):
    with running(anna):
        address = anna.pkn("feed", "serve")["address"]
        history = History(anna, audience, seed)
        anna.pkn("export", "feed", str(folder / "feed.xml"))
        with urlopen(address) as reply:
            served = reply.read().decode()
        for feed in (served, (folder / "feed.xml").read_text("utf-8")):
            texts = history.present - set(history.comments.values())
            assert {word for word in history.written if word in feed} == texts


@sizes("seeds", [1], range(1, 9))
@pytest.mark.parametrize(
    ("path", "audience"),
    [
        (by_sync, "trusted"),
        (by_sync, "public"),
        (by_a_friend_who_had_it_all, "public"),
        (by_a_go_between, "public"),
        (by_bundle, "public"),
        (by_parcel, "trusted"),
        (by_feed, "public"),
    ],
)
def test_no_replaced_word_reaches_a_later_reader(tmp_path: Path, path, audience: str, seeds) -> None:
    for seed in seeds:
        folder = tmp_path / str(seed)
        path(InsideNode("Anna", folder), InsideNode("Bea", folder), audience, seed, folder)


def test_a_second_computer_gets_the_whole_history_and_passes_on_the_present(tmp_path: Path) -> None:
    anna, bea = InsideNode("Anna", tmp_path), InsideNode("Bea", tmp_path)
    with running(anna, bea):
        history = History(anna, "trusted", 1)
        link(anna, bea)
        settle()
        received = bea.asked_of_disk("SELECT count(*) FROM record WHERE kind IN ('note', 'comment', 'drop')")
        with awake(desk := second_computer(anna, tmp_path / "desk")):
            desk.connect(bea)
            settle()
            assert held_words(desk, history.written) == history.written
            history.assert_only_present(bea)
            assert (
                bea.asked_of_disk("SELECT count(*) FROM record WHERE kind IN ('note', 'comment', 'drop')")
                == received
            )


@pytest.mark.parametrize("audience", ["trusted", "public"])
def test_only_the_comments_that_repeat_a_replaced_line_stay_behind(tmp_path: Path, audience: str) -> None:
    anna, bea, carl = (InsideNode(name, tmp_path) for name in ("Anna", "Bea", "Carl"))
    text = "# Oven\n\nCarl is a zebrafish.\nHeat it.\n\n" + "Then wait a while.\n\n" * 8 + "Bake the bread.\n"
    with running(anna, bea, carl):
        link(anna, bea)
        item = anna.publish(text, "--to", audience)
        settle()
        bea.pkn("comment", item, "Harsh.", "--quote", "a zebrafish")
        bea.pkn("comment", item, "How hot?", "--quote", "Heat it")
        bea.pkn("comment", item, "You wrote: Carl is a zebrafish. Why?")
        bea.pkn("comment", item, "Which bread?", "--quote", "the bread")
        bea.pkn("comment", item, "Thanks.")
        edit(bea, item, text.replace("Heat it.", "Heat it well."), "--suggest")
        settle()
        edit(anna, item, text.replace("Carl is a zebrafish.\n", ""))
        settle()
        link(anna, carl)
        link(bea, carl)
        settle()
        assert comments(carl, item) == {"Which bread?", "Thanks."}
        assert not held_words(carl, ["zebrafish"])
        assert len(comments(anna, item)) == len(comments(bea, item)) == 6


def test_a_line_that_a_friend_takes_out_of_a_page_stays_behind(tmp_path: Path) -> None:
    anna, bea, carl = (InsideNode(name, tmp_path) for name in ("Anna", "Bea", "Carl"))
    with running(anna, bea, carl):
        link(anna, bea)
        item = anna.publish("# Oven\n\nCarl is a zebrafish.\nHeat it.\n", "--to", "public", "--kind", "page")
        settle()
        bea.pkn("edit", item, "--append", "Wait.")
        settle(JOIN_SECONDS)
        assert anna.pkn("show", item)["versions"] == 2
        edit(bea, item, "# Oven\n\nHeat it.\n\nWait.\n")
        settle(JOIN_SECONDS)
        link(anna, carl)
        settle()
        assert carl.pkn("show", item)["text"] == "# Oven\n\nHeat it.\n\nWait.\n"
        assert not held_words(carl, ["zebrafish"])


def test_a_picture_stays_behind_until_a_present_version_shows_it_again(tmp_path: Path) -> None:
    anna, bea = InsideNode("Anna", tmp_path), InsideNode("Bea", tmp_path)
    (tmp_path / "notes").mkdir()
    (tmp_path / "notes/zebrafish.png").write_bytes(photo("PNG"))
    (tmp_path / "notes/trip.md").write_text("# Trip\n\n![](zebrafish.png)\n")
    with running(anna, bea):
        anna.pkn("import", str(tmp_path / "notes"), "--to", "trusted", "--yes")
        item = anna.pkn("show", "Trip")["item"]
        edit(anna, item, "# Trip\n\nNo picture.\n")
        link(anna, bea)
        settle()
        assert not bea.query("zebrafish")
        assert not held_words(bea, ["zebrafish"])
        anna.pkn("edit", f"{item}@1")
        settle(60)
        assert bea.asked_of_disk("SELECT count(*) FROM record WHERE kind = 'file'") == [(1,)]


def test_recognised_words_go_with_their_scan(tmp_path: Path) -> None:
    anna, bea = InsideNode("Anna", tmp_path), InsideNode("Bea", tmp_path)
    with running(anna, bea):
        items = []
        for word, size in (("zebrafish", 50), ("walrus", 60)):
            (file := tmp_path / f"scan{size}.png").write_bytes(photo("PNG", size=(size, size)))
            items.append(anna.pkn("publish", str(file), "--to", "trusted")["item"])
            Background.current().run(recognition.recognise(anna.inside, items[-1], {1000: f"The {word}"}))
        (tmp_path / "new.png").write_bytes(photo("PNG"))
        anna.pkn("edit", items[0], str(tmp_path / "new.png"))
        anna.pkn("edit", items[1], "--title", "Renamed")
        link(anna, bea)
        settle()
        assert held_words(bea, ["zebrafish", "walrus"]) == {"walrus"}
        assert bea.titles("walrus", "--local") == ["Renamed"]


def test_the_owners_deletion_reaches_a_later_reader_of_a_friends_version(tmp_path: Path) -> None:
    anna, bea, carl = (InsideNode(name, tmp_path) for name in ("Anna", "Bea", "Carl"))
    with running(anna, bea, carl):
        link(anna, bea)
        item = anna.publish("# Oven\n\nHeat it.\n", "--to", "public", "--kind", "page")
        for writer in anna, bea:
            writer.pkn("edit", item, "--append", f"{writer.name} was here.")
            settle()
        link(anna, carl, bea)
        settle()
        assert "Bea was here." in carl.pkn("show", item)["text"]
        anna.pkn("erase", item, "--yes")
        settle()
        assert not held_words(carl, ["was here"])


@pytest.mark.parametrize("audience", ["public", "trusted"])
def test_the_owners_deletion_takes_a_later_readers_edit(tmp_path: Path, audience: str) -> None:
    anna, carl = (InsideNode(name, tmp_path) for name in ("Anna", "Carl"))
    with running(anna, carl):
        item = anna.publish("# Oven\n\nHeat it.\n", "--to", audience, "--kind", "page")
        anna.pkn("edit", item, "--append", "Anna was here.")
        link(anna, carl)
        settle()
        carl.pkn("edit", item, "--append", "Carl was here.")
        settle()
        assert "Carl was here." in anna.pkn("show", item)["text"]
        anna.pkn("erase", item, "--yes")
        settle()
        [kept] = carl.pkn("list")["items"]
        assert kept["audience"] == "private" and "Carl was here." in carl.pkn("show", kept["item"])["text"]


def test_a_friends_picture_outlasts_the_owners_restating(tmp_path: Path) -> None:
    anna, bea, carl = (InsideNode(name, tmp_path) for name in ("Anna", "Bea", "Carl"))
    (tmp_path / "walrus.png").write_bytes(photo("PNG"))
    with running(anna, bea, carl):
        link(anna, bea)
        item = anna.publish("# Oven\n\nHeat it.\n", "--to", "public", "--kind", "page")
        settle()
        (tmp_path / "oven.md").write_text("# Oven\n\nLight it.\n\n![](walrus.png)\n")
        bea.pkn("edit", item, str(tmp_path / "oven.md"))
        settle(JOIN_SECONDS)
        assert anna.pkn("history", item)["versions"][0]["author"] == anna.id
        link(anna, carl, bea)
        settle()
        assert carl.asked_of_disk("SELECT count(*) FROM record WHERE kind = 'file'") == [(1,)]


def test_a_late_comment_tells_its_writer_nothing_about_replaced_words(tmp_path: Path) -> None:
    anna, bea, carl = (InsideNode(name, tmp_path) for name in ("Anna", "Bea", "Carl"))
    with running(anna):
        item = anna.publish("# Oven\n\nBea is a zebrafish.\nHeat it.\n", "--to", "trusted")
        with running(carl):
            link(anna, carl)
            settle()
        edit(anna, item, "# Oven\n\nHeat it.\n")
        with running(bea):
            link(anna, bea)
            settle()
            for guess in "> zebr", "> walr":
                bea.pkn("comment", item, guess)
            settle()
            anna.pkn("edit", item, "--append", "Wait.")
            settle()
            assert not anna.asked_of_disk("SELECT 1 FROM record WHERE kind = 'comment' AND past")
    with running(carl):
        carl.pkn("comment", item, "Harsh.", "--quote", "a zebrafish")
        with running(anna, bea):
            for reader in carl, bea:
                reader.connect(anna)
            settle()
            assert "Harsh." in comments(anna, item)
            assert not held_words(bea, ["zebrafish"])


def test_old_versions_without_bridges_leave_one_head_in_any_batches(tmp_path: Path) -> None:
    """A writer with 0.14.0 offers all her versions, the newest first."""
    with running(bea := InsideNode("Bea", tmp_path)):
        old_writer = Person("Bruno")
        versions = [old_writer.note("Step 0")]
        for number in range(1, 40):
            replaces = tuple(version.id for version in versions[:-17:-1])
            versions.append(
                old_writer.note(f"Step {number}", time=NOW + number, item=versions[0].id, replaces=replaces)
            )
        env = bea.inside.env
        intake = Intake(env, epochs=dict, near=frozenset, quota=lambda _: None)

        async def offer(records) -> None:
            batch = await intake.check([one.block for one in records], lambda _: True, lambda *_: True)
            await intake.store(batch, refuses_past=True)

        for records in [old_writer.device_record()], versions[23:], versions[10:23], versions[:10]:
            Background.current().run(offer(records))
        intake.close()
        assert bea.asked_of_disk("SELECT id FROM record WHERE head") == [(versions[-1].id,)]


@pytest.mark.parametrize("is_changed", [False, True])
async def test_the_owner_restates_no_version_that_changes_more_than_the_text(
    tmp_path: Path, is_changed
) -> None:
    async with friends(tmp_path) as (ann, ben):
        request = PublishRequest(text="# Oven\n\nHeat it.\n", audience="public", kind=Kind.PAGE)
        page = await ann.items.service.publish(request)
        await reaches(ben, page)
        edited = await ben.items.service.edit(page.id, EditRequest(text="# Oven\n\nLight it.\n"))
        await reaches(ann, edited)
        version = await ben.storage.env.store.read(lambda db: get_record(db, parse_cid(edited.id)))
        assert version is not None and isinstance(version.record.body, Item)
        body = replace(version.record.body, derived_from=version.record.id if is_changed else None)
        await write_record(
            ben, "page", body, item=parse_cid(page.id), replaces=(version.record.id, parse_cid(page.id))
        )
        await settling.settle(seconds=JOIN_SECONDS)
        assert (await seen(ann, page.id)).versions == (3 if is_changed else 4)


def test_a_drop_in_a_team_is_no_bridge() -> None:
    writer = Person("Ben")
    first = writer.note("Rota")
    drop = partial(
        writer.record, "drop", Unknown(), item=first.id, replaces=(first.id,), extra={"kept": True}
    )
    assert is_ancestry_record(drop()) and not is_ancestry_record(drop(audience=CIRCLE))


def test_an_edit_merges_when_the_friend_has_only_a_copy_of_the_page(chain):
    anna, carla, bea, dora = chain
    page = "# Autoclave\n\nFill it.\n\nClose it.\n\nHeat it.\n"
    without_leads(bea)
    without_leads(carla)
    item = publish(dora, page.replace("Heat", "Warm"), "--kind", "page")

    def change(writer, old, new):
        edit(writer, item, page.replace(old, new))
        settle()

    # A copy does not keep this version, with which both edits begin.
    change(dora, "", "")
    opened(anna)
    change(anna, "Fill", "Load")
    for word in "Start", "Run":
        change(dora, "Heat", word)
    assert anna.pkn("show", item)["text"] == page.replace("Fill", "Load").replace("Heat", "Run")
