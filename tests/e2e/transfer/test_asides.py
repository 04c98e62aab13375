"""Speaker's notes, comments and text beside a slide are named when a file gets readers, and in results."""

import io
from pathlib import Path

import pytest

from pkn_protocol.file_formats import DOCUMENT_BY_SUFFIX
from pknd.formats.hidden_content import Aside
from pknd.formats.media.documents.extraction import document_facts
from tests.support.chain import short_chain  # noqa: F401
from tests.support.documents import docx, paragraph, related, xml, zipped
from tests.support.folders import imported, write
from tests.support.following import following
from tests.support.inside_node import settle
from tests.support.mails import mail

NOTES = "The board met twice and talked at length about the weather. " * 12 + "Do not mention the closure."


def shape(text: str, left: int) -> str:
    frame = f'<xfrm><off x="{left}" y="0"/><ext cx="900000" cy="900000"/></xfrm>'
    return f"<sp><spPr>{frame}</spPr><txBody>{paragraph(text)}</txBody></sp>"


def slides(notes: str = NOTES) -> bytes:
    shapes = shape("Redundancies", 9_200_000) + shape("A steady year", 0) + shape("Overhang", 9_000_000)
    order = '<sldId r:id="first.xml"/><sldId r:id="slide.xml"/>'
    return zipped(
        {
            "ppt/first.xml": xml(""),
            "ppt/presentation.xml": xml(f'{order}<sldSz cx="9144000" cy="6858000"/>'),
            "ppt/_rels/presentation.xml.rels": related("slide", "first.xml", "slide.xml"),
            "ppt/slide.xml": xml(f"<cSld><spTree>{shapes}</spTree></cSld>"),
            "ppt/_rels/slide.xml.rels": related("notesSlide", "notes.xml"),
            "ppt/notes.xml": xml(paragraph(notes) + paragraph("Smile.")),
        }
    )


def open_document(kind: str, body: str) -> bytes:
    size = '<page-layout-properties page-width="28cm" page-height="21cm"/>'
    styles = f'<page-layout name="L">{size}</page-layout><master-page page-layout-name="L"/>'
    return zipped(
        {
            "mimetype": f"application/vnd.oasis.opendocument.{kind}",
            "styles.xml": xml(styles),
            "content.xml": xml(f"<body>{body}</body>"),
        }
    )


def frame(text: str, left: str) -> str:
    return f'<frame x="{left}" y="1cm" width="5cm" height="2cm"><text-box><p>{text}</p></text-box></frame>'


COMMENT = "<annotation><creator>Anna</creator><p>Too dear</p></annotation>"
SAMPLES = {
    ".pptx": (
        slides("Go on."),
        "\fA steady year\n\nOverhang\n\nBeside the slide: Redundancies\n\nSpeaker's notes: Go on.\nSmile.",
        {Aside.BESIDE_SLIDES, Aside.SPEAKER_NOTES},
    ),
    ".odp": (
        open_document(
            "presentation",
            f"<page>{frame('Year', '1cm')}{frame('Cuts', '30cm')}<notes>{frame('Go', '40cm')}</notes></page>",
        ),
        "Year\n\nBeside the slide: Cuts\n\nSpeaker's notes: Go",
        {Aside.BESIDE_SLIDES, Aside.SPEAKER_NOTES},
    ),
    ".docx": (
        docx(
            "Offer",
            {
                "word/_rels/document.xml.rels": related("comments", "comments.xml"),
                "word/comments.xml": xml(paragraph("Too dear")),
            },
        ),
        "Offer\n\nComment: Too dear",
        {Aside.COMMENTS},
    ),
    ".odt": (open_document("text", f"<p>Offer{COMMENT}</p>"), "Offer\n\nComment: Too dear", {Aside.COMMENTS}),
    ".xlsx": (
        zipped(
            {
                "xl/workbook.xml": xml(""),
                "xl/worksheets/sheet1.xml": xml('<row><c t="inlineStr"><is><t>Kiln</t></is></c></row>'),
                "xl/worksheets/_rels/sheet1.xml.rels": related("comments", "comments.xml"),
                "xl/worksheets/comments.xml": xml('<comment ref="A1"><text><t>Too dear</t></text></comment>'),
            }
        ),
        "Kiln\n\nComment: A1: Too dear",
        {Aside.COMMENTS},
    ),
    ".ods": (
        open_document(
            "spreadsheet",
            f"<table><table-row><table-cell>{COMMENT}<p>Kiln</p></table-cell></table-row></table>",
        ),
        "Kiln\n\nComment: Too dear",
        {Aside.COMMENTS},
    ),
}


@pytest.mark.parametrize("suffix", SAMPLES)
def test_each_aside_says_what_it_is_and_needs_no_yes(suffix: str) -> None:
    data, text, asides = SAMPLES[suffix]
    facts = document_facts(DOCUMENT_BY_SUFFIX[suffix], io.BytesIO(data))
    assert (facts.text, set(facts.asides), facts.hidden) == (text, asides, ())


@pytest.mark.slow
def test_each_way_to_readers_names_them_once(short_chain, tmp_path: Path) -> None:  # noqa: F811
    anna = short_chain[0]
    names = ("new", "next", "moved", "attached", "imported", "filed/one")
    folder = write(tmp_path / "files", {f"{name}.pptx": slides(f"Say {name}.") for name in names})
    write(folder, {"mails/talk.eml": bytes(mail("Talk", "Here it is.", files={"talk.pptx": slides()}))})
    file = anna.pkn("publish", str(folder / "new.pptx"), "--to", "trusted")["item"]
    private_file = anna.pkn("publish", str(folder / "moved.pptx"), "--to", "private")["item"]
    note = anna.pkn("publish", "-m", "# Meeting", "--to", "trusted")["item"]
    anna.pkn("import", str(folder / "filed"), "--to", "private", "--yes")
    for command in (
        ("publish", str(folder / "next.pptx"), "--to", "public", "--yes"),
        ("edit", file, str(folder / "next.pptx")),
        ("edit", note, "--append", f"![]({folder / 'attached.pptx'})"),
        ("move", private_file, "--to", "trusted", "--yes"),
        ("move", f"{folder / 'filed'}/", "--to", "trusted", "--yes"),
        ("import", str(folder / "mails"), "--to", "trusted", "--yes"),
        ("import", str(folder / "imported.pptx"), "--to", "trusted", "--yes"),
    ):
        result = anna.run(*command)
        output = " ".join((result.stdout + result.stderr).split())
        assert result.returncode == 0, output
        assert output.count("also get the speaker's notes and text beside the slides in") == 1, output


@pytest.mark.slow
def test_a_result_says_that_it_quotes_notes_also_from_afar(short_chain, tmp_path: Path) -> None:  # noqa: F811
    anna, carla, bea = short_chain
    files = {"year.pptx": slides(), "offer.docx": SAMPLES[".docx"][0], "kiln.xlsx": SAMPLES[".xlsx"][0]}
    folder = write(tmp_path / "files", files)
    for name in files:
        bea.pkn("publish", str(folder / name), "--to", "public")
    settle()
    for reader in (bea, carla, anna):
        for word, section in (("closure", "Slide 2, speaker's notes"), ("steady", "Slide 2")):
            assert [hit["section"] for hit in reader.pkn("query", word)["hits"]] == [section], reader.name
        hits = reader.pkn("query", "dear")["hits"]
        assert [hit["section"] for hit in hits] == ["Comment", "Comment"], reader.name


def contract(title: str, more: str = "", *, has_comment: bool = True) -> bytes:
    parts = {"docProps/core.xml": xml(f"<title>{title}</title>")}
    if has_comment:
        parts["word/_rels/document.xml.rels"] = related("comments", "comments.xml")
        parts["word/comments.xml"] = xml(paragraph("Too dear"))
    return docx(f"The {title} for the kiln is valid until the end of May. {more}", parts)


@pytest.mark.slow
@pytest.mark.parametrize("as_pages", [False, True])
async def test_a_followed_folder_asks_once_about_each_file(tmp_path: Path, as_pages: bool) -> None:
    async with following(tmp_path, {"plan.md": "# Plan\n"}, "trusted") as garden:
        await garden.follow("trusted", pages=as_pages)
        files = {
            "offer.docx": contract("Offer"),
            "lease.docx": contract("Lease", has_comment=False),
            "talk.eml": bytes(mail("Talk", "Here it is.", files={"talk.pptx": slides()})),
        }
        write(garden.folder, files)
        await garden.rests()
        await garden.follow()
        assert await garden.kept() == {"offer.docx", "talk.eml"}
        assert (await garden.state()).kept_back[0].note == "it holds comments"
        assert not await garden.has("Offer")

        await garden.share("offer.docx")
        write(garden.folder, {"offer.docx": contract("Offer", "Or June."), "lease.docx": contract("Lease")})
        await garden.rests()
        assert await garden.kept() == {"lease.docx", "talk.eml"}
        assert {"Offer", "Lease"} <= await garden.shared()
        assert (await garden.versions("Offer"), await garden.versions("Lease")) == (2, 1)


@pytest.mark.slow
async def test_what_following_has_named_at_first_needs_no_yes_later(tmp_path: Path) -> None:
    async with following(tmp_path, {"year.pptx": slides()}, "trusted") as garden:
        assert await garden.shared() == {"year.pptx"}
        write(garden.folder, {"year.pptx": slides(f"{NOTES} Thank Ida.")})
        await garden.rests()
        assert await garden.versions("year.pptx") == 2


@pytest.mark.slow
async def test_a_page_that_release_0_15_made_with_comments_stays_up_to_date(tmp_path, monkeypatch) -> None:
    async with following(tmp_path, {"plan.md": "# Plan\n"}, "trusted") as garden:
        with monkeypatch.context() as earlier:
            earlier.setattr("pknd.items.contents.stored_findings.findings_of_asides", lambda asides: [])
            earlier.setattr("pknd.importing.held_back.unseen_content.findings_of_asides", lambda asides: [])
            await garden.follow("trusted", pages=True)
            write(garden.folder, {"lease.docx": contract("Lease")})
            await garden.rests()
        write(garden.folder, {"lease.docx": contract("Lease", "Or June.")})
        await garden.rests()
        assert not await garden.kept()
        assert await garden.versions("Lease") == 2


@pytest.mark.slow
async def test_an_import_of_a_followed_folder_does_not_call_comments_unshown(tmp_path: Path) -> None:
    async with following(tmp_path, {"lease.docx": contract("Lease", has_comment=False)}, "trusted") as garden:
        write(garden.folder, {"lease.docx": contract("Lease")})
        await garden.rests()
        plan = await imported(garden.one, garden.folder, dry_run=True)
        assert plan["kept_back"] and not plan["unshown"]
        await garden.share("lease.docx")
        assert await garden.versions("Lease") == 2

        write(garden.folder, {"offer.docx": contract("Offer")})
        await garden.rests()
        notes = (await imported(garden.one, garden.folder, allows_secrets=True))["notes"]
        assert [note["note"] for note in notes] == ["readers also get the comments in this file"]
