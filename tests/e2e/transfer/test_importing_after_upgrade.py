"""An upgrade makes no imported file look changed."""

import pytest

from tests.support import documents
from tests.support.harness import running
from tests.support.inside_node import InsideNode
from tests.support.photos import photo
from tests.support.released import NEWEST_RELEASE, ReleasedNode

pytestmark = pytest.mark.slow
FILES = {
    "kiln.md": b"---\ntags: [pottery]\n---\n# Kiln\n\nPress the red button.\n",
    "yard.md": b"# Yard\n\nSweep it.\n",
    "glaze.md": b"# Glaze\n\nSee [the kiln](kiln.md).\n\n![](barn.png)\n",
    "plain.txt": "Grüße aus der Werkstatt.\r\n".encode("cp1252"),
    "stock.csv": b"part,count\nbolt,3\n",
    "offer.docx": documents.docx("Pay the cleaner."),
    "talk.pptx": documents.pptx("Clay"),
    "costs.xlsx": documents.xlsx("Rent"),
    "barn.png": photo("PNG"),
}


def test_a_folder_that_the_newest_release_imported_stays_as_it_is(tmp_path):
    folder = tmp_path / "notes"
    folder.mkdir()
    for name, data in FILES.items():
        (folder / name).write_bytes(data)
    with running(before := ReleasedNode("Anna", tmp_path, NEWEST_RELEASE)):
        before.pkn("import", str(folder), "--yes")
        before.pkn("edit", "Kiln", "--append", "Then wait.")
        before.pkn("retract", "Yard", "--yes")
        versions = {item["id"] for item in before.pkn("list")["items"]}
    # With their old times, the files would not be read at all.
    for path in folder.iterdir():
        path.touch()
    with running(anna := InsideNode("Anna", tmp_path)):
        anna.pkn("import", str(folder), "--yes")
        assert {item["id"] for item in anna.pkn("list")["items"]} == versions
        assert "Then wait." in anna.pkn("show", "Kiln")["text"]
