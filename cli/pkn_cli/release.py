"""The command's own release, and its refusal of a daemon that runs another one.

Because of this refusal, no other part of the command needs to know what other releases send or accept.
"""

import re
from enum import Enum, auto

from pkn_cli.failures import Failure

RELEASE = "0.16.0"
"""The version in pyproject.toml. Importing `importlib.metadata` to read it would slow down each command."""


class Accepted(Enum):
    """The daemons to which a command sends its requests."""

    OWN_RELEASE = auto()
    NOT_NEWER = auto()
    """For replacing the daemon. A newer one may have upgraded the home, which this release cannot open."""
    ANY_RELEASE = auto()


class OtherRelease(Failure):
    """Failure because the daemon runs another release. Those before 0.15.0 do not name theirs."""

    def __init__(self, release: str, installation: str, restart_command: str) -> None:
        self.is_newer = _numbers(release) > _numbers(RELEASE)
        daemon = f"pkn {release}" if release else "an earlier pkn"
        hint = f"run {restart_command}"
        if self.is_newer:
            hint = f"use the newer installation{installation and f' in {installation}'}, or update this one"
        super().__init__("other-release", f"your daemon runs {daemon}, and this command is {RELEASE}", hint)


def _numbers(release: str) -> list[int]:
    return [int(number) for number in re.findall("[0-9]{1,9}", release)[:3]]
