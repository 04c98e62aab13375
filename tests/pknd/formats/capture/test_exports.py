"""Exports of other programs: each is recognised by its contents, and becomes notes that read well."""

import io
import json
import os
import re
import tarfile
import zipfile
from collections.abc import Callable
from pathlib import Path

import pytest

from pkn_system import system
from pknd.base.errors import DomainError
from pknd.formats.capture.exports.conversion import ConversionOutput
from pknd.formats.capture.exports.formats import detect_export_format
from pknd.formats.capture.exports.notion_markup import convert_callouts
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.parsed_content import CaptureError
from pknd.formats.capture.syntax.html_markdown import markdown_of_html, markdown_of_xhtml
from tests.support import foreign_exports as made
from tests.support.confluence_exports import macro, xml_export, xml_page


def unfolded(path: Path) -> ConversionOutput:
    found = detect_export_format(path)
    assert found is not None
    folder = path.parent / f"{path.name}-unfolded"
    folder.mkdir()
    out = ConversionOutput(folder, path.name, lambda size: None)
    for _ in found.convert(path, out):
        pass
    assert {one.relative_to(folder).as_posix() for one in folder.rglob("*") if one.is_file()} == set(out.keys)
    return out


def texts(path: Path) -> dict[str, str]:
    """The notes of an export by their path, without the date that all have, and without properties."""
    out = unfolded(path)
    return {
        name: re.sub(
            r"date: 2023-11-14T22:13:20Z\n|exported-fields: .*\n", "", (out.folder / name).read_text()
        )
        for name in sorted(out.keys)
        if name.endswith(".md")
    }


def _written(text: str) -> Callable[[Path], object]:
    return lambda path: path.write_bytes(text.encode())


@pytest.mark.parametrize(
    ("name", "write", "program"),
    [
        ("a.html", _written(made.CHROME), "Browser bookmarks"),
        ("a.html", _written(made.FIREFOX), "Browser bookmarks"),
        ("a.html", _written(made.SAFARI), "Browser bookmarks"),
        ("a.txt", _written(made.LINKDING), "linkding export"),
        ("a.html", _written(made.SHAARLI), "Shaarli export"),
        ("a", _written(made.PINBOARD_JSON), "Pinboard export"),
        ("a.xml", _written(made.PINBOARD_XML), "Pinboard export"),
        ("a.csv", _written(made.POCKET_CSV), "Pocket export"),
        ("a.html", _written(made.POCKET_HTML), "Pocket export"),
        ("a.zip", lambda path: made.write_zip(path, {"part_000000.csv": made.POCKET_CSV}), "Pocket export"),
        ("a.xml", made.write_evernote, "Evernote export"),
        ("a.tar", made.write_joplin, "Joplin export"),
        ("a.zip", made.write_notion, "Notion export"),
        ("a.zip", lambda path: made.write_notion(path, html=True), "Notion export"),
        ("a.zip", made.write_obsidian, "Obsidian vault"),
        ("a.zip", lambda path: made.write_zip(path, {"a/b.md": "b", "a/c.png": "c"}), "Archive of notes"),
    ],
)
def test_contents_tell_the_program(
    tmp_path: Path, name: str, write: Callable[[Path], object], program: str
) -> None:
    write(tmp_path / name)
    found = detect_export_format(tmp_path / name)
    assert found is not None
    assert found.name == program


@pytest.mark.parametrize(
    ("name", "data"),
    [
        (
            "page.html",
            b"<!DOCTYPE html><html><title>Bookmarks</title><body><dl><dt>a</dl></body>",
        ),
        ("page.html", b"<p>The doctype &lt;!DOCTYPE NETSCAPE-Bookmark-file-1&gt; is old.</p>"),
        ("note.md", b"# ENEX\n\n<en-export> is the root of Evernote's files.\n"),
        ("note.md", b"<!DOCTYPE html> begins a page, and <en-export> an export.\n"),
        ("data.json", b'[{"href": "https://example.org", "name": "no bookmark"}]'),
        ("data.csv", b"title,url\nA,https://example.org\n"),
        ("feed.xml", b'<?xml version="1.0"?><rss version="2.0"><channel></channel></rss>'),
        ("broken.zip", b"PK\x03\x04 and no more"),
        ("empty", b""),
    ],
)
def test_ordinary_files_are_no_exports(tmp_path: Path, name: str, data: bytes) -> None:
    (tmp_path / name).write_bytes(data)
    assert detect_export_format(tmp_path / name) is None


def test_ordinary_archives_are_no_exports(tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    for entries in (
        {"README.md": "Read me", "src/main.py": "print()"},
        {"../odd.txt": "x"},
        {"word/document.xml": "<w/>", "[Content_Types].xml": "<t/>"},
        {"table.csv": "a,b\n1,2\n"},
        {"photo.jpg": "x"},
    ):
        made.write_zip(path, entries)
        assert detect_export_format(path) is None
    with tarfile.open(path, "w") as archive:
        archive.addfile(tarfile.TarInfo("notes.md"), io.BytesIO(b""))
    assert detect_export_format(path) is None


def test_folders_of_a_browser_become_nested_tags(tmp_path: Path) -> None:
    path = tmp_path / "bookmarks.html"
    path.write_text(made.CHROME)
    assert texts(path) == {
        "A & b.md": '---\ntitle: "A & b"\nurl: "https://example.org/one"\n---\n\n',
        "Last.md": '---\ntitle: "Last"\ndate: 2023-11-14T22:13:23Z\nurl: "https://example.org/last"\n---\n\n',
        "Onion's soup.md": '---\ntitle: "Onion\'s soup"\ndate: 2023-11-14T22:13:22Z\n'
        'tags: ["Cooking/Soup"]\nurl: "https://example.org/onion"\n---\n\n',
    }


def test_firefox_and_safari_have_marks_of_their_own(tmp_path: Path) -> None:
    (tmp_path / "firefox.html").write_text(made.FIREFOX)
    (tmp_path / "safari.html").write_text(made.SAFARI)
    firefox, safari = texts(tmp_path / "firefox.html"), texts(tmp_path / "safari.html")
    assert firefox["R.md"].endswith(
        'tags: ["jazz", "late night", "Radio"]\nurl: "https://example.org/r?q=%s"\naliases: ["r"]\n---\n'
        "Every evening\n"
    )
    assert set(firefox) == {"R.md", "Other.md"}
    assert "tags" not in firefox["Other.md"] + safari["Apple.md"]
    assert 'tags: ["to-read"]' in safari["Later.md"]
    assert 'tags: ["Maps"]' in safari["Map.md"]


def test_a_bookmark_with_an_endless_date_comes_without_one(tmp_path: Path) -> None:
    (tmp_path / "a.html").write_text(made.CHROME.replace("1700000002", "1" * 5000))
    [soup] = [text for text in texts(tmp_path / "a.html").values() if "example.org/onion" in text]
    assert "date" not in soup and "created" not in soup


def test_services_keep_notes_and_what_is_private(tmp_path: Path) -> None:
    for name, text in {
        "linkding": made.LINKDING,
        "shaarli": made.SHAARLI,
        "json": made.PINBOARD_JSON,
        "xml": made.PINBOARD_XML,
    }.items():
        (tmp_path / name).write_bytes(text.encode())
    linkding, shaarli = texts(tmp_path / "linkding"), texts(tmp_path / "shaarli")
    assert linkding["Mine.md"] == (
        '---\ntitle: "Mine"\ntags: ["a", "b", "to-read"]\nurl: "https://example.org/mine"\n'
        'private: "1"\n---\nAbout it\n\n**Own** notes\n'
    )
    assert "private" not in linkding["Ours.md"] + shaarli["Told.md"]
    assert shaarli["Kept.md"].endswith('private: "1"\n---\nSharp & light\n')
    pinboard = texts(tmp_path / "json")
    assert pinboard == texts(tmp_path / "xml")
    assert pinboard["Pin.md"] == (
        '---\ntitle: "Pin"\ndate: 2014-06-14T15:51:42Z\ntags: ["reading", "android", "to-read"]\n'
        'url: "https://example.org/pin"\nshared: "no"\n---\nWords\n'
    )


def test_pocket(tmp_path: Path) -> None:
    made.write_zip(tmp_path / "new.zip", {"part_000000.csv": made.POCKET_CSV})
    (tmp_path / "old.html").write_text(made.POCKET_HTML)
    new, old = texts(tmp_path / "new.zip"), texts(tmp_path / "old.html")
    assert 'tags: ["food", "late night", "to-read"]' in new["Salt, fat.md"]
    assert 'tags: ["food", "to-read"]' in old["Salt.md"]
    assert "tags" not in new["Read.md"] + old["Read.md"]


def test_evernote(tmp_path: Path) -> None:
    made.write_evernote(tmp_path / "Kitchen (2).enex")
    found = texts(tmp_path / "Kitchen (2).enex")
    assert found["Kitchen/Bread & butter.md"] == (
        '---\ntitle: "Bread & butter"\ndate: 2024-01-02T03:04:05Z\ntags: ["baking"]\n'
        'url: "https://example.org/bread"\nkind: note\n---\n'
        "Flour, **water**, salt  \nand time\n\n## Steps\n\n1. Mix\n2. Bake\n   - at 240\n"
        "- [x] Yeast\n- [ ] Salt\n- [x] Bowl\n\n![loaf.png](attachments/loaf.png)  \nSee [[Onion soup]]\n\n"
        "[book.pdf](attachments/book.pdf)\n"
    )
    assert found["Kitchen/Onion soup.md"].endswith("---\nOnions\n\n- [x] Buy onions\n")
    attachments = tmp_path / "Kitchen (2).enex-unfolded" / "Kitchen" / "attachments"
    assert (attachments / "loaf.png").read_bytes() == made.PICTURE
    assert (attachments / "book.pdf").read_bytes() == made.LARGE


def test_evernote_notes_keep_their_keys(tmp_path: Path) -> None:
    second = "20240102T030405Z"
    notes = [made.enex_note(title, "x", second) for title in ("A", "B")]
    (tmp_path / "N.enex").write_text(made.enex(*notes, made.enex_note("C", "x", "20250102T030405Z")))
    before = unfolded(tmp_path / "N.enex").keys
    later = tmp_path / "later"
    later.mkdir()
    (later / "N.enex").write_text(
        made.enex(made.enex_note("Renamed", "y", "20250102T030405Z"), *reversed(notes))
    )
    after = unfolded(later / "N.enex").keys
    assert after["N/Renamed.md"] == before["N/C.md"]
    assert (after["N/A.md"], after["N/B.md"]) == (before["N/A.md"], before["N/B.md"])
    assert len(set(before.values())) == 3


def test_joplin(tmp_path: Path) -> None:
    made.write_joplin(tmp_path / "all.jex")
    found = texts(tmp_path / "all.jex")
    assert set(found) == {
        "Travel/Trip to Oslo.md",
        "Travel/Pack bags.md",
        "Travel/Norway/Train times.md",
        "Travel/Norway/Clip.md",
    }
    assert found["Travel/Trip to Oslo.md"] == (
        '---\ntitle: "Trip to Oslo"\ndate: 2024-01-02T03:04:05Z\ntags: ["summer"]\n---\n'
        "By [train](Norway/Train%20times.md).\n\n![map](../attachments/map.png)\n\n- [x] tickets\n"
    )
    assert found["Travel/Pack bags.md"].endswith("---\n- [x] Pack bags\n")
    assert found["Travel/Norway/Clip.md"].endswith("---\n## Fjords\n\nAre *deep*\n")
    assert (tmp_path / "all.jex-unfolded/attachments/map.png").read_bytes() == made.PICTURE


def test_notion(tmp_path: Path) -> None:
    made.write_notion(tmp_path / "markdown.zip")
    made.write_notion(tmp_path / "html.zip", html=True)
    markdown, html = texts(tmp_path / "markdown.zip"), texts(tmp_path / "html.zip")
    begin = (
        '---\ncreated: "March 5, 2024 10:00 AM"\ntags: "a, b"\n---\n# Plans\n\n| Property | Value |\n'
        "| --- | --- |\n| Created | March 5, 2024 10:00 AM |\n| Tags | a, b |\n\n- [x] Paint\n\n"
        "See [Sub page](Plans/Sub%20page.md)\n"
    )
    assert markdown["Plans.md"] == f"{begin}\n![pic](Plans/pic.png)\n"
    assert html["Plans.md"] == begin
    assert set(markdown) - {"Tasks.md"} == set(html) == {"Plans.md", "Plans/Sub page.md"}
    assert (tmp_path / "markdown.zip-unfolded/Tasks.csv").read_text() == "Name,Done\nx,Yes\ny,No\n"


def test_a_database_of_notion_leads_to_its_rows_and_spares_private_ones(tmp_path: Path) -> None:
    table, view, hall, shed, pay = (sign * 32 for sign in "abcde")
    rows = "\ufeffName,Status,Needs\nPaint,Done,\nPaint,Open,a|*b*\nPay,Private,qq\n"
    files = {
        f"Tasks {table}.csv": rows,
        f"View {view}.csv": rows,
        f"Tasks/Paint {hall}.md": f"# Paint\r\n\r\nStatus: Open\r\nNeeds: A, (b) (Paint%20{shed}.md), "
        f"C (https://www.notion.so/C-{shed}?pvs=21)\r\n\r\nNote: dry.",
        f"Tasks/Paint {shed}.md": "# Paint\n\nNeeds: one\n\ntwo\nStatus: Done\n",
        f"Tasks/Pay {pay}.md": "# Pay\n\nStatus: Private\nNeeds: qq\n",
    }
    made.write_zip(tmp_path / "a.zip", files)
    found = texts(tmp_path / "a.zip")
    for name in ("Tasks.md", "View.md"):
        assert found[name].splitlines()[4:] == [
            "| [Paint](Tasks/Paint%202.md) | Done |  |",
            r"| [Paint](Tasks/Paint.md) | Open | a\|\*b\* |",
        ]
    assert "| Needs | [A, (b)](Paint%202.md), [C](Paint%202.md) |\n\nNote: dry." in found["Tasks/Paint.md"]
    assert "| Needs | one<br>two |\n| Status | Done |" in found["Tasks/Paint 2.md"]
    assert found["Tasks/Pay.md"].startswith('---\nstatus: "Private"')


def test_a_private_page_of_notion_gives_no_row_away(tmp_path: Path) -> None:
    files = {
        f"Diary {'a' * 32}.md": f"# Diary\n\n#private\n\n[Debts](Diary/Debts%20{'b' * 32}.csv)",
        f"Diary/Debts {'b' * 32}.csv": "Name,Sum\nIda,7\n",
        f"Staff {'c' * 32}.csv": f"Name,Paid?,Title,Status\nBo,qq,Cook,Private\nAl,{'x' * 140_000},,\n",
        f"Untitled/Bo {'d' * 32}.md": "# Bo\n\nPaid?: qq\nTitle: Cook\nStatus: Private\n",
        f"Talk {'e' * 32}.md": (talk := "# Talk\n\nQ: Who?\nA: Bo.\nQ: When?\nA: Now.\n"),
    }
    made.write_zip(tmp_path / "a.zip", files)
    out = unfolded(tmp_path / "a.zip")
    assert set(out.private) == {"Diary/Debts.md", "Staff.csv"}
    assert "qq" not in (out.folder / "Staff.md").read_text()
    assert (out.folder / "Untitled/Bo.md").read_text().startswith('---\nstatus: "Private"\n---')
    assert (out.folder / "Talk.md").read_text() == talk


@pytest.mark.parametrize("folder", ["Debts", "Untitled"])
def test_the_rows_of_a_private_database_stay_private_with_their_titles(tmp_path: Path, folder: str) -> None:
    diary, debts, ida, letter, tasks, call = (sign * 32 for sign in "abcdef")
    relation = f"Idaqq [1] (https://www.notion.so/Idaqq-{ida}?pvs=21)"
    files = {
        f"Diary {diary}.md": f"# Diary\n\n#private\n\n[Debts](Diary/Debts%20{debts}.csv)",
        f"Diary/Debts {debts}.csv": "Name,Sum\nIdaqq [1],7\n",
        f"Diary/{folder}/Idaqq {ida}.md": "# Idaqq [1]\n\nSum: 7\n",
        f"Diary/{folder}/Idaqq/Letter {letter}.md": "# Letter\n\nqq\n",
        f"Tasks {tasks}.csv": f"Name,Tags\nCall,{relation}\n",
        f"Tasks/Call {call}.md": f"# Call\n\nTags: {relation}\n\nSee [Idaqq [1]](Idaqq%20{ida}.md).",
    }
    made.write_zip(tmp_path / "a.zip", files)
    out = unfolded(tmp_path / "a.zip")
    rows = {f"Diary/{folder}/Idaqq.md", f"Diary/{folder}/Idaqq/Letter.md"}
    assert set(out.private) == {"Diary/Debts.md", "Tasks.csv", *rows}
    assert "Idaqq" in (out.folder / "Diary/Debts.md").read_text()
    for name in ("Tasks.md", "Tasks/Call.md"):
        page = capture_file(out.folder / name)
        shared = f"{page.text} {page.tags}"
        assert "qq" not in shared and "(private)" in shared


def test_the_rows_in_a_private_html_page_of_notion_stay_private(tmp_path: Path) -> None:
    page = '<h1 class="page-title">{}</h1><div class="page-body">{}</div>'.format
    row = f'<tr><td class="cell-title"><a href="Diary/Debts/Ida%20{"b" * 32}.html">Ida</a><td>7</tr>'
    files = {
        f"Diary {'a' * 32}.html": page("Diary", f"<p>So #private</p><table><tr><th>Name<th>Sum{row}</table>"),
        f"Diary/Debts/Ida {'b' * 32}.html": page("Ida", "Seven"),
    }
    made.write_zip(tmp_path / "a.zip", files)
    out = unfolded(tmp_path / "a.zip")
    assert set(out.private) == {"Diary/Debts/Ida.md"} and "Ida" in (out.folder / "Diary.md").read_text()


@pytest.mark.parametrize("has_csv", [False, True])
def test_a_database_in_an_html_export_of_notion(tmp_path: Path, has_csv: bool) -> None:
    home, tasks, paint, pay = (sign * 32 for sign in "abcd")
    page = '<h1 class="page-title">{}</h1><table>{}</table><div class="page-body">{}</div>'.format
    stated = '<tr class="property-row"><th>{}</th><td>{}</td></tr>'.format
    row = '<tr><td class="cell-title"><a href="Tasks/{0}%20{1}.html">{0}</a><td>{2}<td>{3}</tr>'.format
    tags, box = '<span class="selected-value">a</span>' * 2, '<div class="checkbox checkbox-on"></div>'
    head = '<tr><th><span class="icon property-icon"><img src="i.svg"></span>Name<th>Tags<th>Done'
    table = f"<table>{head}{row('Paint', paint, tags, box)}{row('Pay', pay, 'qq', '')}</table>"
    needs = stated("Needs", f'<a href="../Home%20{home}.html">Home</a>' * 2) + stated("Sum", "2*3*4<br>m")
    formula = '<span class="katex"><math><mi>x</mi><annotation>x_1</annotation></math>x</span>'
    files = {
        f"Home {home}.html": page("Home", "", table),
        f"Tasks {tasks}.html": page("Tasks", "", table),
        f"Tasks/Paint {paint}.html": page("Paint", needs, formula),
        f"Tasks/Pay {pay}.html": page("Pay", stated("Private", box), ""),
    }
    made.write_zip(tmp_path / "a.zip", files | ({f"Tasks {tasks}.csv": "Name\nPay\n"} if has_csv else {}))
    found = texts(tmp_path / "a.zip")
    for name in ("Home.md", "Tasks.md"):
        assert found[name].strip().splitlines()[2:] == [
            "| Name | Tags | Done |",
            "| --- | --- | --- |",
            "| [Paint](Tasks/Paint.md) | a, a | Yes |",
        ]
    assert found["Tasks/Paint.md"].splitlines()[4:] == [
        "| Needs | [Home](../Home.md), [Home](../Home.md) |",
        r"| Sum | 2\*3\*4<br>m |",
        "",
        "$x_1$",
    ]


def test_the_report_names_the_words_that_a_note_lacks(tmp_path: Path) -> None:
    stray = "<table><tr><td>a</td><td>b</td></tr><p>Stray</p></table><pre>c<div>d</div>e</pre>"
    content = f"<content><![CDATA[<en-note><en-todo/>R&D{stray}<en-crypt>qq</en-crypt></en-note>]]></content>"
    (tmp_path / "a.enex").write_text(f"<en-export><note><title>Oil</title>{content}</note></en-export>")
    made.write_joplin(tmp_path / "a.jex", made.joplin_note(6, "Oil", stray, 20, markup_language=2))
    body = macro("info", "<![CDATA[Stray]]>", icon="false") + macro("hide", "qq")
    made.write_zip(tmp_path / "a.zip", xml_export(xml_page(1, "Oil", body)))
    for name in ("a.enex", "a.jex", "a.zip"):
        assert ('Oil ("Stray")',) in [
            omission.names for omission in unfolded(tmp_path / name).omissions.build_report()
        ]


def test_callouts_of_notion() -> None:
    code = "```html\n<aside>\n\n\n</aside>\n```"
    for source, text in (
        ("<aside>\n💡 **Mind**\n\n</aside>\nEnd", "> [!note] 💡\n>\n> **Mind**\n\nEnd"),
        ('- a\n  <aside>\n  <img src="i.svg" />\n\n  b\n  </aside>', "- a\n  > [!note]\n  >\n  > b\n"),
        ("<aside>\n<aside>\na\n</aside>\nb\n</aside>", "> [!note]\n>\n> > [!note]\n> >\n> > a\n>\n> b\n"),
        (code, code),
        (code.replace("`", "~"), code.replace("`", "~")),
        ("<aside>\n💡 ```\n</aside>\n```\n</aside>", "> [!note] 💡\n>\n> ```\n> </aside>\n> ```\n"),
    ):
        assert convert_callouts(source) == text


def test_xhtml_that_is_not_well_formed_keeps_its_words() -> None:
    source = '<en-note><div>R&D<br>a < b<br></br><img alt="c>d">&#101;</div></div>f</en-note>'
    assert markdown_of_xhtml(source) == "R&D  \na < b  \nc>de\n\nf"


def test_a_table_of_data_stays_within_one_of_layout() -> None:
    data = "<table><tr><th>a</th><th>b</th></tr><tr><td>1</td><td>2</td></tr></table>"
    layout = f"<table><tr><th colspan=2>Both</th></tr><tr><td>{data}</td><td>{data}</td></tr></table>"
    assert markdown_of_html(layout) == "Both" + 2 * "\n\n| a | b |\n| --- | --- |\n| 1 | 2 |"


def test_html_becomes_markdown() -> None:
    table = "<table><tr><th>a</th><th>b|c</th></tr><tr><td>1</td><td><p>2</p><p>3</p></td></tr></table>"
    assert markdown_of_html(table) == "| a | b\\|c |\n| --- | --- |\n| 1 | 2<br>3 |"
    assert markdown_of_html("<p>2 * 3 = 6, *a* [b](c) &lt;d&gt; snake_case</p>") == (
        "2 * 3 = 6, \\*a* \\[b](c) \\<d> snake_case"
    )
    assert (
        markdown_of_html("<p><b> bold </b>and <i></i><a href='x y'>link</a></p>")
        == "**bold** and [link](<x y>)"
    )
    assert markdown_of_html("<pre>a\n  b</pre><blockquote><p>c</p></blockquote>") == "```\na\n  b\n```\n\n> c"
    assert markdown_of_html("<div>" * 5000 + "deep") == "deep"


class TestHostile:
    """Each is refused with a clear line, and nothing is left half written elsewhere."""

    def refused(self, path: Path) -> str:
        with pytest.raises(CaptureError) as error:
            unfolded(path)
        return error.value.message

    def test_paths_out_of_the_folder(self, tmp_path: Path) -> None:
        path = tmp_path / "a.zip"
        made.write_zip(path, {"a.md": "a", "../../b.md": "b"})
        assert self.refused(path) == "a.zip has an entry outside its folder: '../../b.md'"
        assert not (tmp_path.parent / "b.md").exists()

    def test_names_in_other_exports_are_only_names(self, tmp_path: Path) -> None:
        path = tmp_path / "N.enex"
        note = made.enex_note("../../up", "x", after=made.enex_resource(b"x", "text/plain", "/etc/../passwd"))
        path.write_text(made.enex(note))
        assert set(unfolded(path).keys) == {"N/-..-up.md", "N/attachments/-etc-..-passwd"}

    def test_an_archive_without_end(self, tmp_path: Path) -> None:
        path = tmp_path / "a.zip"
        with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
            archive.writestr("a.md", "a")
            archive.writestr("b.md", bytes(1024 * 1024))
            # The directory at the end is all that is read before the refusal.
            archive.getinfo("b.md").file_size *= 300
        assert "times its size" in self.refused(path)

    def test_entities(self, tmp_path: Path) -> None:
        path = tmp_path / "N.enex"
        bomb = '<!DOCTYPE en-export [<!ENTITY a "aaaa"><!ENTITY b "&a;&a;&a;">]>'
        path.write_text(f"{bomb}<en-export><note><title>&b;</title></note></en-export>")
        assert "declares entities" in self.refused(path)
        inner = '<!DOCTYPE en-note [<!ENTITY a "aaaa"><!ENTITY b "&a;&a;">]><en-note>x&nbsp;&b; y</en-note>'
        assert "aaaa" not in markdown_of_xhtml(inner)

    def test_an_external_entity_is_not_read(self, tmp_path: Path) -> None:
        (tmp_path / "secret").write_text("secret")
        source = f'<!DOCTYPE a [<!ENTITY x SYSTEM "file://{tmp_path}/secret">]><en-note>&x;</en-note>'
        assert "secret" not in markdown_of_xhtml(source)

    def test_a_full_volume_is_noticed_while_writing(self, tmp_path: Path) -> None:
        made.write_evernote(tmp_path / "N.enex")
        found = detect_export_format(tmp_path / "N.enex")

        def full(size: int) -> None:
            raise DomainError("no-room", "full")

        assert found is not None
        with pytest.raises(DomainError, match="full"):
            list(found.convert(tmp_path / "N.enex", ConversionOutput(tmp_path, "N.enex", full)))

    def test_a_cut_file_gives_what_stands_before(self, tmp_path: Path) -> None:
        made.write_evernote(tmp_path / "N.enex")
        os.truncate(tmp_path / "N.enex", (tmp_path / "N.enex").stat().st_size - 400)
        out = unfolded(tmp_path / "N.enex")
        assert (out.note_count, len(out.problems)) == (1, 1)


@pytest.mark.parametrize(("separator", "encoding"), [(";", "cp1252"), ("\t", "utf-16"), (", ", "utf-8")])
def test_a_table_that_a_spreadsheet_saved(tmp_path: Path, separator: str, encoding: str) -> None:
    rows = ['"Title"|URL|time_added|status', "Käse und Brötchen|https://example.org/|1|archive", "|||"]
    (tmp_path / "a.csv").write_bytes("\r".join(rows).replace("|", separator).encode(encoding))
    out = unfolded(tmp_path / "a.csv")
    assert (list(out.keys), out.notices) == (["Käse und Brötchen.md"], [])


def test_a_private_address_stays_private_and_titles_stay_whole(tmp_path: Path) -> None:
    title = "Router 👩\u200d🔧"
    (tmp_path / "a").write_text(json.dumps([{"description": title, "extended": "", "href": "http://nas/"}]))
    [text] = texts(tmp_path / "a").values()
    assert title in text and 'private: "true"' in text


def test_a_workspace_of_notion_in_parts(tmp_path: Path) -> None:
    page, table = f"Boats {'a' * 32}.md", f"Sails {'b' * 32}"
    made.write_zip(tmp_path / "1", {page: f"[Sails]({table.replace(' ', '%20')}.csv)"})
    made.write_zip(tmp_path / "2", {f"{table}.csv": "a", f"{table}_all.csv": "a\nb"})
    made.write_zip(tmp_path / "a.zip", {f"Export-x-Part-{n}.zip": (tmp_path / n).read_bytes() for n in "12"})
    assert texts(tmp_path / "a.zip")["Boats.md"] == "[Sails](Sails.md)"


def test_keep_in_another_language(tmp_path: Path) -> None:
    note = {
        "isTrashed": False,
        "userEditedTimestampUsec": 1_700_000_000_000_000,
        "listContent": [{"text": "Rope", "isChecked": True}],
        "labels": [{"name": "boat"}],
        "attachments": [{"filePath": "p.jpeg", "mimetype": "image/jpeg"}],
    }
    files = {"a.json": json.dumps(note), "b.json": json.dumps({**note, "isTrashed": True}), "p.jpg": "p"}
    made.write_zip(tmp_path / "a.zip", {f"Takeout/Notizen/{name}": one for name, one in files.items()})
    assert texts(tmp_path / "a.zip") == {
        "Rope.md": '---\ntitle: "Rope"\ntags: ["boat"]\n---\n- [x] Rope\n\n![](attachments/p.jpg)\n'
    }
    with zipfile.ZipFile(tmp_path / "a.zip") as zipped, tarfile.open(tmp_path / "a.tgz", "w:gz") as archive:
        zipped.extractall(tmp_path)
        (tmp_path / "Takeout/Notizen/z.jpg").write_bytes(os.urandom(2**21))
        archive.add(tmp_path / "Takeout", "Takeout")
    assert "![](attachments/p.jpg)" in texts(tmp_path / "a.tgz")["Rope.md"]
    (tmp_path / "cut.tgz").write_bytes((tmp_path / "a.tgz").read_bytes()[:-999])
    with pytest.raises(CaptureError, match="cannot be read"):
        unfolded(tmp_path / "cut.tgz")


@pytest.mark.parametrize(
    ("right", "wrong"),
    [
        ("long", "long<![CDATA[x]]><div>y</div>"),
        ("long", "long\x0b"),
        ("</title>", " & knots</title>"),
        ("</note>", "<a></b></note>"),
        ("</note>", "</nose>"),
        ("</note>", "</note>&"),
    ],
)
def test_a_damaged_evernote_note_is_named_and_costs_no_other(tmp_path: Path, right: str, wrong: str) -> None:
    notes = [made.enex_note(title, "It is long", "20240102T030405Z") for title in ("Rope", "Net", "Oar")]
    (tmp_path / "N.enex").write_text(made.enex(*(one.replace(right, wrong) for one in notes[:2]), notes[2]))
    out = unfolded(tmp_path / "N.enex")
    assert sorted(out.keys) == ["N/Net.md", "N/Oar.md", "N/Rope.md"] and len(out.problems) == 2
    assert all("It is long" in (out.folder / name).read_text() for name in out.keys)


def test_simplenote_and_bear_leave_their_trash_and_keep_notes_private(tmp_path: Path) -> None:
    notes = {"activeNotes": [{"id": "1", "content": "Rope\r\nlong"}], "trashedNotes": [{"content": "Old"}]}
    made.write_zip(tmp_path / "a.zip", {"source/notes.json": json.dumps(notes), "trash/Old.txt": "Old"})
    assert texts(tmp_path / "a.zip") == {"Rope.md": '---\ntitle: "Rope"\n---\nRope\nlong\n'}
    files = {}
    for name, trashed in (("Rope", 0), ("Old", 1)):
        facts = {"net.shinyfrog.bear": {"trashed": trashed, "creationDate": "2023-11-14T22:13:20Z"}}
        files[f"{name}.textbundle/info.json"] = json.dumps(facts)
        files[f"{name}.textbundle/text.md"] = "---\ndraft: true\n---\nLong"
    made.write_zip(tmp_path / "b.bear2bk", dict(files))
    [(name, text)] = texts(tmp_path / "b.bear2bk").items()
    assert name == "Rope.md" and text.startswith('---\nprivate: "true"')


@pytest.mark.parametrize(
    "table",
    [
        'URL,Title,Selection,Folder,Timestamp,Tags\nhttps://example.org/,A,,b,1700000000,"[""a""]"',
        "title,excerpt,url,folder,tags,created,cover\nA,,https://example.org/,b,a,2023-11-14T22:13:20.000Z,",
        "Title,URL,Document tags,Saved date\nA,https://example.org/,\"['a', 'b']\",2023-11-14 22:13:20+00:00",
    ],
)
def test_tables_of_other_services(tmp_path: Path, table: str) -> None:
    (tmp_path / "a.csv").write_text(table)
    [text] = texts(tmp_path / "a.csv").values()
    assert text == '---\ntitle: "A"\ntags: ["a", "b"]\nurl: "https://example.org/"\n---\n\n'


def test_names_in_a_zip_are_read_as_they_were_meant(tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    made.write_zip(path, {"MXXXwe.md": "a", "sea\\Tern.md": "b", "Plan: May.md": "c"})
    path.write_bytes(path.read_bytes().replace(b"XXX", "o\u0308".encode()))
    assert set(texts(path)) == {"Möwe.md", "sea/Tern.md", system.allowed_name("Plan: May.md")}
