"""Pictures and films lose the place where they were taken, and nothing that one sees."""

import base64
import os
import struct
import subprocess
from io import BytesIO
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from PIL import Image, ImageOps, TiffImagePlugin

from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.traces.changes import join_pieces, reader_of
from pknd.formats.capture.traces.removal import (
    has_camera_metadata,
    may_reveal_location,
    plan_cleaning,
    strip_camera_metadata,
)
from pknd.items.contents.inline_photos import SVG, has_inline_location, strip_inline_metadata
from pknd.items.contents.payloads import is_content_of, plan_payload, removed_parts_in_file
from tests.support.photos import MAKER, NORTH_OF, PLACE, SIDEWAYS, photo

LOCATION = "+52.5200+013.4050/"
KINDS = ("JPEG", "PNG", "WEBP", "AVIF", "TIFF")


@pytest.mark.parametrize("kind", ["JPEG", "PNG", "WEBP"])
def test_place_and_camera_are_gone_and_the_picture_is_the_same(kind: str) -> None:
    data = photo(kind)
    assert MAKER.encode() in data
    clean = strip_camera_metadata(data)
    assert MAKER.encode() not in clean
    before, after = Image.open(BytesIO(data)), Image.open(BytesIO(clean))
    assert not after.getexif().get_ifd(PLACE)
    assert after.tobytes() == before.tobytes()
    assert after.info["icc_profile"] == before.info["icc_profile"]


@pytest.mark.parametrize("kind", ["JPEG", "PNG"])
def test_which_way_is_up_stays(kind: str) -> None:
    clean = Image.open(BytesIO(strip_camera_metadata(photo(kind, turned=SIDEWAYS))))
    assert clean.getexif()[0x0112] == SIDEWAYS
    upright = ImageOps.exif_transpose(clean)
    assert upright.size == (40, 64)


@pytest.mark.parametrize("kind", ["AVIF", "TIFF"])
def test_the_place_is_blanked_where_parts_cannot_be_left_out(kind: str) -> None:
    data = photo(kind)
    before = Image.open(BytesIO(data))
    assert before.getexif().get_ifd(PLACE)[2] == NORTH_OF
    clean = strip_camera_metadata(data)
    after = Image.open(BytesIO(clean))
    assert len(clean) == len(data)
    assert not after.getexif().get_ifd(PLACE)
    assert after.tobytes() == before.tobytes()
    assert (MAKER.encode() in clean) is (kind == "TIFF")


def test_city_and_street_are_blanked_in_a_tiff() -> None:
    fields = TiffImagePlugin.ImageFileDirectory_v2()
    street = b"12 Harbour Street, Rostock"
    for tag in (0x02BC, 0x83BB, 0x8649):
        fields[tag] = street
        fields.tagtype[tag] = 7
    written = BytesIO()
    Image.effect_noise((64, 40), 80).save(written, "TIFF", tiffinfo=fields)
    assert written.getvalue().count(street) == 3
    clean = strip_camera_metadata(written.getvalue())
    assert street not in clean
    assert Image.open(BytesIO(clean)).tobytes() == Image.open(written).tobytes()


@pytest.mark.parametrize("kind", ["TIFF", "DNG", "NEF"])
def test_a_raw_picture_loses_date_owner_and_serial_or_counts_as_uncleaned(kind: str) -> None:
    exif = {0xA431: "serial-4471", 0x927C: b"maker's note", 0x9003: "2026:05:04 10:11:12"}
    fields: dict[int, object] = {0x013B: "Zoe", 0x0132: "2026:06:07 08:09:10", 0x8769: exif}
    if kind != "TIFF":
        fields[0x014A] = 0
    if kind == "DNG":
        fields[0xC612] = b"\1\4\0\0"
    written = BytesIO()
    Image.new("L", (64, 40), 7).save(written, "TIFF", tiffinfo=fields)
    data = written.getvalue()
    clean = strip_camera_metadata(data)
    assert all(word in data and word not in clean for word in (b"Zoe", b"serial-4471", b"2026:"))
    assert (b"maker's note" in clean) is may_reveal_location(reader_of(data), len(data)) is (kind == "NEF")
    assert Image.open(BytesIO(clean)).tobytes() == Image.open(written).tobytes()


def tiff_with_place(fields: dict[int, object]) -> bytes:
    written = BytesIO()
    Image.new("L", (64, 40), 7).save(written, "TIFF", tiffinfo={PLACE: {18: "Rostock"}, **fields})
    return written.getvalue()


def test_a_tiff_that_lost_only_its_place_still_matches_its_file(tmp_path: Path) -> None:
    data = tiff_with_place({0x013B: "Zoe Quill", 0x8769: {0xA431: "serial-4471"}})
    entry = struct.pack("<HHII", 18, 2, 8, data.index(b"Rostock"))
    path = tmp_path / "pond.tif"
    path.write_bytes(data.replace(entry, bytes(12)).replace(b"Rostock", bytes(7)))
    stored = plan_payload(capture_file(path), None, keep_metadata=True)
    assert stored is not None
    path.write_bytes(data)
    assert is_content_of(capture_file(path), stored.payload, verbatim=False)
    parts = removed_parts_in_file(path, stored.payload) or ()
    assert b"".join(part.data for part in parts) == entry + b"Rostock\0"
    path.write_bytes(data.replace(b"Zoe", b"Ida"))
    assert removed_parts_in_file(path, stored.payload) is None


def test_a_tiff_without_its_exif_table_loses_its_place_all_the_same() -> None:
    data = tiff_with_place({0x013B: "Zoe Quill", 0x8769: 1 << 30})
    clean = strip_camera_metadata(data)
    assert all(word in data and word not in clean for word in (b"Zoe", b"Rostock"))
    assert may_reveal_location(reader_of(data), len(data))


@pytest.mark.parametrize("licence", ["https://creativecommons.org/licenses/by/4.0/", ""])
def test_a_drawing_keeps_its_author_only_with_a_licence(licence: str) -> None:
    svg = f'<svg><rdf:RDF><dc:creator>Zoe</dc:creator><cc:license rdf:resource="{licence}"/></rdf:RDF></svg>'
    assert strip_inline_metadata(svg, SVG).split() == (svg if licence else "<svg> </svg>").split()


def test_a_gif_loses_comment_and_xmp_and_still_loops() -> None:
    first, second = (Image.effect_noise((64, 40), noise) for noise in (20, 80))
    plain, commented = BytesIO(), BytesIO()
    first.save(plain, "GIF", save_all=True, append_images=[second], loop=0)
    first.save(commented, "GIF", save_all=True, append_images=[second], loop=0, comment="by Zoe")
    xmp = b"!\xff\x0bXMP DataXMP<x>Rostock</x>\1" + bytes(range(255, -1, -1)) + b"\0"
    assert strip_camera_metadata(commented.getvalue()[:-1] + xmp + b";") == plain.getvalue()
    for extra in (b"", xmp):
        data = commented.getvalue()[:-1] + extra + b";"
        assert has_camera_metadata(reader_of(data), len(data)) is bool(extra)
        assert has_inline_location(f"![](data:image/gif;base64,{base64.b64encode(data).decode()})") is bool(
            extra
        )


def test_the_preview_in_a_raw_picture_loses_its_metadata() -> None:
    fields = TiffImagePlugin.ImageFileDirectory_v2()
    preview = photo("JPEG", turned=SIDEWAYS)
    fields[0x002E] = preview
    fields.tagtype[0x002E] = 7
    written = BytesIO()
    Image.effect_noise((64, 40), 80).save(written, "TIFF", tiffinfo=fields)
    data = written.getvalue().replace(b"II*\0", b"IIU\0", 1)
    clean = strip_camera_metadata(data)
    at = data.index(preview)
    assert MAKER.encode() not in clean
    assert clean[:at] + clean[at + len(preview) :] == data[:at] + data[at + len(preview) :]
    shown = Image.open(BytesIO(clean[at : at + len(preview)]))
    assert shown.tobytes() == Image.open(BytesIO(preview)).tobytes()
    assert shown.getexif()[0x0112] == SIDEWAYS


def tags_of(film: Path) -> str:
    asked = ["ffprobe", "-loglevel", "error", "-show_entries", "format_tags", str(film)]
    return str(subprocess.run(asked, check=True, capture_output=True, text=True).stdout)


@pytest.mark.slow
@pytest.mark.needs("ffmpeg")
@pytest.mark.parametrize("kind", ["mp4", "mov"])
def test_a_film_keeps_its_title_and_loses_its_place(kind: str, tmp_path: Path) -> None:
    path = tmp_path / f"film.{kind}"
    said = [
        "-metadata",
        f"location={LOCATION}",
        "-metadata",
        "title=Harbour",
        "-movflags",
        "use_metadata_tags",
    ]
    source = ["-f", "lavfi", "-i", "testsrc2=duration=1:size=64x48:rate=5"]
    subprocess.run(
        ["ffmpeg", "-loglevel", "error", *source, *said[: None if kind == "mov" else 4], str(path)],
        check=True,
    )
    data = path.read_bytes()
    assert "+52.5" in tags_of(path)
    clean = strip_camera_metadata(data)
    path.write_bytes(clean)
    assert "+52.5" not in tags_of(path)
    assert ("Harbour" in tags_of(path)) is (kind == "mp4")
    frames = []
    for film in (data, clean):
        path.write_bytes(film)
        shown = ["ffmpeg", "-loglevel", "error", "-i", str(path), "-f", "framemd5", "-"]
        frames.append(subprocess.run(shown, check=True, capture_output=True).stdout)
    assert frames[0] == frames[1]


def box(kind: bytes, *parts: bytes) -> bytes:
    content = b"".join(parts)
    return struct.pack(">I4s", len(content) + 8, kind) + content


def numbers(*values: int) -> bytes:
    return struct.pack(f">{len(values)}I", *values)


def telemetry(places: list[int], length: int) -> bytes:
    """A track with a sample at each place, as action cameras write where they are."""
    table = box(
        b"stbl",
        box(b"stsz", numbers(0, length, len(places))),
        box(b"stsc", numbers(0, 1, 1, 1, 1)),
        box(b"stco", numbers(0, len(places), *places)),
    )
    handler = box(b"hdlr", numbers(0, 0), b"meta", bytes(13))
    return box(b"trak", box(b"mdia", handler, box(b"minf", table)))


def test_the_way_of_an_action_camera_is_blanked() -> None:
    fix = LOCATION.encode()
    head = box(b"ftyp", b"mp41", bytes(4))
    samples = box(b"mdat", b"frame", fix, b"frame", fix, b"frame")
    places = [(head + samples).index(fix), (head + samples).rindex(fix)]
    clean = strip_camera_metadata(head + samples + box(b"moov", telemetry(places, len(fix))))
    assert clean.startswith(head + samples.replace(fix, bytes(len(fix))))
    assert b"trak" not in clean
    in_fragments = head + box(b"moov", telemetry([], 0), box(b"mvex")) + samples
    assert not plan_cleaning(reader_of(in_fragments), len(in_fragments)).is_location_free


@pytest.mark.parametrize("first", [b"ftyp", b"mdat", b"free", b"skip"])
def test_a_long_film_loses_its_place_however_it_begins(first: bytes) -> None:
    fragments = (box(b"moof") + box(b"mdat", b"frame")) * 3000
    place = box(b"moov", box(b"udta", box(b"\xa9xyz", LOCATION.encode())))
    film = box(first, bytes(8)) + place + fragments
    assert LOCATION.encode() not in strip_camera_metadata(film)
    for data in (film, b"The " + first.replace(b"ftyp", b"last") + b" words of a text"):
        assert not may_reveal_location(reader_of(data), len(data))


def test_the_notes_of_a_camera_beside_a_film_are_blanked() -> None:
    note = box(b"meta", bytes(4), box(b"hdlr", bytes(8), b"nrtm"), box(b"xml ", b"<Place/>"))
    film = box(b"ftyp", b"XAVC", bytes(4)) + box(b"mdat", b"frame") + note
    clean = strip_camera_metadata(film)
    assert (len(clean), b"frame" in clean, b"Place" in clean) == (len(film), True, False)


def test_the_film_in_a_motion_photo_is_blanked() -> None:
    motion = photo("AVIF") + box(b"mpvd", b"ftypmp42 and a place")
    clean = strip_camera_metadata(motion)
    assert b"a place" not in clean
    assert Image.open(BytesIO(clean)).tobytes() == Image.open(BytesIO(motion)).tobytes()


@pytest.mark.parametrize("kind", ["JPEG", "PNG", "WEBP"])
def test_a_picture_that_is_cut_off_loses_its_place_all_the_same(kind: str) -> None:
    whole = photo(kind)
    # Some formats tell the place at their end.
    after = whole.index(MAKER.encode()) + len(MAKER)
    for size in (after, len(whole) - 12, len(whole) - 4):
        assert MAKER.encode() in whole[:size]
        assert MAKER.encode() not in strip_camera_metadata(whole[:size])


def test_a_stray_byte_between_the_parts_of_a_picture_keeps_no_place() -> None:
    whole = photo("JPEG")
    at = whole.index(b"\xff\xe1")
    damaged = whole[:at] + b"\0" + whole[at:]
    clean = strip_camera_metadata(damaged)
    assert MAKER.encode() not in clean
    assert Image.open(BytesIO(clean)).tobytes() == Image.open(BytesIO(damaged)).tobytes()


def test_a_jpeg_xl_picture_loses_its_metadata() -> None:
    head = box(b"JXL ", b"\r\n\x87\n") + box(b"ftyp", b"jxl ", bytes(4), b"jxl ")
    told = box(b"Exif", bytes(4), MAKER.encode()) + box(b"brob", b"xml ", MAKER.encode())
    code = box(b"jxlc", b"\xff\ncode")
    assert strip_camera_metadata(head + told + code) == head + code


def test_what_cannot_be_cleaned_is_told() -> None:
    for data in (b"FUJIFILMCCD-RAW 0201", b"RIFF\0\0\0\0WEBPVP8X", photo("AVIF")[:200]):
        assert may_reveal_location(reader_of(data), len(data))
    assert plan_cleaning(reader_of(b"text"), 4).is_location_free


@pytest.mark.slow
@pytest.mark.needs("ffmpeg")
@pytest.mark.parametrize("tag", [f"location={LOCATION}", "title=Pond"])
def test_a_converted_recordings_location_is_told(tmp_path: Path, tag: str) -> None:
    files = [tmp_path / f"pond.{suffix}" for suffix in ("mkv", "ogg", "flac", "mp3", "flv", "wmv")]
    outputs = [word for file in files for word in ("-metadata", tag, file)]
    subprocess.run(["ffmpeg", "-v", "error", "-f", "lavfi", "-i", "sine=duration=0.1", *outputs], check=True)
    for file in files:
        data = file.read_bytes()
        assert may_reveal_location(reader_of(data), len(data)) is (LOCATION in tag), file.name


@pytest.mark.parametrize(
    ("head", "notes"),
    [
        (b"RIFF\0\0\0\0AVI LIST", b"IDIT\x1a\0\0\0MON MAY 04 10:11:12 2026"),
        (b"RIFF\0\0\0\0AVI LIST", b"LIST\x20\1\0\0ncdt"),
        (b"\0\0\0\0G\x40\0\x10", bytes.fromhex("17ee8c60f84d11d98cd60800200c9a66") + b"MDPM"),
    ],
)
def test_a_cameras_notes_in_avi_and_avchd_are_told(head: bytes, notes: bytes) -> None:
    plain = head + b"frame" * 100
    assert not may_reveal_location(reader_of(plain), len(plain))
    assert may_reveal_location(reader_of(plain + notes), len(plain + notes))


def test_pieces_are_read_as_one_file() -> None:
    data = os.urandom(50)
    assert (
        join_pieces([(3, 10), b"new", 4, (20, 50)], reader_of(data))
        == data[3:10] + b"new" + bytes(4) + data[20:]
    )


def test_a_film_behind_a_photo_is_left_out() -> None:
    assert b"ftypmp42 and a place" not in strip_camera_metadata(
        photo("JPEG") + b"\0\0\0\x18ftypmp42 and a place"
    )


def test_what_is_no_picture_stays() -> None:
    for data in (
        b"",
        b"text",
        b"\xff\xd8",
        b"\x89PNG\r\n\x1a\n",
        b"\x89PNG\r\n\x1a\n" + bytes(range(200)),
        b"RIFF\0\0\0\0WEBPVP8X",
    ):
        assert strip_camera_metadata(data) == data


@given(st.integers(0, 4000), st.binary(max_size=8), st.sampled_from(KINDS))
def test_damaged_pictures_do_no_harm(at: int, damage: bytes, kind: str) -> None:
    data = PHOTOS[kind]
    strip_camera_metadata(data[:at] + damage + data[at + len(damage) :])
    strip_camera_metadata(data[:at])


PHOTOS = {kind: photo(kind) for kind in KINDS}
