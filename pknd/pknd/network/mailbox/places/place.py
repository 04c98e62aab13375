"""The interface to the storage of a mailbox: a folder, WebDAV or S3."""

from __future__ import annotations

from enum import StrEnum
from typing import Protocol

from pkn_protocol.control.errors import ErrorCode
from pknd.base.errors import DomainError

ROOT = "pkn-mailbox"
"""The subfolder of the user's place that has all files."""
MARKER, MARKER_TEXT = ".pknignore", b"*\n"
"""Keeps older releases from publishing a mailbox that lies in a followed folder."""
MAX_LISTED_FILES = 200_000
"""Most files of one listing, which stays in memory."""


class Failure(StrEnum):
    GONE = "gone"
    FULL = "full"
    TOO_LARGE = "too-large"
    DENIED = "denied"
    LOGIN = "login"
    """Each further try may bring a company's account closer to being locked."""
    UNREADABLE = "unreadable"
    """The storage answers, but keeps back a file that it lists."""
    UNREACHABLE = "unreachable"
    """It may pass by itself: no network, a throttling server, a file that is still being downloaded."""


_HINTS = {
    Failure.GONE: "check that the drive is connected and the place is shared with you, or name it again",
    Failure.FULL: "make room there",
    Failure.TOO_LARGE: "make room there, or raise the server's limit for uploads",
    Failure.DENIED: "check that you may read, write and delete files there",
    Failure.LOGIN: "check your access, or name it again with the right password; else pkn waits six hours",
    Failure.UNREADABLE: "",
    Failure.UNREACHABLE: "",
}


class PlaceError(DomainError):
    """A failure of the storage. Its message names no password."""

    def __init__(self, kind: Failure, message: str, hint: str = "") -> None:
        code = ErrorCode.NO_ROOM if kind in (Failure.FULL, Failure.TOO_LARGE) else ErrorCode.UNREACHABLE
        super().__init__(code, message, hint or _HINTS[kind])
        self.kind = kind


def gone(address: str) -> PlaceError:
    return PlaceError(Failure.GONE, f'"{address}" has no folder {ROOT}')


def full(address: str) -> PlaceError:
    return PlaceError(Failure.FULL, f'the storage "{address}" is full')


def denied(address: str, *, is_login: bool = False) -> PlaceError:
    return PlaceError(
        Failure.LOGIN if is_login else Failure.DENIED, f'the storage "{address}" refuses access'
    )


def overfull(address: str) -> PlaceError:
    return PlaceError(
        Failure.FULL, f'"{address}" has too many files to list', f"move other programs' files out of {ROOT}"
    )


class Place(Protocol):
    """The files in `ROOT`. Each call ends in time, or raises `PlaceError`."""

    async def create(self) -> None:
        """Make `ROOT` if it is missing, and prove that it can be written. No other call makes it."""

    async def list(self) -> dict[str, int]:
        """List the names and sizes of all files."""

    async def read(self, name: str, most: int) -> bytes | None:
        """Read a file; None if it is missing, no plain file, or longer than `most` bytes."""

    async def write(self, name: str, data: bytes) -> None:
        """Write a file, in place of one with that name."""

    async def delete(self, name: str) -> None:
        """Delete a file, unless it is missing."""

    async def close(self) -> None: ...
