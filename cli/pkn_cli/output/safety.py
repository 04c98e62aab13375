"""The lines that say whether the user could come back after losing this computer."""

from pkn_cli.output.amounts import ago
from pkn_cli.output.command_hints import typed
from pkn_protocol.control.backups import (
    WORDS_CONFIRMED,
    WORDS_UNSEEN,
    Safety,
    describe_backup,
    describe_only_here,
    describe_words,
)
from pkn_protocol.control.status import Status


def safety_fields(status: Status) -> list[tuple[str, str]]:
    """List the state's parts with their names. A damaged database cannot tell them."""
    safety = status.safety
    if safety is None:
        return []
    backup = describe_backup(safety, ago)
    if safety.backup is None and status.backup is None:
        backup += f"; for nightly ones: {typed('config set backup_folder FOLDER')}"
    return [
        ("recovery words", advise_on_words(status, safety)),
        ("last backup", backup),
        ("only here", describe_only_here(safety)),
    ]


def advise_on_words(status: Status, safety: Safety) -> str:
    words = describe_words(safety)
    if safety.words == WORDS_UNSEEN and status.author_secret_on_disk:
        words += f"; to see them: {typed('identity recovery-words')}"
    elif safety.words == WORDS_UNSEEN:
        words += "; show them on a computer that has them"
    elif safety.words != WORDS_CONFIRMED:
        words += f": {typed('identity check-words')}"
    elif status.author_secret_on_disk and status.recovered is None:
        words += f"; still on this disk; to remove them: {typed('identity recovery-words --confirm')}"
    return words
