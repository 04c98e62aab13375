"""Calls of the system's service manager."""

from __future__ import annotations

import subprocess

from pkn_cli.failures import Failure
from pkn_cli.output.advised import typed

_SECONDS = 30.0


def call(*command: str) -> str:
    """Run a command of the service manager, and return its output.

    Raises:
        Failure: it is missing, or failed; with the first line that it printed.
    """
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=_SECONDS, check=False)
    except FileNotFoundError:
        raise Failure(
            "no-service-manager",
            f"this system has no {command[0]}",
            f"let your own start-up script run: {typed('up')}",
        ) from None
    except subprocess.TimeoutExpired:
        raise Failure("timed-out", f"{' '.join(command)} did not end within {_SECONDS:.0f} s") from None
    if done.returncode != 0:
        said = (done.stderr or done.stdout).strip().splitlines()
        raise Failure(
            "service-failed",
            f"{' '.join(command)} failed: {said[0] if said else f'status {done.returncode}'}",
        )
    return done.stdout
