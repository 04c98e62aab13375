"""Documents give their text, title and date in the confined process, or the reason why not."""

import random
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX
from pknd.formats.capture.files.media_types import detect_media_type
from pknd.formats.capture.traces.changes import reader_of
from pknd.formats.hidden_content import HiddenContent
from pknd.formats.media.facts import Facts
from pknd.formats.media.reader import MediaReader
from pknd.formats.missing_text import ExtractionProblem
from tests.support.documents import (
    DATED,
    MAKERS,
    cell,
    docx,
    eml,
    epub,
    notebook,
    odf,
    paragraph,
    pptx,
    related,
    xlsx,
    xml,
    zipped,
)
from tests.support.media_files import pdf
from tests.support.photos import photo


@pytest.fixture(scope="module")
def reader() -> Iterator[MediaReader]:
    opened = MediaReader()
    yield opened
    opened.close()


def read(reader: MediaReader, suffix: str, data: bytes) -> Facts:
    return reader.read_document(DOCUMENT_BY_SUFFIX[suffix], reader_of(data), len(data))


@pytest.mark.parametrize("suffix", DOCUMENT_BY_SUFFIX)
def test_each_format_gives_text_title_and_date(reader: MediaReader, suffix: str) -> None:
    data = MAKERS[suffix]("Gewächshaus and shed")
    assert (
        detect_media_type(data, "a" + suffix.upper(), is_complete=True)
        == DOCUMENT_BY_SUFFIX[suffix].media_type
    )
    found = read(reader, suffix, data)
    assert (found.text, found.title, found.dated, found.problem) == (
        "Gewächshaus and shed",
        "Garden",
        DATED,
        None,
    )


def test_the_text_is_what_its_program_shows(reader: MediaReader) -> None:
    body = (
        f"<p><del><delText>gone</delText></del><Choice>{paragraph('box')}</Choice>"
        f"<Fallback>{paragraph('box')}</Fallback></p>"
        f"<tr><tc>{paragraph('rake')}</tc><tc>{paragraph('hoe')}</tc></tr>"
    )
    parts = {
        "word/document.xml": xml(body),
        "word/_rels/document.xml.rels": related("footnotes", "/word/notes.xml"),
        "word/notes.xml": xml(paragraph("footnote")),
    }
    assert read(reader, ".docx", zipped(parts)).text == "box\n\nrake | hoe\n\nfootnote"
    assert read(reader, ".pptx", pptx("first", "second")).text == "first\n\n\fsecond"
    cells = '<c s="1"><v>45356</v></c><c><v>1.1000000000000001</v></c><c t="inlineStr"><is><t>kg</t></is></c>'
    assert read(reader, ".xlsx", xlsx("seed", cells)).text == "seed | 2024-03-05 | 1.1 | kg"
    assert read(reader, ".eml", eml("Hello", docx("beds"))).text == "Hello\n\nAttachment: plan.docx\n\nbeds"


@pytest.mark.parametrize(("declared", "codec"), [("koi8-u", "koi8-u"), ("no-such-code", "cp1251")])
def test_rare_and_unknown_encodings_are_read(reader: MediaReader, declared: str, codec: str) -> None:
    text = "Мы посадили яблони вдоль забора, а весной построим новую теплицу для помидоров."
    mail = f"Content-Type: text/plain; charset={declared}\n\n{text}".encode(codec)
    assert read(reader, ".eml", mail).text == text


@pytest.mark.slow
def test_late_imports_work_when_confined_or_are_reported(tmp_path: Path) -> None:
    (tmp_path / "library.py").write_text("def late():\n    import colorsys\n    print('works')\n")
    program = (
        "import codecs, library; from pknd.formats.media import preloading, process;"
        "preloading.preload_and_confine(process.MAX_MEMORY_BYTES, print);"
        "codecs.lookup('charmap'); library.late(); __import__('wave')"
    )
    done = subprocess.run([sys.executable, "-c", program], cwd=tmp_path, capture_output=True, check=False)
    assert done.stdout.split()[:2] == [b"works", b"wave"]


@pytest.mark.parametrize("title", ["(anonymous)", "Untitled-1", "PowerPoint Presentation", "a.docx", "-"])
def test_a_placeholder_is_no_title(reader: MediaReader, title: str) -> None:
    assert read(reader, ".pdf", pdf("text", title=title)).title == ""


def test_missing_text_has_a_reason(reader: MediaReader) -> None:
    locked = {
        "META-INF/manifest.xml": xml("<encryption-data/>"),
        "META-INF/encryption.xml": xml('<CipherReference URI="book/part%201.html"/>'),
    }
    for suffix, data, problem in (
        (".pdf", pdf(""), ExtractionProblem.SCAN),
        (".pdf", b"%PDF-1.7\n", ExtractionProblem.DAMAGED),
        (".docx", docx(""), ExtractionProblem.EMPTY),
        (".docx", docx("text")[:100], ExtractionProblem.DAMAGED),
        (".xlsx", b"\xd0\xcf\x11\xe0" + bytes(600), ExtractionProblem.ENCRYPTED),
        (".odt", odf("text", locked), ExtractionProblem.ENCRYPTED),
        (".epub", epub("text", locked), ExtractionProblem.ENCRYPTED),
    ):
        found = read(reader, suffix, data)
        assert (found.text, found.problem) == ("", problem)


def test_a_document_beyond_the_limits_gives_its_beginning(reader: MediaReader) -> None:
    found = read(reader, ".docx", docx("word " * 2**20))
    assert (len(found.text), found.problem) == (4 * 2**20, ExtractionProblem.TOO_LARGE)
    chapters = '<item id="a" href="part%201.html"/><item id="b" href="huge"/>'
    spine = xml(chapters + '<itemref idref="a"/><itemref idref="b"/>')
    found = read(reader, ".epub", epub("word", {"book/book.opf": spine, "book/huge": bytes(2**28)}))
    assert found.text.startswith("word") and found.problem is ExtractionProblem.TOO_LARGE


def test_a_chapter_or_slide_that_is_listed_often_is_read_once(reader: MediaReader) -> None:
    spine = xml('<item id="a" href="part%201.html"/>' + '<itemref idref="a"/>' * 5000)
    assert read(reader, ".epub", epub("word", {"book/book.opf": spine})).text == "word"
    slides = {
        "ppt/presentation.xml": xml('<sldId id="1" r:id="a.xml"/>' * 5000),
        "ppt/_rels/presentation.xml.rels": related("slide", "a.xml"),
        "ppt/a.xml": xml(paragraph("word")),
    }
    assert read(reader, ".pptx", zipped(slides)).text == "word"


def test_a_tiny_pdf_with_a_million_pages_is_damaged(reader: MediaReader) -> None:
    branches = [
        f"/Pages/Kids[{f'{number + 1} 0 R ' * 10}]/Count {10 ** (8 - number)}" for number in range(2, 8)
    ]
    objects = ["/Catalog/Pages 2 0 R", *branches, "/Page/MediaBox[0 0 99 99]"]
    body = "".join(f"{number} 0 obj <</Type{text}>> endobj\n" for number, text in enumerate(objects, 1))
    data = f"%PDF-1.4\n{body}trailer <</Root 1 0 R>>\n%%EOF".encode()
    assert read(reader, ".pdf", data).problem is ExtractionProblem.DAMAGED


def test_entities_bring_no_file_into_the_text(reader: MediaReader, tmp_path: Path) -> None:
    (tmp_path / "other").write_text("secret")
    body = f'<!DOCTYPE root [<!ENTITY e SYSTEM "{tmp_path}/other">]>' + xml(paragraph("rake&e;"))
    assert read(reader, ".docx", zipped({"word/document.xml": body})).text == "rake"


@pytest.mark.parametrize("suffix", DOCUMENT_BY_SUFFIX)
def test_damage_gives_text_or_a_reason_and_ends_no_process(reader: MediaReader, suffix: str) -> None:
    chance, whole = random.Random(suffix), MAKERS[suffix]("Gewächshaus and shed")
    for _ in range(100):
        at = chance.randrange(len(whole))
        found = read(
            reader, suffix, whole[:at] + chance.randbytes(2) + whole[at + chance.choice((2, 2, 40)) :]
        )
        assert (found.text or found.problem) and found.problem is not ExtractionProblem.READER


@pytest.mark.slow
def test_the_content_tells_the_type_when_the_suffix_is_wrong() -> None:
    for name in ("shed.png", "shed.pdf", "shed"):
        assert detect_media_type(photo("JPEG"), name, is_complete=True) == "image/jpeg"
    assert (
        detect_media_type(xlsx("seed"), "costs", is_complete=True) == DOCUMENT_BY_SUFFIX[".xlsx"].media_type
    )
    assert detect_media_type(zipped({"a": "b"}), "things", is_complete=True) == "application/zip"


def test_an_mp3_without_tags_is_a_recording_at_any_sample_rate() -> None:
    for frame in (b"\xff\xfb\x90\x64", b"\xff\xf3\x38\xc4", b"\xff\xe3\x18\xc4"):
        assert detect_media_type(frame + bytes(500), "Talk.MP3", is_complete=True) == "audio/mpeg"


@pytest.mark.parametrize(
    ("annotation", "hidden"),
    [
        ("/Subtype /Widget /FT /Tx /T (finding) /V (Corroded)", None),
        ("/Subtype /FreeText /Contents (Corroded)", None),
        ("/Subtype /Widget /FT /Tx /T (finding) /F 2 /V (Corroded)", HiddenContent.TEXT),
        ("/Subtype /Widget /FT /Tx /T (finding) /Ff 8192 /V (Corroded)", HiddenContent.TEXT),
        ("/Subtype /Text /Contents (Corroded)", HiddenContent.ANNOTATIONS),
        ("/Subtype /FileAttachment", HiddenContent.ATTACHED_FILES),
    ],
)
def test_a_text_over_a_pdfs_page_is_read_or_reported(
    reader: MediaReader, annotation: str, hidden: HiddenContent | None
) -> None:
    facts = read(reader, ".pdf", pdf("Finding:", annotation=annotation))
    assert (facts.text, facts.hidden) == (("Finding:", (hidden,)) if hidden else ("Finding:\n\nCorroded", ()))


@pytest.mark.parametrize(
    ("second_cell", "text", "hidden"),
    [
        (
            cell("code", "a", {"text/html": "<tr><td>b</td><td>c</td>", "text/plain": "<S>"}),
            "a\n\nb | c",
            None,
        ),
        (cell("code", "a", {"text/plain": "b"}, tags=["remove-cell"]), "", HiddenContent.CELLS),
        (cell("code", "a", {"text/plain": "b"}, tags=["remove_output"]), "a", HiddenContent.CELLS),
        (cell("code", "#| echo: false\na", {"text/plain": "b"}), "b", HiddenContent.CELLS),
        (cell("markdown", "a", nbsphinx="hidden"), "", HiddenContent.CELLS),
        (cell("markdown", "%%a%% <!-- not yet -->"), "%%a%%", HiddenContent.COMMENTS),
        (cell("code", "a", {"application/vnd.plotly.v1+json": {"x": 1}}), "a", HiddenContent.EMBEDDED_DATA),
    ],
)
def test_a_notebook_shows_what_its_author_shows(
    reader: MediaReader, second_cell: dict[str, object], text: str, hidden: HiddenContent | None
) -> None:
    facts = read(reader, ".ipynb", notebook(cell("markdown", "Top"), second_cell).encode())
    assert (facts.text, facts.hidden) == (f"Top\n\n{text}".strip(), (hidden,) if hidden else ())


def test_embedded_workbooks_and_unread_attachments_are_reported(reader: MediaReader) -> None:
    with_chart = docx("Sales", {"word/embeddings/Sheet1.xlsx": xlsx("Margins")})
    assert read(reader, ".docx", with_chart).hidden == (HiddenContent.EMBEDDED_DATA,)
    mail = b"Bcc: bea@example.org\nContent-Type: application/zip\n\nPK"
    assert read(reader, ".eml", mail).hidden == (
        HiddenContent.ATTACHED_FILES,
        HiddenContent.BLIND_COPIES,
        HiddenContent.MAIL_SOURCE,
    )
