"""Check that stops a text or a file with keys or passwords from being shared."""

from __future__ import annotations

from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Step
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import shown
from pknd.formats.capture.files.unreadable import unreadable
from pknd.formats.capture.secrets.contents import secret_content
from pknd.formats.capture.secrets.files import secret_file
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED


def check_secret(path: str | None, text: str | None, audience: str) -> None:
    """Refuse to share a file or text that contains keys or passwords. Blocking."""
    if audience == PRIVATE:
        return
    secret, name = None, "the text"
    if path is not None:
        name = shown(Path(path))
        try:
            secret = secret_file(path, Path(path).name) if Path(path).is_file() else None
        except OSError as error:
            raise unreadable(Path(path), error) from error
    elif text is not None:
        data = text.encode("utf-8", "replace")
        secret = secret_content("text.md", data, lambda: data)
    if secret is not None:
        readers = {PUBLIC: "everybody", TRUSTED: "the people you trust"}.get(audience, "other people")
        raise DomainError(
            ErrorCode.CONFIDENTIAL,
            f"{name} holds {secret}, and {readers} could read it",
            NextStep(Step.PUBLISH_ANYWAY),
        )
