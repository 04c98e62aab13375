"""Work on a home without a running daemon: its settings, and the repair of its database."""

from __future__ import annotations

import json
import subprocess
import sys

from pkn_cli.client import JsonObject, failure_of
from pkn_cli.context import App
from pkn_cli.failures import Failure

_SECONDS = 60.0


def settings_offline(app: App, act: str, *words: str) -> JsonObject:
    """Run pknd's own code to read or change the settings on disk.

    Raises:
        Failure: it refused, with the same message as a daemon.
    """
    return _asked(app, "pknd.storage.config", act, *words, about="the settings", seconds=_SECONDS)


def repair_offline(app: App, act: str) -> JsonObject:
    """Run pknd's own code to `check` the database or to repair it (`run`), without a time limit.

    Raises:
        Failure: it failed; the database has not changed.
    """
    return _asked(app, "pknd.storage.repair", act, about="the database", seconds=None)


def _asked(app: App, module: str, *words: str, about: str, seconds: float | None) -> JsonObject:
    # -P: Python must not load a module called pknd from the working folder.
    line = [sys.executable, "-P", "-m", module, str(app.home), *words]
    try:
        done = subprocess.run(line, capture_output=True, cwd="/", timeout=seconds, check=False)
    except subprocess.TimeoutExpired:
        problem = f"{about} could not be read within {seconds:.0f} seconds"
        raise Failure("timed-out", problem, "the disk or the machine may be very slow; try again") from None
    try:
        reply = json.loads(done.stdout)
    except ValueError:
        told = done.stderr.decode("utf-8", "replace").strip().splitlines()
        raise Failure("failed", f"{about} cannot be read: {told[-1] if told else 'no answer'}") from None
    if done.returncode != 0:
        raise failure_of(reply.get("error"))
    found: JsonObject = reply
    return found
