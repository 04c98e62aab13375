"""Documents between two people: a friend finds them by any word, and reads their text."""

import json
import random
import string
from pathlib import Path

import pytest

from tests.support.documents import DATED, MAKERS, docx, handbook
from tests.support.harness import running, trust_each_other, wait_for
from tests.support.homes import unpack
from tests.support.inside_node import InsideNode, settle
from tests.support.media_files import pdf
from tests.support.released import ReleasedNode

pytestmark = pytest.mark.usefixtures("imports_for_friends")

_REST_SECONDS = 60
"""The background reader rests as long as a file took, which on a busy machine is seconds."""


@pytest.mark.slow
def test_a_friend_finds_and_reads_documents(tmp_path: Path) -> None:
    folder, chance = tmp_path / "papers", random.Random(1)
    folder.mkdir()
    for suffix, make in MAKERS.items():
        (folder / f"plan{suffix}").write_bytes(make(f"The wheelbarrow is lent, says the {suffix}"))
    words = ["".join(chance.choices(string.ascii_lowercase, k=9)) for _ in range(3000)]
    long = docx(" ".join([*words, *words, "quince", "jelly"]), {"word/film": chance.randbytes(2**21)})
    (folder / "almanac.docx").write_bytes(long)
    (folder / "diary.md").write_text("# Diary\n" + " ".join([*words * 3, "medlar"]))
    (folder / "scan.pdf").write_bytes(pdf(""))
    (folder / "old.doc").write_bytes(b"\xd0\xcf\x11\xe0" + bytes(600))
    anna, bruno = InsideNode("Anna", tmp_path), InsideNode("Bruno", tmp_path)
    with running(anna, bruno):
        anna.connect(bruno)
        trust_each_other(anna, bruno)
        told = anna.run("import", str(folder), "--allow-secrets", "--yes").stderr
        scan = "scan.pdf: its words are not searched: it has only pictures"
        assert "2 files gave no text" in told and scan in told and "no reader for its format" in told
        settle(_REST_SECONDS)
        assert len(bruno.titles("wheelbarrow", "--limit", "20")) == len(MAKERS)
        assert bruno.titles("quince", "--local") == ["Garden"]
        assert bruno.titles("medlar", "--local") == ["Diary"]
        assert bruno.titles("almanac", "--local") == ["Garden"]
        assert bruno.titles('"jelly quince"', "--local") == []
        [hit] = bruno.pkn("query", '"quince jelly"')["hits"]
        assert "quince jelly" in bruno.run("show", hit["id"]).stdout
        assert bruno.pkn("show", hit["id"])["dated"] == DATED
        anna.pkn("edit", hit["id"], "--title", "Jams")
        settle(_REST_SECONDS)
        assert bruno.titles("quince", "--local") == ["Jams"]
        (tmp_path / "cut.docx").write_bytes(long[:999])
        assert "it is damaged" in anna.run("publish", str(tmp_path / "cut.docx")).stderr


@pytest.mark.slow
@pytest.mark.needs("posix")
def test_documents_of_a_released_home_are_read_again(tmp_path: Path) -> None:
    """Release 0.2.0 imported one document of each format into this home, for trusted people."""
    unpack("documents-20", tmp_path)
    (tmp_path / "anna").chmod(0o700)
    anna, bruno = InsideNode("Anna", tmp_path), InsideNode("Bruno", tmp_path)
    with running(anna, bruno):
        anna.connect(bruno)
        trust_each_other(anna, bruno)
        query = ("Gewächshaus", "--local", "--limit", "20")
        settle(_REST_SECONDS)
        assert len(anna.titles(*query)) == len(bruno.titles(*query)) == 11


@pytest.mark.slow
@pytest.mark.needs("release")
def test_the_reasons_for_missing_text_outlast_an_upgrade(tmp_path: Path) -> None:
    def told(node: InsideNode | ReleasedNode) -> tuple[list[str], list[str]]:
        checks = json.loads(node.run("doctor", "--json").stdout)["checks"]
        alerts = [check["found"] for check in checks if check["check"] == "missing-text"]
        return sorted(alerts), [node.pkn("show", item)["missing_text"] for item in items]

    files = {"scan.pdf": pdf(""), "cut.docx": docx("Jam")[:99]}
    with running(old := ReleasedNode("Anna", tmp_path, "0.5.0")):
        for name, data in files.items():
            (tmp_path / name).write_bytes(data)
        items = [old.pkn("publish", str(tmp_path / name))["item"] for name in files]
        before = told(old)
    with running(anna := InsideNode("Anna", tmp_path)):
        assert told(anna) == before and len(before[0]) == len(files)


@pytest.mark.long
def test_hidden_parts_are_told_before_and_a_page_stands_for_its_original(tmp_path: Path) -> None:
    (folder := tmp_path / "papers").mkdir()
    (folder / "rules.docx").write_bytes(handbook("End", b""))
    (tmp_path / "shed.html").write_text(
        '<p>Rake<span style="DISPLAY:none">qqa<span>qqb</span></b>qqc</span> <a title="is hidden">hoe</a>'
        "<ul><li hidden>qqd<ul><li>qqe</ul><li>spade<li hidden>qqf</ul><input hidden>fork"
    )
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        asked = ("import", str(folder), "--to", "public", "--kind", "page", "--allow-secrets")
        assert "still holds hidden text" in str(anna.pkn(*asked, "--dry-run"))
        anna.pkn(*asked, "--yes")
        assert [hit["kind"] for hit in anna.pkn("query", "sweep", "--local")["hits"]] == ["page"]
        item = anna.pkn("publish", str(tmp_path / "shed.html"), "--allow-secrets")["id"]
        assert anna.pkn("show", item)["excerpt"].split() == ["Rake", "hoe", "spade", "fork"]
        assert anna.titles("spade", "--local") and not anna.titles("qqa", "--local")
        (tmp_path / "other.docx").write_bytes(handbook("Other", b""))
        (tmp_path / "note.md").write_text("See ![the rules](other.docx)")
        (tmp_path / "first.md").write_text("See")
        note = anna.pkn("publish", "--to", "public", str(tmp_path / "first.md"))["id"]
        refused = anna.run("edit", note, str(tmp_path / "note.md"))
        assert refused.returncode and '"other.docx" holds hidden text' in refused.stderr


@pytest.mark.long
@pytest.mark.needs("release")
def test_the_hidden_text_that_a_release_indexed_is_found_no_more(tmp_path: Path) -> None:
    (tmp_path / "rules.docx").write_bytes(handbook("End", b""))
    old = ReleasedNode("Anna", tmp_path, "0.3.0")
    with running(old):
        item = old.pkn("publish", str(tmp_path / "rules.docx"))["id"]
        assert old.titles("qqstyle", "--local")
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        settle(_REST_SECONDS)
        assert anna.titles("sweep", "--local") and not anna.titles("qqstyle", "--local")
        shown = anna.pkn("show", item)
        assert "2. Sweep" in shown["document_text"] and "qq" not in shown["excerpt"]


@pytest.mark.slow
def test_a_mail_that_0_8_could_not_read_is_found_after_the_upgrade(tmp_path: Path) -> None:
    mail = tmp_path / "old.eml"
    mail.write_bytes(
        "Subject: Termin\n\nDie Prüfung ist geplant. Schöne Grüße aus dem Labor.\n".encode("latin-1")
    )
    with running(old := ReleasedNode("Anna", tmp_path, "0.8.0")):
        item = old.pkn("publish", str(mail), "--to", "private")["item"]
        wait_for("the failure", lambda: "reader failed" in str(old.pkn("show", item).get("missing_text")))
    with running(anna := InsideNode("Anna", tmp_path)):
        settle(seconds=_REST_SECONDS)
        assert [hit["item"] for hit in anna.pkn("query", "Labor")["hits"]] == [item]


@pytest.mark.slow
def test_markup_with_the_suffix_of_excel_is_searched(tmp_path: Path) -> None:
    folder = tmp_path / "exports"
    folder.mkdir()
    (folder / "a.xls").write_text('<?xml version="1.0"?><Workbook><Row><Data>Flange</Data></Row></Workbook>')
    (folder / "b.xls").write_text("<table><tr><td>Gasket</td></tr></table>")
    with running(anna := InsideNode("Anna", tmp_path)):
        told = anna.run("import", str(folder), "--to", "private", "--yes").stderr
        assert "damaged" not in told
        settle(seconds=_REST_SECONDS)
        for word in ("Flange", "Gasket"):
            [hit] = anna.query(word)
            assert word in hit["passage"]
            shown = anna.run("show", hit["item"])
            assert "damaged" not in shown.stdout + shown.stderr
