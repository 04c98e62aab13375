"""The real English model. Hugging Face's cache keeps it between tests and runs."""

from __future__ import annotations

from functools import cache
from pathlib import Path

from pknd.formats.embedding.embedder import Download
from pknd.formats.embedding.models import ModelError


@cache
def english_model() -> Path:
    return Download("system").folder_of("english")


def why_no_model() -> str | None:
    try:
        english_model()
    except ModelError as error:
        return str(error)
    return None
