"""Check that prevents the sharing of a text or file that contains keys or passwords."""

from __future__ import annotations

from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Step
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.unreadable import unreadable_error
from pknd.formats.capture.secrets.contents import find_secret_in_content
from pknd.formats.capture.secrets.files import find_secret_in_file
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED


def check_secret(path: str | None, text: str | None, audience: str) -> None:
    """Refuse to share a file or text that contains keys or passwords. Blocking."""
    if audience == PRIVATE:
        return
    secret = None
    name = "the text"
    if path is not None:
        name = format_path(Path(path))
        try:
            secret = find_secret_in_file(path, Path(path).name) if Path(path).is_file() else None
        except OSError as error:
            raise unreadable_error(Path(path), error) from error
    elif text is not None:
        data = text.encode("utf-8", "replace")
        secret = find_secret_in_content("text.md", data, lambda: data)
    if secret is not None:
        readers = {PUBLIC: "everybody", TRUSTED: "the people you trust"}.get(audience, "other people")
        raise DomainError(
            ErrorCode.CONFIDENTIAL,
            f"{name} holds {secret}, and {readers} could read it",
            NextStep(Step.PUBLISH_ANYWAY),
        )
