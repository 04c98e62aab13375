"""The readers that a folder's new files get, after the user has narrowed or widened it or a part of it."""

from contextlib import closing
from itertools import product
from pathlib import Path
from typing import Any

import pytest

from pkn_protocol.control.work import ImportRequest
from pknd.importing.scan import ImportScan
from pknd.items.links.file_names import FileNameIndex
from pknd.items.sources.folder_choices import FolderChoice, FolderChoices, remember_choice
from pknd.storage.store.sources.folders import FollowedFolder, follow_folder
from tests.readers.cast import AUDIENCES, name_of, wrong_cells
from tests.support.empty_store import new_database

NOTES = Path("/notes")
DIARY = NOTES / "diary"


@pytest.fixture(scope="module")
def empty_db(tmp_path_factory):
    with closing(new_database(tmp_path_factory.mktemp("folders") / "pkn.db")) as db:
        yield db


@pytest.fixture
def db(empty_db):
    empty_db.execute("BEGIN")
    yield empty_db
    empty_db.execute("ROLLBACK")


def choices_of(db, *choices: FolderChoice) -> FolderChoices:
    all_choices = FolderChoices(db)
    for choice in choices:
        all_choices.add(choice, is_lasting=False)
    return all_choices


def readers_in_diary(db, *choices: FolderChoice) -> str | None:
    choice = choices_of(db, *choices).find(DIARY / "2026")
    return choice and choice.audience


def test_after_a_later_choice_for_a_folder_its_subfolder_gets_the_narrower_audience(db):
    # The row was chosen for the subfolder, and later the column for the whole folder.
    table = """
                   private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted    public
        private    private  private  private  private    private  private  private  private    private
        Ben        private  Ben      private  private    private  private  private  Ben        Ben
        Dora       private  private  Dora     private    private  private  private  Dora       Dora
        Ben+Carla  private  private  private  Ben+Carla  private  private  private  Ben+Carla  Ben+Carla
        Ben+Eve    private  private  private  private    Ben+Eve  private  private  Ben+Eve    Ben+Eve
        staff      private  private  private  private    private  staff    private  staff      staff
        board      private  private  private  private    private  private  board    board      board
        trusted    private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted    trusted
        public     private  Ben      Dora     Ben+Carla  Ben+Eve  staff    board    trusted    public
    """

    def find(inner, outer):
        return readers_in_diary(db, FolderChoice(DIARY, inner, 1), FolderChoice(NOTES, outer, 2))

    assert wrong_cells(table, find) == []


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("diary private, year public, notes private", "private"),
        ("diary Ben, year public, notes staff", "staff"),
        ("year public, diary Ben, notes staff", "private"),
        ("year public, diary private, notes public", "private"),
        ("year public, notes private, diary trusted", "trusted"),
        ("notes private, diary private, year public", "public"),
    ],
)
def test_choices_on_three_levels(db, steps, expected):
    folders = {"notes": NOTES, "diary": DIARY, "year": DIARY / "2026"}
    choices = [
        FolderChoice(folders[folder], AUDIENCES[audience], time)
        for time, (folder, audience) in enumerate(map(str.split, steps.split(", ")))
    ]
    assert name_of(readers_in_diary(db, *choices)) == expected


@pytest.mark.parametrize("time", [1, 2], ids=["at once", "later"])
def test_a_choice_for_a_subfolder_counts_there_and_nowhere_else(db, time):
    for outer, inner in product(AUDIENCES.values(), repeat=2):
        whole, part = FolderChoice(NOTES, outer, 1), FolderChoice(DIARY, inner, time)
        choices = choices_of(db, whole, part)
        assert [choices.find(folder) for folder in (DIARY, NOTES / "beds", NOTES.parent)] == [
            part,
            whole,
            None,
        ]


@pytest.mark.parametrize(
    ("inner", "outer", "folder"),
    [("public", "trusted", NOTES), ("trusted", "trusted", DIARY), ("trusted", "public", DIARY)],
)
def test_a_subfolders_choice_is_replaced_only_by_a_narrower_one(db, inner, outer, folder):
    choice = choices_of(db, FolderChoice(DIARY, inner, 1), FolderChoice(NOTES, outer, 2)).find(DIARY)
    assert choice and choice.folder == folder


def test_a_folder_keeps_its_choice_when_it_is_renamed(db, tmp_path):
    old, new = tmp_path / "old", tmp_path / "new"
    old.mkdir()
    remember_choice(db, FolderChoice(old, "private", 1))
    assert FolderChoices(db).find_by_inode(old) is None
    old.rename(new)
    assert FolderChoices(db).find_by_inode(new) == FolderChoice(new, "private", 1)


# The earlier choice, the readers with which the folder is followed, the request, and the new choice
REQUESTS: dict[str, Any] = {
    "a person's answer": (None, None, {"choice": "public"}, "public"),
    "a script's readers": (None, None, {"audience": "trusted"}, "trusted"),
    "a script's private import": (None, None, {"audience": "private"}, "private"),
    "a script's fewer readers": ("public", None, {"audience": "trusted"}, "trusted"),
    "a script's same readers": ("trusted", None, {"audience": "trusted"}, None),
    "a script's further readers": ("private", None, {"audience": "trusted"}, None),
    "those with a yes": ("private", None, {"audience": "trusted", "widen": True}, "trusted"),
    "a script's yes to everybody": ("private", None, {"audience": "public", "widen": True}, "public"),
    "a script without readers": ("public", None, {}, None),
    "further readers of a followed folder": (None, "private", {"choice": "trusted"}, None),
    "fewer readers of a followed folder": (None, "public", {"choice": "trusted"}, "trusted"),
}


@pytest.mark.parametrize("case", REQUESTS)
def test_an_import_chooses_for_later_files(db, case):
    earlier, followed, fields, expected = REQUESTS[case]
    if followed:
        follow_folder(db, FollowedFolder(NOTES, followed, "trusted", 1), [])
    choices = choices_of(db, *([FolderChoice(NOTES, earlier, 1)] if earlier else []))
    choices.add_request(ImportRequest((str(NOTES),), **fields), [NOTES], 2, is_followed=False)
    assert choices.new == ([FolderChoice(NOTES, expected, 2)] if expected else [])


@pytest.mark.parametrize(("requested", "expected"), [("private", "private"), ("trusted", "trusted")])
def test_an_import_of_a_folder_for_fewer_readers_also_ends_a_subfolders_choice(db, requested, expected):
    choices = choices_of(db, FolderChoice(DIARY, "public", 1))
    choices.add_request(ImportRequest((str(NOTES),), requested), [NOTES], 2, is_followed=False)
    choice = choices.find(DIARY)
    assert choice and choice.audience == expected


def readers_of_new_file(db, chosen, requested, *, named=NOTES, keeps_audience=False):
    scan = ImportScan(requested, "trusted", FileNameIndex(), named_paths=frozenset({named}))
    scan.keeps_audience = keeps_audience
    scan.choices = choices_of(db, FolderChoice(DIARY, chosen, 1))
    return scan.usual_audience(DIARY / "monday.md")


def test_an_import_of_the_whole_folder_gives_a_subfolder_the_narrower_audience(db):
    for chosen, requested in product(AUDIENCES.values(), repeat=2):
        later_choice = readers_in_diary(db, FolderChoice(DIARY, chosen, 1), FolderChoice(NOTES, requested, 2))
        assert readers_of_new_file(db, chosen, requested) == later_choice


@pytest.mark.parametrize(
    ("requested", "facts", "expected"),
    [
        (None, {}, "staff"),
        ("public", {"named": DIARY}, "public"),
        ("public", {"named": DIARY / "monday.md"}, "public"),
        ("private", {"keeps_audience": True}, "staff"),
        ("private", {"keeps_audience": True, "named": DIARY / "2026"}, "private"),
    ],
    ids=["no request", "the subfolder", "the file", "a followed folder", "a followed folder within"],
)
def test_a_subfolders_choice_yields_to_a_request_that_names_it(db, requested, facts, expected):
    assert name_of(readers_of_new_file(db, AUDIENCES["staff"], requested, **facts)) == expected


def test_a_new_file_outside_of_all_choices_gets_the_requested_readers_or_the_default():
    for requested, expected in (("public", "public"), (None, "trusted")):
        assert ImportScan(requested, "trusted", FileNameIndex()).usual_audience(NOTES / "leek.md") == expected
