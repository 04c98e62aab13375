"""The backup program, run as a child process of the daemon so that a hanging drive blocks nothing else."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

from pknd.base.errors import DomainError
from pknd.base.programs import output_of


async def run_backup(action: str, home: Path, file: Path | str) -> dict[str, Any]:
    """Run one action of the backup program in a child process, and return its result. Raises DomainError."""
    program = (sys.executable, "-P", "-m", "pknd.storage.backup")
    output = await output_of(*program, action, "--home", str(home), "--file", str(file))
    last_event: dict[str, dict[str, Any]] = json.loads(output.splitlines()[-1]) if output else {}
    if error := last_event.get("error"):
        raise DomainError(error["code"], error["message"], error["hint"])
    if "result" not in last_event:
        raise DomainError("cut-off", "the backup ended before it was done")
    return last_event["result"]
