"""File types come from pkn's own table, whatever the system knows."""

import pytest

from pkn_protocol.media_types import media_type_for, suffix_for


@pytest.mark.parametrize(
    ("media_type", "suffix"),
    [
        ("text/markdown", ".md"),
        ("Text/Plain; charset=utf-8", ".txt"),
        ("image/webp", ".webp"),
        ("audio/wave", ".wav"),
        ("audio/AMR", ".amr"),
        ("application/vnd.oasis.opendocument.text", ".odt"),
        ("application/x-sh", ""),
        ("", ""),
    ],
)
def test_a_type_has_its_usual_suffix(media_type, suffix):
    assert suffix_for(media_type) == suffix


@pytest.mark.parametrize(
    ("name", "media_type"),
    [
        ("Flock.JPEG", "image/jpeg"),
        ("flock.avif", "image/avif"),
        ("https://radio.example/shows/1.m4a", "audio/mp4"),
        ("https://radio.example/shows/1", None),
        ("png", None),
    ],
)
def test_a_name_has_the_type_of_its_suffix(name, media_type):
    assert media_type_for(name) == media_type
