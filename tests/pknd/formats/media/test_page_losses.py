"""A page has the words and pictures that its file shows, or says what it lacks."""

from __future__ import annotations

import io
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from PIL import Image

from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.syntax.lost_words import lost_words
from pknd.formats.media.documents.word import SIMPLE_LAYOUT_NOTICE
from pknd.formats.media.pages import pandoc
from pknd.formats.media.pages.converter import ConvertedPage, PageConverter, detect_syntax
from pknd.formats.media.reader import MediaReader
from tests.support.documents import odf, said, word_file

Convert = Callable[[str, bytes], ConvertedPage]
run = "<w:r><w:t>{}</w:t></w:r>".format


@pytest.fixture(scope="module")
def convert(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Convert]:
    reader, folder = MediaReader(), tmp_path_factory.mktemp("files")

    def converted(suffix: str, data: bytes) -> ConvertedPage:
        (path := folder / f"file{suffix}").write_bytes(data)
        return PageConverter(reader).convert(path, detect_syntax(path) or "", capture_file(path))

    yield converted
    reader.close()


def field(code: str, settings: str = "", look: str = "") -> str:
    return (
        f'<w:r><w:rPr>{look}</w:rPr><w:fldChar w:fldCharType="begin">{settings}</w:fldChar>'
        f'<w:instrText>{code}</w:instrText><w:fldChar w:fldCharType="end"/></w:r>'
    )


def drawing(shapes: str, pictures: dict[str, bytes]) -> bytes:
    return word_file(f"<w:p><w:r><w:drawing>{shapes}</w:drawing></w:r></w:p>", pictures)


def screenshot(kind: str) -> bytes:
    """Make a red picture of two inches with a blue part."""
    picture = Image.new("RGB", (200, 200), "red")
    picture.paste("blue", (50, 0, 100, 150))
    picture.save(written := io.BytesIO(), kind, dpi=(100, 100))
    return written.getvalue()


def test_the_words_of_fields_ruby_and_shapes_stay(convert: Convert) -> None:
    entries = '<w:result w:val="1"/><w:listEntry w:val="No"/><w:listEntry w:val="Yes"/>'
    choice = f"<w:ffData><w:ddList>{entries}</w:ddList></w:ffData>"
    for content, text in (
        (f'{run("Table ")}<w:fldSimple w:instr="SEQ">{run("7")}</w:fldSimple>', "Table 7"),
        (f'<w:fldSimple w:instr="HYPERLINK a.md">{run("Plan")}</w:fldSimple>', "[Plan](a.md)"),
        (
            f"<w:r><w:ruby><w:rt>{run('き')}</w:rt><w:rubyBase>{run('木')}</w:rubyBase></w:ruby></w:r>",
            "木(き)",
        ),
        (field(r"EQ \* jc2 \o\ad(\s\up 9(き),木)"), "木(き)"),
        (field("FORMDROPDOWN", choice) + field("FORMDROPDOWN", choice, "<w:vanish/>"), "Yes"),
        (f"<w:dir><w:bdo>{run('שלום')}</w:bdo></w:dir>", "שלום"),
        ('<w:r><w:t>a</w:t><w:cr/><w:t>b</w:t><w:br w:type="page"/><w:t>c</w:t></w:r>', "a  \nb c"),
        (f"<w:r><w:pict><v:oval><w:txbxContent>{said('Go')}</w:txbxContent></v:oval></w:pict></w:r>", "Go"),
        ('<w:r><w:pict><v:shape><v:textpath string="Sale"/></v:shape></w:pict></w:r>', "Sale"),
        (f"{run('7 of ')}<w:unknown>{run('7')}</w:unknown>", f"{SIMPLE_LAYOUT_NOTICE}\n\n7 of 7"),
    ):
        page = convert(".docx", word_file(f"<w:p>{content}</w:p>"))
        assert ((page.parsed.text or "").partition("\n\n*Made from")[0], page.losses.words) == (text, ())
    ruby = "<body><p><ruby><ruby-base>木</ruby-base><ruby-text>き</ruby-text></ruby></p></body>"
    for suffix, data in ((".odt", odf("", {}, ruby)), (".html", "<ruby>木<rt>き</rt></ruby>".encode())):
        assert "木(き)" in (convert(suffix, data).parsed.text or "")


def test_a_cropped_picture_is_cropped(convert: Convert) -> None:
    png = screenshot("PNG")
    blip = '<blip r:embed="{}"/><srcRect l="25000" t="-900" r="50%" b="25000"/>'.format
    shape = '<v:imagedata r:id="a.png" cropleft="16384f" cropright=".5" cropbottom="25%"/>'
    fill = '<blip r:embed="a.png"/><stretch><fillRect l="-100000" r="-200000" b="-33333"/></stretch>'
    frame = (
        '<style name="F" family="graphic"><a clip="rect(0cm, 2.54cm, 0.5in, 36pt)"/></style>'
        '<body><p><frame style-name="F"><image href="a.svg"/><image href="a.png"/></frame></p></body>'
    )
    rtf = rb"{\rtf1{\pict\piccropl100\piccropr200\piccropb100\picwgoal400\pichgoal400\pngblip %b}}"
    for suffix, data in (
        (".docx", drawing(blip("a.png"), {"a.png": png})),
        (".docx", drawing(blip("a.tif"), {"a.tif": screenshot("TIFF")})),
        (".docx", drawing(shape, {"a.png": png})),
        (".docx", drawing(fill, {"a.png": png})),
        (".odt", odf("", {"a.png": png}, frame)),
        (".rtf", rtf % png.hex().encode()),
    ):
        [picture] = convert(suffix, data).pictures.values()
        assert Image.open(io.BytesIO(picture)).getcolors() == [(50 * 150, (0, 0, 255))]
    for name in ("damaged.png", "a.svg"):
        assert not convert(".docx", drawing(blip(name), {name: b"<svg/>"})).pictures


def test_a_picture_under_a_shape_is_named(convert: Convert) -> None:
    png, blip = {"a.png": screenshot("PNG")}, '<blip r:embed="a.png"/>'
    drawn = "<w:p><w:r><w:drawing>{}</w:drawing></w:r></w:p>".format
    frame = '<frame><image href="a.png"/></frame>'
    for shape, covered in (
        ('<v:rect style="position:absolute"/>', ("2",)),
        ("<anchor><wsp><spPr/></wsp></anchor>", ("2",)),
        (f"<anchor><wrapNone/>{blip}</anchor>", ("2",)),
        ('<v:rect style="position:absolute" filled="f"/>', ()),
        ("<anchor><wsp><spPr><noFill/></spPr></wsp></anchor>", ()),
    ):
        body = drawn(blip) + said("Words") * 9 + drawn(blip) + drawn(shape)
        assert convert(".docx", word_file(body, png)).losses.covered_pictures == covered
    for suffix, data in (
        (".odt", odf("", png, f"<body><p>{frame}<custom-shape/></p></body>")),
        (".rtf", rb"{\rtf1{\shp{\*\shpinst}}{\pict\pngblip %b}}" % png["a.png"].hex().encode()),
        (".html", b'<div><img src="a.png"><b style="position:absolute;background:#000"></b></div>'),
    ):
        assert "a part of its picture 1," in next(convert(suffix, data).losses.warnings())


def test_missing_pictures_and_words_are_told(convert: Convert) -> None:
    for suffix, data, told in (
        (".docx", drawing('<blip r:embed="a.emf"/><chart r:id="c"/>', {"a.emf": b""}), "2 pictures"),
        (".odt", odf("", {}, '<body><p><frame><object href="./Chart"/></frame></p></body>'), "1 picture"),
        (".rtf", rb"{\rtf1 See{\pict\emfblip 00}{\nonshppict{\pict\wmetafile8 00}}}", "1 picture"),
        (".rtf", rb"{\rtf1 See{\shp{\*\shpinst{\shptxt Wet paint{\v qq}\par}}}}", '"Wet paint"'),
        (".html", b"<table><tr><td>a<td>b</tr><p>Stray</p></table><p hidden>qq", '"Stray"'),
    ):
        [warning] = convert(suffix, data).losses.warnings()
        assert told in warning


def test_hidden_rows_entries_and_shapes_stay_out(convert: Convert) -> None:
    html = (
        b"<h1 hidden>qq</h1><table><tr><th>a<th hidden>qq<th>b<tr style='display:none'><td>qq<td>qq</table>"
        b"<ul><li hidden>qq<li><code>c<i hidden>qq</i></code></ul><pre>d<i hidden>qq</i></pre>"
        b"<details><summary>e<i hidden>qq</i></summary></details><canvas hidden></canvas>"
    )
    oval = f'<v:oval style="visibility:hidden"><w:txbxContent>{said("qq")}</w:txbxContent></v:oval>'
    word = word_file(f"{said('a')}<w:p><w:r><w:pict>{oval}</w:pict></w:r></w:p>")
    for page in (convert(".html", html), convert(".docx", word)):
        assert "qq" not in f"{page.parsed.title}{page.parsed.text}"
        assert not list(page.losses.warnings())


@pytest.mark.slow
def test_a_very_large_word_file_is_compared_too(convert: Convert) -> None:
    ruby = f"<w:r><w:ruby><w:rt>{run('き')}</w:rt><w:rubyBase>{run('木')}</w:rubyBase></w:ruby></w:r>"
    page = convert(".docx", word_file(f"<w:p>{ruby}{'<w:proofErr/>' * 60_000}</w:p>"))
    assert page.losses.words == ("き",)


def test_divided_and_joined_words_are_not_lost() -> None:
    assert lost_words("Water is H 2 O, un likely 7 or 7", "**W**ater is H₂O, unlikely 7 or") == ("7",)


@pytest.mark.needs("pandoc")
def test_a_sentence_that_pandoc_drops_is_told(convert: Convert) -> None:
    source = b"Read this first.\n\n.. only for editors\n\n.. raw:: latex\n\n   Wear your gloves\n"
    assert convert(".rst", source).losses.words == ("wear", "your", "gloves")


@pytest.mark.needs("pandoc")
@pytest.mark.needs("posix")
def test_pandoc_is_found_where_windows_installs_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "Pandoc").symlink_to(Path(shutil.which("pandoc") or "").parent)
    monkeypatch.setenv("LOCALAPPDATA", str(tmp_path))
    monkeypatch.setenv("PATH", "")
    assert r"\(x\)" in pandoc.Pandoc().to_html(":math:`x`", "rst", tmp_path)
