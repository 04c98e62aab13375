"""Calls of the program that makes and restores backups. It needs no daemon, and disturbs none."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Sequence

from pkn_cli.client import JsonObject
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.amounts import size
from pkn_cli.output.progress import StatusLine


def run_backup(app: App, act: str, options: Sequence[str] = (), *, secret: str = "") -> JsonObject:
    """Run one act of `pknd.storage.backup` with a status line, and return its result.

    Raises:
        Failure: it refused, or failed.
    """
    line = [sys.executable, "-P", "-m", "pknd.storage.backup", act, "--home", str(app.home), *options]
    with (
        StatusLine("reading", enabled=not app.json) as shown,
        subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program,
    ):
        if program.stdin is None or program.stdout is None:
            raise RuntimeError("the pipes were not made")
        try:
            program.stdin.write(secret.encode("utf-8", "surrogateescape"))
            program.stdin.close()
        except BrokenPipeError:
            pass  # the program ended early, and its output says why
        for event in map(json.loads, program.stdout):
            if "result" in event:
                result: JsonObject = event["result"]
                return result
            if "error" in event:
                raise Failure(event["error"]["code"], event["error"]["message"], event["error"]["hint"])
            progress = event["progress"]
            done = min(progress["done"], progress["total"])
            shown.amount(done, progress["total"], f"{size(done)}  {progress['what']}")
    raise Failure("cut-off", "the work ended before it was done", "run it again")
