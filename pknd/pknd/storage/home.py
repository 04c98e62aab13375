"""The home: the folder where one person's daemon keeps everything."""

import os
import shutil
import tempfile
from pathlib import Path

from pkn_protocol.values import value_class
from pkn_system import system
from pkn_system.home import has_temporary_folder, is_in_app_package
from pknd.base.errors import DomainError
from pknd.storage.store.engine.lock import LOCK_NAME

_FOLDER_MODE = 0o700
# A folder with any of these names in it is a home, so its permissions may be tightened.
_HOME_MARKER_FILE_NAMES = frozenset({LOCK_NAME, "keys", "config.toml", "pkn.db"})
_VOLUME_SYSTEM_FILES = frozenset(
    {"lost+found", ".zfs", ".snapshot", ".snapshots", ".DS_Store", ".fseventsd", ".Spotlight-V100"}
    # Synology and QNAP
    | {"@eaDir", "#recycle", "#snapshot", "@Recycle", "@Recently-Snapshot", ".@__thumb"}
)


class HomeUnusable(DomainError):
    """The folder cannot be used as a home."""

    def __init__(self, message: str, hint: str) -> None:
        super().__init__("home-unusable", message, hint)


@value_class
class Home:
    """The paths of the files in one home. `folder` is absolute, with symbolic links resolved."""

    folder: Path

    @property
    def config(self) -> Path:
        return self.folder / "config.toml"

    @property
    def keys(self) -> Path:
        return self.folder / "keys"

    @property
    def database(self) -> Path:
        return self.folder / "pkn.db"

    @property
    def blocks(self) -> Path:
        return self.folder / "blocks"

    @property
    def tor(self) -> Path:
        """Folder with the onion's key and tor's other files. No backup includes it."""
        return self.folder / "tor"

    @property
    def models(self) -> Path:
        """Folder with the models in use, converted for CTranslate2. No backup includes it."""
        return self.folder / "models"

    @property
    def log(self) -> Path:
        return self.folder / "pknd.log"

    @property
    def last_start(self) -> Path:
        """File with the settings from the command line of the last run."""
        return self.folder / "last-start.json"

    @property
    def temporary(self) -> Path:
        """Folder for temporary files, if the system has none."""
        return self.folder / "temporary-files"

    @property
    def socket(self) -> Path:
        """File by which commands find the daemon."""
        return system.control_path(self.folder)


def open_home(folder: Path) -> Home:
    """Open the home at `folder`, and create the folder if it is missing.

    An empty folder or an existing home is made private, so that only its owner can read it. The permissions
    of a folder with other files are never changed, so that a mistyped PKN_HOME cannot lock those files away.

    Raises:
        HomeUnusable: the path is not a folder, belongs to another user, or cannot be created. Or the folder
            has other files and is not private.
    """
    try:
        folder.mkdir(mode=_FOLDER_MODE, parents=True, exist_ok=True)
        is_owned_by_user = system.is_own(folder)
        names = {entry.name for entry in folder.iterdir()} - _VOLUME_SYSTEM_FILES
    except FileExistsError:
        raise HomeUnusable(f"{folder} is not a folder", "name another one with --home") from None
    except OSError as error:
        raise HomeUnusable(
            f"the home {folder} cannot be used: {error.strerror}",
            "check its owner, or name another with --home",
        ) from error
    if not is_owned_by_user:
        raise HomeUnusable(f"{folder} belongs to another user", _advise_on_foreign_folder(folder, names))
    if not names & _HOME_MARKER_FILE_NAMES and is_in_app_package(folder):
        raise HomeUnusable(
            "this Python is from the Microsoft Store, and Windows would delete your home together with it",
            "install pkn with `uv run start.py`, or name a folder outside AppData with --home",
        )
    if not names or not system.is_private(folder):
        if names and not names & _HOME_MARKER_FILE_NAMES:
            raise HomeUnusable(
                f"{folder} has other files in it, and other users can read it",
                _advise_inner_folder(folder),
            )
        system.make_private(folder)
    # Do this at each start, since a copy of a home may be private and still be open to sandboxed processes.
    system.close_to_sandbox(folder)
    return Home(folder)


def provide_temporary_folder(home: Home) -> None:
    """Put this process's temporary files into the home if the system has no place for them.

    Call this with the home's lock, since it deletes those of the last run.
    """
    shutil.rmtree(home.temporary, ignore_errors=True)
    if not has_temporary_folder():
        home.temporary.mkdir(exist_ok=True)
        tempfile.tempdir = str(home.temporary)


def _advise_on_foreign_folder(folder: Path, names: set[str]) -> str:
    if names & _HOME_MARKER_FILE_NAMES:
        return "run pkn as that user, or name a folder of your own with --home"
    if os.access(folder, os.W_OK):
        return _advise_inner_folder(folder)
    return "name a folder of your own with --home, or become this one's owner"


def _advise_inner_folder(folder: Path) -> str:
    return f"name a new folder, such as {folder / 'pkn'}, with --home or in the variable PKN_HOME"
