"""A damaged or empty file is called that."""

import zipfile
from pathlib import Path

import pytest

from pknd.formats.capture.exports.zips import open_zip
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.parsed_content import CaptureError


@pytest.mark.parametrize("name", ["prices.xlsx", "letter.docx", "bookmarks.html", "vault.zip"])
def test_an_empty_file_of_a_programs_format_is_refused(tmp_path: Path, name: str) -> None:
    (tmp_path / name).touch()
    with pytest.raises(CaptureError, match="is empty"):
        capture_file(tmp_path / name)


def test_a_damaged_zip_with_zstandard_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "vault.zip"
    with zipfile.ZipFile(path, "w", zipfile.ZIP_ZSTANDARD) as archive:
        archive.writestr("a.md", "# Resin\n")
    path.write_bytes(path.read_bytes().replace(b"\x28\xb5\x2f\xfd", b"\x28\xb5\x2f\x00"))
    with pytest.raises(CaptureError, match="damaged"), open_zip(path, path.name) as archive:
        archive.read("a.md")
