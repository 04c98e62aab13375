"""An export stays private under a document's name."""

import json
from zipfile import ZipFile

import pytest

from pknd.formats.capture.exports.archive_privacy import is_archive_or_export


@pytest.mark.parametrize("name", ["chat.docx", "chat.key", "chat.svgz", "chat"])
def test_a_renamed_export_is_no_document(name, tmp_path):
    message = {"type": "message", "user": "U1", "text": "between us", "ts": "1700000000.000100"}
    with ZipFile(tmp_path / name, "w") as archive:
        archive.writestr("users.json", json.dumps([{"id": "U1", "name": "ada"}]))
        archive.writestr("channels.json", json.dumps([{"id": "C1", "name": "general", "members": ["U1"]}]))
        archive.writestr("dms.json", json.dumps([{"id": "D1", "members": ["U1"]}]))
        archive.writestr("D1/2024-01-01.json", json.dumps([message]))
    assert is_archive_or_export(tmp_path / name)


def test_a_document_is_no_export(tmp_path):
    for name, entry in {"talk.key": "Index/Document.iwa", "letter.docx": "[Content_Types].xml"}.items():
        with ZipFile(tmp_path / name, "w") as archive:
            archive.writestr(entry, "")
        assert not is_archive_or_export(tmp_path / name)
