"""The record that the user turned Tor on at this very computer.

Backups and copied homes carry the setting `tor` to other computers, where an employer may forbid Tor.
The functions block.
"""

import shutil
from hashlib import sha256
from pathlib import Path

from pkn_system import presence, system
from pknd.base.disk import replace_file

_CONSENT_FILE_NAME = "computer"


def has_consent(tor_folder: Path) -> bool:
    try:
        return (tor_folder / _CONSENT_FILE_NAME).read_bytes() == _computer_digest()
    except FileNotFoundError:
        return False


def record_consent(tor_folder: Path) -> None:
    """Allow Tor on this computer. A folder from another one is emptied, so that no two share an onion."""
    if has_consent(tor_folder):
        return
    if presence.exists(tor_folder):
        shutil.rmtree(tor_folder)
    tor_folder.mkdir(mode=0o700)
    replace_file(tor_folder / _CONSENT_FILE_NAME, _computer_digest(), private=True)


def _computer_digest() -> bytes:
    # The system's id is confidential, and a home may be copied.
    return sha256(f"pkn tor {system.machine_id()}".encode()).hexdigest().encode()
