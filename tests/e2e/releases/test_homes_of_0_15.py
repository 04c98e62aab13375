"""The homes, backups, vectors, bundle and mailbox that release 0.15.0 wrote still work.

`homes/schema-108.tar.gz` and `homes/schema-108.backup` have them. Anna has renamed a tag of "Bread" and her
team with Ben, and "Jam" is in her trash. She has shared `pond.jpg` without its camera data.

`homes/mailbox-108.tar.gz` has another Anna and Ben, who are friends and the team `works`. Her edit of "Rota"
waits in the mailbox `drive`, and he can get "Jam" from the bundle `anna.car`.

`homes/vectors-108.tar.gz` and `homes/vectors-108.backup` have Vera's six short notes and the long
"The cottage", all embedded by the model `english`. She has `recognise` on, and no recording.

The keys belong to nobody.
"""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.support.harness import AnyNode, Node, running, wait_for
from tests.support.helpers import awake
from tests.support.homes import HOMES, VERAS_WORDS, unpack
from tests.support.inside_node import InsideNode, settle
from tests.support.photos import MAKER

WRITTEN_MS = 1_799_442_705_000
WORDS = (
    "wash stamp curious memory burst protect gospel forest smart tail hood solution"
    " scrap motion addict rocket company coast absent throw club rookie miracle slow"
)
AUDIENCES = {"Diary": "private", "Bread": "trusted", "Pond": "trusted", "Rota": "yard"}
MAILBOX_WRITTEN_MS = 1_799_504_146_000
TURN_SECONDS = 45
FOUND_BY_MEANING = {"toothache": "Dentist", "baking bread": "Sourdough", "garbage disposal": "The cottage"}
"""No word of these searches is in Vera's notes."""

pytestmark = pytest.mark.slow


def on_that_day(name: str, folder: Path, written_ms: int = WRITTEN_MS) -> InsideNode:
    node = InsideNode(name, folder)
    node.home.chmod(0o700)
    node.inside.offset = written_ms - node.inside.now()
    return node


def photo_of(node: AnyNode, folder: Path) -> bytes:
    file = folder / f"{node.name}.jpg"
    node.pkn("get", "Pond", "-o", str(file))
    return file.read_bytes()


def assert_has_all_of_annas(node: AnyNode, folder: Path) -> None:
    assert node.pkn("verify")["bad"] == []
    assert {item["title"]: item["audience"] for item in node.pkn("list")["items"]} == AUDIENCES
    assert node.titles("swifts") == ["Diary"]
    assert node.titles("fifty", "tag:oven") == ["Bread"]
    assert "forty" in node.pkn("show", "Bread@1")["text"]
    assert "Mine needed an hour." in node.run("show", "Bread").stdout
    assert photo_of(node, folder) == (folder / "pond.jpg").read_bytes()
    node.pkn("trash", "restore", "Jam", "--yes")
    assert node.titles("quinces") == ["Jam"]


def test_the_homes_open_whole_and_their_team_goes_on(tmp_path: Path) -> None:
    unpack("schema-108", tmp_path)
    anna, ben = on_that_day("Anna", tmp_path), on_that_day("Ben", tmp_path)
    with awake(anna, ben):
        assert_has_all_of_annas(anna, tmp_path)
        ben.connect(anna)
        ben.pkn("edit", "Rota", "-", text="# Rota\n\nBen sweeps on Tuesday.\n")
        anna.publish("# Seeds\n\nOrder parsnips.\n", "--to", "works")
        settle()
        assert anna.titles("Tuesday") == ["Rota"]
        assert ben.titles("parsnips") == ["Seeds"]
        assert MAKER.encode() not in photo_of(ben, tmp_path)


def test_the_backup_is_restored_whole(tmp_path: Path) -> None:
    unpack("schema-108", tmp_path)
    folder = tmp_path / "new"
    folder.mkdir()
    assert Node("Anna", folder).pkn("restore", str(HOMES / "schema-108.backup"), text=WORDS)["lacking"] == []
    with awake(anna := on_that_day("Anna", folder)):
        assert_has_all_of_annas(anna, tmp_path)


@pytest.fixture
def ben(tmp_path: Path) -> InsideNode:
    unpack("mailbox-108", tmp_path)
    node = on_that_day("Ben", tmp_path, MAILBOX_WRITTEN_MS)
    with closing(sqlite3.connect(node.home / "pkn.db")) as db, db:
        db.execute("UPDATE mailbox SET address = ?", (str(tmp_path / "drive"),))
    return node


def test_the_mailbox_brings_the_waiting_edit(ben: InsideNode) -> None:
    with running(ben):
        settle(TURN_SECONDS)
        assert "Tuesday" in ben.pkn("show", "Rota")["text"]
        assert ben.pkn("verify")["bad"] == []


def test_the_bundle_opens_for_a_friend(ben: InsideNode, tmp_path: Path) -> None:
    with awake(ben):
        assert ben.titles("quinces") == []
        ben.pkn("import", str(tmp_path / "anna.car"))
        settle()
        assert "quinces" in ben.pkn("show", "Jam")["text"]


def stored_vectors(node: Node) -> list[tuple[int, int, bytes]]:
    """A text that is embedded again gets a new `seq`, even if its vectors are the same."""
    return node.asked_of_disk("SELECT seq, doc, vectors FROM embedding ORDER BY seq")


@pytest.mark.needs("model")
@pytest.mark.parametrize("source", ["home", "backup"])
def test_stored_vectors_find_by_meaning_and_nothing_is_embedded_again(tmp_path: Path, source: str) -> None:
    unpack("vectors-108", tmp_path)
    vera = Node("Vera", tmp_path)
    vera.home.chmod(0o700)
    written = stored_vectors(vera)
    assert len(written) == 7
    if source == "backup":
        (tmp_path / "new").mkdir()
        vera = Node("Vera", tmp_path / "new")
        assert vera.pkn("restore", str(HOMES / "vectors-108.backup"), text=VERAS_WORDS)["lacking"] == []

    def is_ready() -> bool:
        state = vera.pkn("status")["meaning"]
        return bool(state["ready"]) and state["done"] == state["total"] == len(written)

    def finds_by_meaning() -> bool:
        return all(vera.titles(*words.split())[:1] == [title] for words, title in FOUND_BY_MEANING.items())

    with running(vera):
        wait_for("the model", is_ready, seconds=120)
        assert vera.pkn("verify")["bad"] == []
        wait_for("the hits by meaning", finds_by_meaning)
        # She has agreed to one model only.
        assert vera.pkn("status")["meaning"]["lacks_reranker"]
        assert not (vera.home / "models" / "reranker").exists()
        vera.pkn("config", "set", "meaning", "english")
        question = "When do I see the dentist?"
        wait_for("the reranker", lambda: vera.pkn("query", question)["reranked"], seconds=120)
    assert stored_vectors(vera) == written
