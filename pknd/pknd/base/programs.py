"""Finding and running of external programs.

Threads wait for the programs, because the event loop does not support subprocesses on Windows.
"""

from __future__ import annotations

import asyncio
import os
import shutil
import threading
from pathlib import Path
from subprocess import DEVNULL, PIPE, STDOUT, Popen
from typing import IO

from pkn_system import system

_COMMON_PROGRAM_FOLDERS = ("/usr/local/bin", "/opt/homebrew/bin")
"""Folders where programs are often installed. A daemon that starts at login may not have them on its PATH."""
_CHUNK_BYTES = 65536
_OUTPUT_DRAIN_TIMEOUT_SECONDS = 3.0
"""The longest wait for the remaining output after a program has ended.

A child process of that program may keep the pipe open for ever.
"""


def find_program(name: str, *windows_folders: str) -> str | None:
    """Find an installed program, also in the folders where its installer puts it."""
    roots = [root for key in ("LOCALAPPDATA", "PROGRAMFILES") if (root := os.environ.get(key))]
    # An installer adds its folder to PATH, but a running daemon keeps its old PATH.
    install_folders = [
        Path(root, folder) for folder in (*windows_folders, "Microsoft/WinGet/Links") for root in roots
    ]
    matches = (
        shutil.which(name, path=folder) for folder in (None, *_COMMON_PROGRAM_FOLDERS, *install_folders)
    )
    return next(filter(None, matches), None)


async def output_of(*command: str, with_errors: bool = False) -> bytes:
    """Run a program to its end, and return its standard output. Cancelling the call kills the program."""
    process = system.start_detached(
        command, stdin=DEVNULL, stdout=PIPE, stderr=STDOUT if with_errors else DEVNULL
    )
    try:
        # Shielded, so that the thread runs in any case: it closes the pipe and collects the process.
        return await asyncio.shield(
            asyncio.get_running_loop().run_in_executor(None, _collect_output, process)
        )
    finally:
        process.kill()


def _collect_output(process: Popen[bytes]) -> bytes:
    # No temporary file: a backup must be able to say that the disk is full.
    chunks: list[bytes] = []

    def read(pipe: IO[bytes]) -> None:
        with pipe:
            while chunk := os.read(pipe.fileno(), _CHUNK_BYTES):
                chunks.append(chunk)

    reader = threading.Thread(target=read, args=(process.stdout,), name="pkn-pipe", daemon=True)
    reader.start()
    process.wait()
    reader.join(_OUTPUT_DRAIN_TIMEOUT_SECONDS)
    return b"".join(chunks.copy())
