"""Check that prevents the sharing of a text or file that contains keys or passwords."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Step
from pknd.base.errors import DomainError
from pknd.formats.capture.files.reading import format_path
from pknd.formats.capture.files.unreadable import unreadable_error
from pknd.formats.capture.parsed_content import Credential
from pknd.formats.capture.secrets.contents import find_secret_in_content
from pknd.formats.capture.secrets.credentials import find_credentials
from pknd.formats.capture.secrets.files import find_secret_in_file
from pknd.formats.capture.syntax.comments import MARKDOWN, without_comments
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED

_MAX_NAMED_CREDENTIALS = 3


def describe_credentials(credentials: Sequence[Credential]) -> str:
    """Name the first few credentials of a file, such as "a GitHub token in line 8"."""
    names = ", ".join(map(str, credentials[:_MAX_NAMED_CREDENTIALS]))
    return f"{names} and more" if len(credentials) > _MAX_NAMED_CREDENTIALS else names


def check_secret(
    path: str | None, text: str | None, audience: str, credentials: Sequence[Credential] = ()
) -> None:
    """Refuse to share a file or text that contains keys or passwords. Blocking.

    `credentials` are those that the file's reader has found.
    """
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
        credentials = find_credentials(text) and find_credentials(without_comments(text, MARKDOWN))
    if secret is None and credentials:
        secret = describe_credentials(credentials)
    if secret is not None:
        readers = {PUBLIC: "everybody", TRUSTED: "the people you trust"}.get(audience, "other people")
        raise DomainError(
            ErrorCode.CONFIDENTIAL,
            f"{name} holds {secret}, and {readers} could read it",
            NextStep(Step.PUBLISH_ANYWAY),
        )


def refuse_secret(
    path: str | None, text: str | None, audience: str, credentials: Sequence[Credential] = ()
) -> None:
    """Do as `check_secret`, for a request that has no way to insist. Blocking."""
    try:
        check_secret(path, text, audience, credentials)
    except DomainError as error:
        if error.code != ErrorCode.CONFIDENTIAL:
            raise
        hint = "take it out of the text first; if it is only an example, replace most of it with xxxx"
        raise DomainError(error.code, error.message, hint) from None
