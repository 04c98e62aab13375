"""Texts in the encodings of Windows, of old Macs and of the East: read, told, and UTF-8 from then on."""

import codecs
import io
import struct
import zlib
from pathlib import Path

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from pkn_protocol.control.kinds import Kind
from pkn_protocol.text.encodings import decode_text
from pknd.formats.capture.exports.xml_stream import stream_xml_elements
from pknd.formats.capture.exports.zips import open_zip
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.files.rule_files import read_rule_file
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.sites.sources import read_site_file
from pknd.formats.media.pages.dokuwiki import AccessControlList
from pknd.importing.structure.outside_notes import _read_links
from tests.support.documents import zipped_in_code_page

WEST = "# Café à Genève\n\nUn café, s’il vous plaît. Le dîner était déjà prêt.\n"
RUSSIAN = "# Огород\n\nВесной я сею морковь и редис.\n"
JAPANESE = "# 庭のこと\n\n春になったら、にんじんと大根の種をまきます。\n"
CHINESE = "# 花园\n\n春天我播种胡萝卜和萝卜。\n"


@pytest.mark.parametrize(
    ("text", "encoding"),
    [
        (WEST, "utf-16"),
        (WEST, "utf-16-le"),
        (WEST, "utf-16-be"),
        (RUSSIAN, "utf-16-le"),
        (CHINESE, "utf-16-le"),
        (WEST, "utf-32"),
        (WEST, "cp1252"),
        *((text, "cp1252") for text in ("# Chair\n\n45 €\n", "# Keys\n\nDon’t forget.\n")),
        ("# Été\n\nIdée: café à Genève\n", "cp1252"),
        ("# Garten\n\nÄpfel und Birnen für 3 €\n", "cp1252"),
        ("# Żurek\n\nZakwas trzeba przygotować kilka dni wcześniej. Smacznego!\n", "cp1250"),
        ("# Kiln\n\nIt was rebuilt in the spring—the old lining had cracked—and holds its heat.\n", "cp1252"),
        ("# บันทึกการประชุม\n\nวันนี้เราคุยกันเรื่องการซ่อมเตาเผา\n", "cp874"),
        (RUSSIAN, "cp1251"),
        ("# Κήπος\n\nΤην άνοιξη σπέρνω καρότα και ραπανάκια.\n", "cp1253"),
        ("# גינה\n\nבאביב אני זורע גזר וצנוניות.\n", "cp1255"),
        ("# الحديقة\n\nفي الربيع أزرع الجزر والفجل.\n", "cp1256"),
        (JAPANESE, "shift_jis"),
        (JAPANESE, "euc-jp"),
        (JAPANESE, "iso2022_jp"),
        (CHINESE, "gbk"),
        (CHINESE, "gb18030"),
        ("# 花園\n\n春天我播種胡蘿蔔和蘿蔔，因為土壤太貧瘠了。\n", "big5"),
        ("# 정원\n\n봄에 당근과 무를 심는다.\n", "euc-kr"),
    ],
)
def test_a_note_is_read_in_its_encoding(text: str, encoding: str, tmp_path: Path) -> None:
    path = tmp_path / "note.md"
    path.write_bytes(text.encode(encoding))
    captured = capture_file(path)
    assert captured.text is not None
    assert captured.text.strip() == text.strip()
    assert captured.data == captured.text.encode()
    assert captured.title == text.partition("\n")[0].removeprefix("# ")
    assert captured.kind is Kind.NOTE
    told = " ".join(captured.warnings)
    assert "UTF-" in told and (encoding[:3] != "utf" or encoding[:6].upper() in told)


@pytest.mark.parametrize(
    "data",
    [
        b"\0\1qznllffpdnln",
        struct.pack("<6f", 8.7, 29.3, 15.5, 14.3, 5.7, 21.6),
        struct.pack("<12H", 284, 200, 217, 32, 188, 117, 215, 224, 152, 214, 194, 263),
    ],
    ids=["a header and a word", "fractions", "whole numbers"],
)
def test_a_small_binary_file_is_not_taken_for_utf16(data: bytes, tmp_path: Path) -> None:
    path = tmp_path / "readings.bin"
    path.write_bytes(data)
    captured = capture_file(path)
    assert (captured.kind, captured.data) == (Kind.FILE, data)


MISLEADING = st.sampled_from(
    [
        *("Alt+PageDown.", "+/v8-", "~{<:Ky2;S{#,~}", "C:\\a~ 5%", "GIF89a", "%PDF-1.4\n", "ID3", "\n"),
        *(
            f'<meta charset="{name}">'
            for name in ("shift_jis", "utf-16", "utf-7", "cp864", "cp500", "koi8-r")
        ),
        '<?xml version="1.0" encoding="iso-8859-1"?>',
        "# coding: hz\n",
    ]
)
LETTERS = st.characters(codec="utf-8", exclude_categories=["Cc"], exclude_characters="\ufeff")
PLAIN_WORDS = st.text(st.characters(min_codepoint=32, max_codepoint=126))


@given(st.lists(MISLEADING | PLAIN_WORDS | st.text(LETTERS)).map("".join), st.sampled_from([None, "utf-8"]))
@example("Alt+PageDown.", None)
@example("%PDF-1.4\n", "utf-8")
@example("plain " * 50_000 + "Größe", None)
def test_utf8_comes_out_unchanged(text: str, label: str | None) -> None:
    assert decode_text(text.encode(), label) == decode_text(text.encode("utf-8-sig"), label) == text


def test_a_stray_byte_in_utf8_is_told_and_spares_the_ascii(tmp_path: Path) -> None:
    path = tmp_path / "note.txt"
    path.write_bytes("Drei schöne Äpfel, ".encode() + b"und f\xfcnf Birnen\n")
    captured = capture_file(path)
    assert "Birnen" in (captured.text or "") and "if letters are wrong" in captured.warnings[0]


@pytest.mark.parametrize("encoding", ["utf-16", "gbk"])
def test_front_matter_that_names_no_readers_leaves_them_open(encoding: str, tmp_path: Path) -> None:
    path = tmp_path / "note.md"
    path.write_bytes(f"---\ntitle: 上海的花园\ntags: [种植, 春天]\n---\n{CHINESE}".encode(encoding))
    captured = capture_file(path)
    assert (captured.title, captured.audience) == ("上海的花园", None)


@pytest.mark.parametrize("zeros", [1, 3, 7, 40, 4096])
def test_zeros_behind_a_note_cost_neither_its_tag_nor_the_search_for_keys(zeros: int, tmp_path: Path) -> None:
    def captured(text: str) -> ParsedContent:
        (tmp_path / "note.md").write_bytes(text.encode() + bytes(zeros))
        return capture_file(tmp_path / "note.md")

    assert captured("# Salary\n\nI earn forty. #private\n").audience == "private"
    assert captured("# Tags\n\nWrite `#private` to keep a note.\n").audience is None
    key = "AKIA" + "QZ7RW2XK4MJT6BVN"
    assert [found.kind for found in captured(f"# Server\n\n{key}\n").credentials] == ["an AWS key"]


def test_zeros_in_a_large_note_do_not_cost_its_last_tag(tmp_path: Path) -> None:
    path = tmp_path / "note.txt"
    path.write_bytes(b"Salary\n" + bytes(999) + (b"forty " * 200 + b"\n") * 900 + b"\n#private\n")
    assert capture_file(path).audience == "private"


def test_a_stray_byte_does_not_defeat_a_byte_order_mark(tmp_path: Path) -> None:
    path = tmp_path / "note.md"
    text = "---\naudience: private\n---\n# Größe\n\nIt"
    path.write_bytes(text.encode("utf-8-sig") + b"\x92s forty.\n")
    captured = capture_file(path)
    assert (captured.title, captured.audience) == ("Größe", "private")
    assert read_site_file(path) == decode_text(path.read_bytes(), "latin-1") == f"{text}\ufffds forty.\n"


def test_a_stray_byte_in_an_ignored_note_spares_its_links(tmp_path: Path) -> None:
    path = tmp_path / "note.md"
    path.write_bytes("![](Größe.png)\n\nIt".encode() + b"\x92s forty.\n")
    assert "Größe.png" in _read_links(path)


def test_a_stray_byte_in_the_rules_of_a_wiki_opens_no_page(tmp_path: Path) -> None:
    (tmp_path / "acl.auth.php").write_bytes(b"# It\x92s ours\n" + "* @ALL 1\ngehälter @ALL 0\n".encode())
    assert AccessControlList(tmp_path).is_restricted(tmp_path / "pages" / "gehälter.txt")


def names_in_zip(path: Path, names: list[str], encoding: str, extra: bytes = b"") -> list[str]:
    path.write_bytes(zipped_in_code_page(dict.fromkeys(names, ""), encoding, extra))
    with open_zip(path, path.name) as archive:
        return [entry.filename for entry in archive.infolist()]


@pytest.mark.parametrize(
    ("names", "encoding"),
    [
        (["Заметки/Огород весной.md", "Заметки/Новая теплица.md", "index.md"], "cp866"),
        (["Notizen/Übersicht.md", "Notizen/Äpfel und Birnen.md"], "cp850"),
        (["Żurek śląski.md", "Książki.md"], "cp852"),
        (["予定表.md", "会議のメモ.md"], "cp932"),
        (["会议记录.md", "花园.md"], "gbk"),
        (["Größe.md", "Огород.md"], "utf-8"),
    ],
)
def test_names_in_a_zip_are_read_in_their_encoding(names: list[str], encoding: str, tmp_path: Path) -> None:
    assert names_in_zip(tmp_path / "notes.zip", names, encoding) == names


def test_a_name_that_a_zip_repeats_in_utf8_is_not_guessed(tmp_path: Path) -> None:
    name = "Κήπος.md".encode("cp869")
    field = struct.pack("<BL", 1, zlib.crc32(name)) + "Κήπος.md".encode()
    extra = struct.pack("<HH", 0x7075, len(field)) + field
    assert names_in_zip(tmp_path / "notes.zip", ["Κήπος.md"], "cp869", extra) == ["Κήπος.md"]


@pytest.mark.parametrize(
    ("declared", "encoding"),
    [
        *(("", "utf-8"), ("", "utf-8-sig"), ("UTF-8", "utf-8"), ("UTF-16", "utf-16"), ("UTF-16", "utf-8")),
        *(("ISO-8859-1", "latin-1"), ("windows-1250", "cp1250")),
        *(("ISO-8859-9", "iso8859-9"), ("US-ASCII", "utf-8"), ("UTF-16", "utf-16-le")),
    ],
)
def test_an_export_is_read_whose_first_accent_comes_late(declared: str, encoding: str) -> None:
    declaration = f'<?xml version="1.0" encoding="{declared}"?>' if declared else ""
    data = f"{declaration}<notes>{'<old>plain words</old>' * 5000}<note>Größe</note></notes>".encode(encoding)
    assert [note.text for note in stream_xml_elements(io.BytesIO(data), "notes.enex", "note")] == ["Größe"]


@pytest.mark.parametrize("chunks", [1, 2])
def test_an_export_is_read_whose_first_accent_lies_between_two_chunks(chunks: int) -> None:
    start = '<?xml version="1.0" encoding="US-ASCII"?><notes>'.ljust(chunks * 64 * 1024 - len("<note>Grö"))
    data = f"{start}<note>Größe</note></notes>".encode()
    assert [note.text for note in stream_xml_elements(io.BytesIO(data), "notes.enex", "note")] == ["Größe"]


@pytest.mark.parametrize(
    ("data", "text"),
    [
        ("Entwürfe/\r\n".encode("utf-16"), "Entwürfe/\r\n"),
        ("Entwürfe/\nf".encode("utf-8-sig") + b"\xfcnf\n", "Entwürfe/\nf\udcfcnf\n"),
    ],
)
def test_no_ignore_rule_is_lost_to_its_encoding(data: bytes, text: str, tmp_path: Path) -> None:
    (tmp_path / ".gitignore").write_bytes(data)
    assert read_rule_file(tmp_path / ".gitignore") == text


def test_a_page_is_read_as_it_says(tmp_path: Path) -> None:
    path = tmp_path / "page.html"
    source = '<html><head><meta charset="windows-1251"><title>Огород</title></head><p>Мы</p>'
    path.write_bytes(source.encode("cp1251"))
    captured = capture_file(path)
    assert captured.title == "Огород"
    assert captured.data == source.replace("windows-1251", "utf-8").encode()
    assert captured.warnings


@pytest.mark.parametrize(
    "data",
    [
        bytes(range(256)),
        codecs.BOM_UTF8[:2] + b"\x01\x02",
        b"\x89PNG\r\n\x1a\n" + bytes(99),
        b"\x00\x00\x01\x02\x03" * 99,
    ],
)
def test_bytes_stay_bytes(data: bytes, tmp_path: Path) -> None:
    path = tmp_path / "file"
    path.write_bytes(data)
    captured = capture_file(path)
    assert (captured.kind, captured.text, captured.data, captured.warnings) == (Kind.FILE, None, data, ())


@pytest.mark.parametrize(
    ("name", "head", "encoding"),
    [
        ("a.html", "<!doctype html><meta charset={}>", "windows-1251"),
        ("a.html", '<html><META http-equiv="Content-Type" content="text/html; charset={}">', "koi8-r"),
        ("a.xml", "<?xml version='1.0' encoding='{}'?>", "utf-16"),
    ],
)
def test_a_converted_file_declares_utf8(tmp_path: Path, name: str, head: str, encoding: str) -> None:
    body = f"<p>{RUSSIAN} charset=koi8-r</p>"
    (tmp_path / name).write_bytes((head.format(encoding) + body).encode(encoding))
    assert capture_file(tmp_path / name).data == (head.format("utf-8") + body).encode()


def test_a_converted_note_keeps_the_declaration_that_it_quotes(tmp_path: Path) -> None:
    text = f'<p align="center">{RUSSIAN}</p>\n\n    <meta charset="koi8-r">\n'
    (tmp_path / "a.md").write_bytes(text.encode("utf-16"))
    assert capture_file(tmp_path / "a.md").data == text.encode()
