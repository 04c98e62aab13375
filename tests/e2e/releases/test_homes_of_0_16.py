"""The homes and the backup that release 0.16.0 wrote still work.

`homes/schema-113.tar.gz` has the friends Anna and Ben, and `homes/schema-113.backup` is hers. Their team
`yard` has the page "Rota". Ben has commented on "Jam" and "Bread". She trashed both, and restored "Bread".
She follows the folder `notes` for her friends. There swifts.md says `audience: public`, and she has marked
salary.md private after Ben got it, so its shared item is in her trash. The keys belong to nobody.
"""

from pathlib import Path

import pytest

from tests.support.harness import AnyNode, Node, wait_for
from tests.support.helpers import awake
from tests.support.homes import HOMES, relocate_notes, unpack
from tests.support.inside_node import InsideNode, settle

WRITTEN_MS = 1_799_548_855_000
WORDS = (
    "curve sustain brief derive opera people bid man sword jungle next coast"
    " bullet turtle siege twice sad hotel virus load around tip rebel universe"
)
JAM = "bafyreifyz6ajnxvf2bcqeep5j7mgwbelc2ao5ukvkopbkp3yj5smqszwfu"
BREAD = "bafyreiahzsj74zyljqouryg7itfpxjn6bvgz4i6a6kxcawewlq3vpljeoq"
SHARED_SALARY = "bafyreigvu3hmhicagckmzza5fqtcsrtm434lchcxiqb5opdbtntbztlap4"
AUDIENCES = {"Bread": "trusted", "Kiln": "trusted", "Swifts": "trusted", "Salary": "private", "Rota": "yard"}

pytestmark = pytest.mark.slow


def on_that_day(name: str, folder: Path, notes: Path) -> InsideNode:
    node = InsideNode(name, folder)
    node.home.chmod(0o700)
    node.inside.offset = WRITTEN_MS - node.inside.now()
    relocate_notes(node.home, notes)
    return node


def assert_shows(node: AnyNode, word: str, item: str, comment: str) -> None:
    assert [hit["item"] for hit in node.query(word)] == [item]
    assert comment in node.run("show", item).stdout


def assert_has_all_of_annas(node: AnyNode) -> None:
    assert node.pkn("verify")["bad"] == []
    listed = [(item["title"], item["audience"]) for item in node.pkn("list")["items"]]
    assert sorted(listed) == sorted(AUDIENCES.items())
    assert node.titles("resign") == ["Salary"]
    assert_shows(node, "fifty", BREAD, "Mine needed an hour.")
    assert {item["item"] for item in node.pkn("trash", "list")["items"]} == {JAM, SHARED_SALARY}
    node.pkn("trash", "restore", "Jam", "--yes")
    assert_shows(node, "quinces", JAM, "Add a lemon.")


@pytest.fixture
def people(tmp_path: Path) -> list[InsideNode]:
    unpack("schema-113", tmp_path)
    return [on_that_day(name, tmp_path, tmp_path / "notes") for name in ("Anna", "Ben")]


def test_a_trashed_note_is_hidden_until_it_returns_as_the_same_item(people: list[InsideNode]) -> None:
    anna, ben = people
    with awake(anna, ben):
        ben.connect(anna)
        settle()
        assert ben.titles("quinces") == []
        assert "no longer shared" in ben.run("show", JAM).stderr
        assert_shows(ben, "fifty", BREAD, "Mine needed an hour.")

        assert_has_all_of_annas(anna)
        ben.pkn("edit", "Rota", "-", text="# Rota\n\nBen sweeps on Tuesday.\n")
        settle()
        assert_shows(ben, "quinces", JAM, "Add a lemon.")
        assert anna.titles("Tuesday") == ["Rota"]
        assert ben.pkn("verify")["bad"] == []


def test_the_folder_is_still_followed_and_its_marked_file_stays_private(
    people: list[InsideNode], tmp_path: Path
) -> None:
    anna, ben = people
    for name in ("salary.md", "kiln.md"):
        with (tmp_path / "notes" / name).open("a") as file:
            file.write("\nWait until Easter.\n")
    with awake(anna, ben):
        ben.connect(anna)
        wait_for("both changes", lambda: sorted(anna.titles("Easter")) == ["Kiln", "Salary"])
        settle()
        assert ben.titles("Easter") == ["Kiln"]
        assert ben.titles("Salary") == []
        assert "no longer shared" in ben.run("show", SHARED_SALARY).stderr


def test_the_backup_is_restored_whole(tmp_path: Path) -> None:
    unpack("schema-113", tmp_path)
    folder = tmp_path / "new"
    folder.mkdir()
    assert Node("Anna", folder).pkn("restore", str(HOMES / "schema-113.backup"), text=WORDS)["lacking"] == []
    with awake(anna := on_that_day("Anna", folder, tmp_path / "notes")):
        assert_has_all_of_annas(anna)
