"""An upgrade makes no imported file look changed."""

import pytest

from tests.support import documents
from tests.support.harness import running
from tests.support.inside_node import InsideNode
from tests.support.photos import photo
from tests.support.released import NEWEST_RELEASE, ReleasedNode

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("imports_for_friends")]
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


@pytest.mark.parametrize("release", ["0.13.0", NEWEST_RELEASE])
def test_a_folder_that_a_release_imported_stays_as_it_is(tmp_path, release):
    folder = tmp_path / "notes"
    folder.mkdir()
    for name, data in FILES.items():
        (folder / name).write_bytes(data)
    with running(before := ReleasedNode("Anna", tmp_path, release)):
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


def test_another_conversion_brings_back_no_trashed_page_and_no_hidden_words(tmp_path):
    folder = tmp_path / "wiki"
    folder.mkdir()
    comment = {
        "word/_rels/document.xml.rels": documents.related("comments", "comments.xml"),
        "word/comments.xml": documents.xml(documents.paragraph("Check the sum.")),
    }
    (folder / "offer.docx").write_bytes(documents.docx("Pay the cleaner.", comment))
    (folder / "news.html").write_text('<title>News</title><p>Shown.</p><p style="mso-hide:all">Unseen.</p>')
    import_words = ("import", str(folder), "--to", "eng", "--kind", "page", "--yes")

    def pages(node):
        return {item["title"]: item["id"] for item in node.pkn("list", "--kind", "page")["items"]}

    with running(before := ReleasedNode("Anna", tmp_path, "0.13.0")):
        before.pkn("team", "new", "eng")
        before.pkn(*import_words)
        [offer] = (page for title, page in pages(before).items() if title != "News")
        before.pkn("trash", "add", offer)
        kept_pages = pages(before)
    with running(anna := InsideNode("Anna", tmp_path)):
        anna.pkn(*import_words)
        assert pages(anna) == kept_pages
