"""The homes and the backup that release 0.15.0 wrote still work.

`homes/schema-108.tar.gz` and `homes/schema-108.backup` have them. Anna has renamed a tag of "Bread" and her
team with Ben, and "Jam" is in her trash. She has shared `pond.jpg` without its camera data.
The keys belong to nobody.
"""

from pathlib import Path

import pytest

from tests.support.harness import AnyNode, Node
from tests.support.helpers import awake
from tests.support.homes import HOMES, unpack
from tests.support.inside_node import InsideNode, settle
from tests.support.photos import MAKER

WRITTEN_MS = 1_799_442_705_000
WORDS = (
    "wash stamp curious memory burst protect gospel forest smart tail hood solution"
    " scrap motion addict rocket company coast absent throw club rookie miracle slow"
)
AUDIENCES = {"Diary": "private", "Bread": "trusted", "Pond": "trusted", "Rota": "yard"}

pytestmark = pytest.mark.slow


def on_that_day(name: str, folder: Path) -> InsideNode:
    node = InsideNode(name, folder)
    node.home.chmod(0o700)
    node.inside.offset = WRITTEN_MS - node.inside.now()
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
