"""Ignore rules match as people mean them, on every system."""

from pathlib import Path
from unicodedata import normalize

import pytest

from pkn_protocol.control.folders import FollowRequest
from pknd.formats.capture.files.folder import walk
from tests.support.folders import KALE, imported, write
from tests.support.inside import Inside, until_so

pytestmark = pytest.mark.usefixtures("imports_for_friends")

FINDERS = normalize("NFD", "Persönlich")


def taken(*roots: Path) -> list[str]:
    return [file.path.name for file in walk(roots) if not (file.skip_reason or file.problem)]


@pytest.mark.parametrize(
    ("rules", "name"),
    [
        ("Persönlich/", f"{FINDERS}/a.md"),
        (FINDERS, "PERSÖNLICH/a.md"),
        ("Pers?nlich", f"{FINDERS}/a.md"),
        ("Persönlich".encode("cp1252"), "Persönlich/a.md"),
        ("\ufeffdiary".encode("utf-16-be"), "diary/a.md"),
        ("*.pdf", "A.PDF"),
        ("HR\\Salaries", "hr/salaries/a.md"),
        (".\\HR\\\r\n", "HR/a.md"),
        ("HR\\*.md", "HR/a.md"),
        ("\\#a.md", "#A.md"),
        ("a\\[1\\].md", "a[1].md"),
        # No other reading includes what the literal one leaves out.
        ("a*\n!A.md", "a.md"),
        ("a*\n!HR\\a.md", "HR/a.md"),
        ("P*\n!Persönlich", f"{FINDERS}/a.md"),
        ("!Node_Modules", "node_modules/a.md"),
        ("", "Photos.photoslibrary/originals/a.jpg"),
        ("", "Letter.pages/preview.jpg"),
    ],
)
def test_a_file_stays_out(tmp_path: Path, rules: str | bytes, name: str) -> None:
    assert taken(write(tmp_path, {".pknignore": rules, name: "", "kale.md": ""})) == ["kale.md"]


@pytest.mark.parametrize("name", ["Acme.App/docs/a.md", "03.Workflow/a.docx", "2.Band/a.pdf"])
def test_an_ordinary_folder_with_the_ending_of_a_package_is_taken(tmp_path: Path, name: str) -> None:
    assert taken(write(tmp_path, {name: "", "Mail.app/Contents/Info.plist": ""})) == [Path(name).name]


def test_exceptions_and_named_folders_are_taken(tmp_path: Path) -> None:
    names = ("HR/open.md", "HR/pay.md", "Old/a.md", "Old/a.log", "A.rtfd/b.rtf", "example.app/c.md")
    write(
        tmp_path,
        {".pknignore": "HR\\*\n!HR\\open.md", ".gitignore": "old/\n*.log"} | dict.fromkeys(names, ""),
    )
    assert taken(tmp_path) == taken(*sorted(tmp_path.glob("[!.]*"), key=str)) == ["open.md", "c.md"]
    assert taken(tmp_path / "Old") == ["a.md"]
    assert taken(tmp_path / "A.rtfd") == ["b.rtf"]
    assert taken(tmp_path / "A.rtfd", tmp_path / "HR") == ["b.rtf", "open.md"]


async def test_titles_and_a_sites_exclusions_match_in_either_form(tmp_path: Path) -> None:
    files = {"mkdocs.yml": "exclude_docs: |\n  !\n  persönlich.md", f"docs/{FINDERS}.md": "Words."}
    async with (ann := Inside("Ann", tmp_path)).running() as daemon:
        await imported(ann, write(tmp_path / "site", files), pages=True)
        for title in ("Persönlich", FINDERS.lower()):
            assert (await daemon.items.service.show(title, fetch=False, timeout_s=0)).audience == "private"


@pytest.mark.slow
async def test_files_that_were_ignored_before_their_folder_was_followed_wait(tmp_path: Path) -> None:
    folder = write(tmp_path / "notes", {"Pay/a.md": "A", "B.md": "B", "kale.md": KALE})
    async with (ann := Inside("Ann", tmp_path)).running() as daemon:
        folders = daemon.import_export.folders

        async def list_asked() -> list[str]:
            [state] = (await folders.list_folders()).folders
            return [Path(file.path).name for file in state.gone]

        await imported(ann, folder)
        write(folder, {".gitignore": "pay/", ".pknignore": "b.md"})
        async for _ in folders.follow(FollowRequest(str(folder), rest_s=0)):
            pass
        await until_so("the question", list_asked, ["B.md", "a.md"])
