"""Words that readers get, although the author does not see them."""

import io
from pathlib import Path

import pytest
from lxml.html import fromstring

from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX
from pknd.formats.capture.files.reading import capture_text
from pknd.formats.capture.syntax.latex import latex_title
from pknd.formats.hidden_content import Aside, HiddenContent
from pknd.formats.html.org import OrgNote
from pknd.formats.html.rendering import markdown_html
from pknd.formats.html.sanitizer import sanitize_html
from pknd.formats.media.documents.extraction import document_facts
from tests.support.documents import docx, paragraph, related, xml

NAME = "BT /F 12 Tf 72 100 Td (Signed by Quillfeather) Tj ET"
BOX = "120 95 90 18 re f"
COVERED = (HiddenContent.COVERED_TEXT,)


def hidden_in(name: str, text: str) -> tuple[HiddenContent, ...]:
    return capture_text(Path(name), text.encode(), len(text.encode())).hidden


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
@pytest.mark.parametrize(
    "text",
    [
        "[//]: # (They will haggle)",
        "[terms]: #terms\n(They will haggle)",
        "[terms]: #terms\n\n(They will haggle)",
        '[comment]: <> "haggle"',
        "[They will haggle]: #",
        "[^1]: They will haggle.",
        "Soon.[^1]\n\n[^1]: They will haggle.",
        "| a | b |\n|---|---|\n| c | d | haggle |",
        "| a | b |\n|---|---|\n| c | haggle |",
        "<script>They will haggle</script>",
        "<? They will haggle ?>",
        "```\n[//]: # (They will haggle)\n```",
        "[Anna]: they will haggle",
        "We [haggle][1].\n\n[1]: https://example.org\n[2]: https://example.org/unused",
    ],
)
def test_a_note_is_named_exactly_if_its_page_lacks_a_word(text: str, line_end: str) -> None:
    source = f"# Offer\n\n{text}\n".replace("\n", line_end)
    page = sanitize_html(markdown_html(source), lambda _: None)
    assert bool(hidden_in("offer.md", source)) == ("haggle" not in page)


@pytest.mark.parametrize("margin", ["", "> ", "  "])
def test_a_row_with_more_cells_than_its_head_is_shown_whole(margin: str) -> None:
    rows = ["| a | b |", "|---|---|", "| c | d | *haggle* | x \\| y |", "| e | f | |"]
    source = "- Offer\n\n" + "".join(f"{margin}{row}\n" for row in rows)
    cells = [len(row) for row in fromstring(markdown_html(source)).iter("tr")]
    assert cells == [4, 4, 2]
    assert "<td><em>haggle</em></td>\n<td>x | y</td>" in markdown_html(source)
    assert not hidden_in("offer.md", source)


@pytest.mark.parametrize(("field", "audience"), [("keywords", None), ("tags", "private")])
def test_keywords_are_no_privacy_mark(field: str, audience: str | None) -> None:
    data = f"---\n{field}: secret, clearance\n---\n# Clearances\n".encode()
    note = capture_text(Path("clearances.md"), data, len(data))
    assert (note.tags, note.audience) == (("secret", "clearance"), audience)


def test_org_subtrees_beside_an_exported_one_are_named() -> None:
    assert hidden_in("pump.org", "* Fitting :export:\n* Prices\n") == (HiddenContent.UNRENDERED_TEXT,)
    assert not hidden_in("pump.org", "* Fitting :export:\n** Gasket\n* Prices :noexport:\n")


def test_an_org_include_leaves_a_notice() -> None:
    assert "=prices.org= is not included" in OrgNote('#+INCLUDE: "prices.org" :minlevel 2\n').source


def test_only_generated_yaml_is_raw_data() -> None:
    assert not hidden_in("site.yml", "- hosts: web\n  tasks:\n    - name: Install nginx\n")
    assert hidden_in("people.yml", "- name: Bea\n  wage: 40\n" * 200) == (HiddenContent.RAW_DATA,)


def test_a_latex_title_keeps_its_words_and_gets_no_others() -> None:
    source = r"\title{\includegraphics[width=2cm]{logo}\\ Using \texttt{git} with \LaTeX, \today}"
    assert latex_title(source) == "Using git with LaTeX"


@pytest.mark.parametrize(
    ("content", "page", "expected"),
    [
        (f"{NAME} {BOX}", "", COVERED),
        (f"{BOX} {NAME}", "/Rotate 90", COVERED),
        (NAME, "/Annots [<< /Subtype /Square /F 4 /Rect [60 90 300 120] /C [0 0 0] /IC [0 0 0] >>]", COVERED),
        (NAME, "/Annots [<< /Subtype /Redact /Rect [60 90 300 120] >>]", COVERED),
        (NAME, "/CropBox [0 400 595 842]", (HiddenContent.OFF_PAGE_TEXT,)),
        *(
            (f"BT /F 12 Tf 125 100 Td ({number}) Tj ET {BOX}", "", COVERED)
            for number in ("03/14/85", "1 2 3")
        ),
        (f"{NAME} 20 0 0 20 0 0 cm 1 w 6 5.2 m 11 5.2 l S", "", COVERED),
        (f"{NAME} 1 g {BOX}", "", COVERED),
        (f"{NAME} 1 0 0 rg {BOX}", "", COVERED),
        (f"{BOX} 1 g {NAME}", "", ()),
        (f"1 1 0 rg {BOX} 0 g {NAME}", "", ()),
        (f"3 Tr {NAME}", "", ()),
        (f"1 g 0 0 595 842 re f 3 Tr {NAME}", "", ()),
    ],
    ids=[
        "box",
        "black marker",
        "annotation",
        "unapplied",
        "cropped",
        "date",
        "spaced digits",
        "scaled marker",
        "white box",
        "red box",
        "white on black",
        "yellow",
        "recognised",
        "recognised on white",
    ],
)
def test_a_pdfs_text_must_be_visible(content: str, page: str, expected: tuple[HiddenContent, ...]) -> None:
    objects = (
        "<< /Type /Catalog /Pages 2 0 R >>",
        "<< /Type /Pages /Kids [3 0 R] /Count 1 >>",
        f"<< /Type /Page /Parent 2 0 R /MediaBox [0 0 595 842] {page} /Contents 4 0 R /Resources 5 0 R >>",
        f"<< /Length {len(content)} >>\nstream\n{content}\nendstream",
        "<< /Font << /F << /Type /Font /Subtype /Type1 /BaseFont /Helvetica >> >> >>",
    )
    body = "".join(f"{number} 0 obj\n{entry}\nendobj\n" for number, entry in enumerate(objects, 1))
    data = f"%PDF-1.7\n{body}trailer\n<< /Root 1 0 R >>\n%%EOF\n".encode()
    facts = document_facts(DOCUMENT_BY_SUFFIX[".pdf"], io.BytesIO(data))
    assert (facts.problem, facts.hidden) == (None, expected)


def test_words_comments_are_mentioned_and_need_no_yes() -> None:
    parts = {
        "word/_rels/document.xml.rels": related("comments", "comments.xml"),
        "word/comments.xml": xml(paragraph("Too dear")),
    }
    facts = document_facts(DOCUMENT_BY_SUFFIX[".docx"], io.BytesIO(docx("Offer", parts)))
    assert (facts.asides, facts.hidden) == ((Aside.COMMENTS,), ())
