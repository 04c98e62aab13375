"""The names of circles and their members (SPEC, Circles, Named circles).

Each Python brings its own release of Unicode. So what is valid rests on fixed tables, and not on `str`.
"""

from unicodedata import normalize

from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.text.unassigned import UNASSIGNED

CIRCLE_NAME_BYTES = 32
"""Size limit of a circle's name.

The field `audience` must have room for the name, after 27 characters for the owner's hash and a slash.
"""
MEMBER_NAME_BYTES = 32
"""Size limit of a person's name in a roster.

The names of all a circle's people then fit into the room that a grant otherwise uses for earlier keys.
"""
_FORBIDDEN = lazy_pattern(
    r"[\x00-\x1f/\x7f-\xa0\xad\u0600-\u0605\u061c\u06dd\u070f\u0890\u0891\u08e2\u1680\u180e\u2000-\u200f"
    r"\u2028-\u202f\u205f-\u2064\u2066-\u206f\u3000\ud800-\uf8ff\ufeff\ufff9-\ufffb\U000110bd\U000110cd"
    r"\U00013430-\U0001343f\U0001bca0-\U0001bca3\U0001d173-\U0001d17a\U000e0001\U000e0020-\U000e007f"
    r"\U000f0000-\U0010ffff]"
)
"""The slash, and what is for private use or invisible: controls, formats, and all spaces but one."""


def is_circle_name(name: str) -> bool:
    """Tell whether a reader accepts a circle's name: one short line without a slash."""
    return 0 < len(name.encode(errors="replace")) <= CIRCLE_NAME_BYTES and name == _as_line(name)


def may_write_circle_name(name: str) -> bool:
    """Tell whether a new name is valid for all releases. Up to 0.15, each refused what its Python lacked."""
    return is_circle_name(name) and not UNASSIGNED.search(name)


def read_member_name(text: str) -> str:
    """Sanitise and shorten a name that a peer gives to a person. The result may be empty."""
    return _as_line(text).encode()[:MEMBER_NAME_BYTES].decode(errors="ignore").rstrip(" ")


def member_name(text: str) -> str:
    """Make a person's name fit to be written, so that all releases read it alike. The result may be empty."""
    return read_member_name(UNASSIGNED.sub(" ", text))


def _as_line(text: str) -> str:
    line = " ".join(filter(None, _FORBIDDEN.sub(" ", text).split(" ")))
    # Only for the characters of Unicode 14 does every Python give the same normal form.
    return line if UNASSIGNED.search(line) else normalize("NFC", line)
