"""A file that cannot be read is another account's only if its owner is not the daemon's user."""

import errno
import os

import pytest

from pkn_system import system
from pknd.formats.capture.files.unreadable import is_other_users_file


@pytest.mark.needs("posix")
def test_the_owner_of_home_does_not_decide(tmp_path, monkeypatch):
    others = "/"
    if os.geteuid() == 0:
        (others := tmp_path / "others").mkdir()
        os.chown(others, 65534, 65534)
    monkeypatch.setenv("HOME", str(others))
    assert not is_other_users_file(OSError(errno.EACCES, "denied", str(tmp_path)))
    assert is_other_users_file(OSError(errno.EACCES, "denied", str(others)))
    (link := tmp_path / "link").symlink_to(others)
    assert not is_other_users_file(OSError(errno.EACCES, "denied", str(link)))


def test_on_windows_a_locked_file_on_a_stick_is_not_foreign(tmp_path, monkeypatch):
    monkeypatch.setattr(type(system), "user_id", lambda _: "S-1-5-21-1-2-3-1001")
    monkeypatch.setattr(type(system), "is_own", lambda _, path: False)
    assert not is_other_users_file(OSError(errno.EACCES, "in use", str(tmp_path)))
