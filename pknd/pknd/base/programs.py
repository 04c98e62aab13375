"""Child processes that run once. The event loop has no subprocesses of its own on Windows."""

from __future__ import annotations

import asyncio
from subprocess import DEVNULL, PIPE, STDOUT

from pkn_system import system


async def output_of(*command: str, with_errors: bool = False) -> bytes:
    """Run a program to its end, and return its standard output. Cancelling kills it."""
    process = system.start_apart(
        command, stdin=DEVNULL, stdout=PIPE, stderr=STDOUT if with_errors else DEVNULL
    )
    try:
        # Shielded, so that the thread runs in any case: it closes the pipe and collects the process.
        output, _ = await asyncio.shield(
            asyncio.get_running_loop().run_in_executor(None, process.communicate)
        )
    finally:
        process.kill()
    return output
