"""The files of a home that backups write or carry along. Each start needs their names, and not the store."""

from pathlib import Path

from pkn_system import presence

LAST_BACKUP_FILE_NAME = "last-backup.json"
LACKS_FILE_NAME = "backup-lacks.json"
"""Name of the file that lists what the last backup lacks.

The list is not in the database, because backups run in another process and only the daemon writes to the
database.
"""
LAST_COPIES_FOLDER = "last-copies"


def list_last_copies(home: Path) -> list[Path]:
    """List the files that exports have moved into the home, because the store lacks their content."""
    paths = sorted((home / LAST_COPIES_FOLDER).glob("[!.]*"))
    return [path for path in paths if presence.is_file(path) and not presence.is_symlink(path)]
