"""The version of the running program. It is read once, since an upgrade changes what is installed."""

import re
from importlib.metadata import version

VERSION = version("pknd")
AGENT = f"pkn/{VERSION}"
"""The name of this program among peers."""


def release_numbers(text: str) -> tuple[int, ...]:
    """Read a release such as 0.5.0 for comparisons. Any other text, also a pre-release, gives no numbers."""
    found = re.fullmatch(r"\.".join(["(0|[1-9][0-9]{0,3})"] * 3), text)
    return tuple(map(int, found.groups())) if found else ()
